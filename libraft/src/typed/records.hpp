// An ordered map as the tables need it: keys of any length, one way to read, and watches.
#pragma once

#include <libraft/detail/engine.hpp>

namespace raft::typed {

/// The waiting queries, by the key prefixes that they have read.
class Watches {
 public:
  using Run = std::weak_ptr<std::shared_ptr<Notifier>>;

  void add(BytesView prefix, const Run& run);
  /// Marks the queries that have read a prefix of the key.
  void touch(BytesView key);
  void touch_all();
  /// Notifies the marked queries. Call it once they can see the changes.
  void notify();

 private:
  std::multimap<Bytes, Run, std::less<>> runs_;
  std::size_t sweep_at_ = 0;  ///< At this size, add() drops the runs that have expired.
  std::vector<Run> touched_;
};

class Records {
 public:
  explicit Records(OrderedMap& map) : map_(map) {}

  /// Valid until the next call.
  std::optional<BytesView> find(BytesView key);
  /// Visits the keys with the prefix that come after `position`, which has the prefix too.
  void scan(BytesView prefix, BytesView position, bool is_included,
            const OrderedMap::Visitor& visit);
  /// An absent value erases the key.
  void write(BytesView key, std::optional<BytesView> value);
  /// Grows with each write, by the size of its key and value.
  std::uint64_t written() const { return written_; }
  /// The number of writes so far.
  std::uint64_t writes() const { return writes_; }
  /// Whether a write after the first `since` ones may have changed what scan() visits with the same
  /// arguments. Only the latest writes are known, so after more of them the answer is yes.
  bool may_have_changed(std::uint64_t since, BytesView prefix, BytesView position,
                        bool is_included) const;

  /// Reads see only what is committed, and throw if the disk fails. Otherwise they see staged
  /// changes too, and the next commit reports the failure.
  bool reads_committed = false;
  Watches watches;
  std::optional<Watches::Run> watcher;  ///< The waiting query that is running now.

 private:
  std::optional<BytesView> look_up(BytesView key);

  OrderedMap& map_;
  Bytes found_;
  std::uint64_t written_ = 0;
  std::uint64_t writes_ = 0;
  std::array<Bytes, 16> latest_keys_;  ///< A ring, indexed by the number of the write.
};

}  // namespace raft::typed
