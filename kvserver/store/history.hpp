// The newest changes of the map, for those who watch it: a window that moves along with the log.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "kvserver/store/records.hpp"

namespace kv {

/// What an entry did to one key.
struct Change {
  Event event = Event::put;
  Bytes key{};
  Bytes item{};  ///< Encoded (records.hpp); empty unless it was put.
};

/// All that one entry did.
struct ChangedEntry {
  Index index{};
  boost::container::small_vector<Change, 1> changes{};
};

/// Which keys a client watches.
struct KeyFilter {
  Bytes bytes;
  bool is_prefix = false;  ///< All keys that begin with `bytes`, else that one key.

  bool matches(BytesView key) const { return is_prefix ? key.starts_with(bytes) : key == bytes; }
};

/// Forgets its oldest entries, though never the newest one, once all together take more than a
/// bound. Nothing is ever left out in between: a reader that goes on from where the last page ended
/// gets every change, or hears that some are gone. A page never ends inside an entry.
class ChangeHistory {
 public:
  using EntryPtr = std::shared_ptr<const ChangedEntry>;

  static constexpr std::size_t bytes_max_usual = std::size_t{16} << 20;

  explicit ChangeHistory(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // The writer: one thread at a time.

  /// The map is as of `applied` now, however it came to be so. What was remembered is forgotten.
  void begin(Index applied);
  /// In ascending order of indexes. To be seen with the next publish().
  void add(ChangedEntry entry);
  void publish();

  // Any thread.

  struct Page {
    std::vector<EntryPtr> entries;  ///< Those with a change that passes the filter.
    Index next;                     ///< Where the next page begins.
    bool at_end = false;            ///< Nothing more has been published.
  };

  /// The changes from the entry at `from` on, `bytes` of them and the rest of the last entry. A
  /// `from` that the log has not reached yet gives an empty page that ends there. Absent: some
  /// changes from there on are forgotten; oldest() is the lowest index that works.
  std::optional<Page> read(Index from, const KeyFilter& filter, std::size_t bytes) const;

  Index oldest() const;
  /// Where to read on from for what is yet to come.
  Index next() const;

  /// Called by the writer's thread after each begin(), and each publish() that shows anything, with
  /// a lock held: it must not call back, nor throw. Null: it is not called any more once this
  /// returns.
  void on_publish(std::function<void()> call);

 private:
  Index next_locked() const;

  std::vector<EntryPtr> staged_;  // The writer's.
  const std::size_t bytes_max_;
  mutable std::mutex mutex_;
  std::deque<EntryPtr> entries_;
  std::size_t bytes_ = 0;
  Index forgotten_;  // Up to here changes may be missing.
  std::function<void()> on_publish_;
};

}  // namespace kv
