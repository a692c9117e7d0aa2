// The rules of the cache: typed operations in, results or a Refusal out. Knows no protocol.
#pragma once

#include <algorithm>
#include <bitset>
#include <boost/asio/awaitable.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <libraft/session_pool.hpp>
#include "kvserver/cache/access.hpp"
#include "kvserver/cache/backend.hpp"
#include "kvserver/cache/facts.hpp"
#include "kvserver/cache/job.hpp"
#include "kvserver/cache/read_marks.hpp"
#include "kvserver/cache/unapplied.hpp"
#include "kvserver/cache/watchers.hpp"
#include "kvserver/kv/features.hpp"

namespace kv {

struct CacheLimits {
  std::uint64_t data_bytes_max = 0;  ///< This node's limit on the data; 0: none.
  std::size_t watchers_max = 1024;   ///< Watches and long polls together.
  raft::Duration default_ttl{0};     ///< For writes that name none; 0: they stay for ever.
  /// If `data_bytes_max` is a default: the larger default of version 1. Else 0.
  std::uint64_t former_bytes_max = 0;
  /// Watches and long polls end when the node has been without a leader, or healing, for so long.
  raft::Duration cut_off_after = std::chrono::seconds(5);
  /// Large requests wait while unread replies and the values for further ones take so much.
  std::size_t reply_bytes_max = std::size_t{64} << 20;

  /// What this node puts in force as the leader. A default never evicts what version 1 has
  /// admitted.
  std::uint64_t limit_for(const State& state, std::uint32_t version) const {
    if (former_bytes_max == 0) return data_bytes_max;
    if (!has(version, Feature::present_limit)) return former_bytes_max;
    const bool holds_more = state.limit > data_bytes_max && state.bytes > data_bytes_max;
    return holds_more ? std::min(state.limit, former_bytes_max) : data_bytes_max;
  }
};

/// Whether the reply to the operation has a stored value.
inline bool reads_value(const Operation& operation) {
  return operation.kind == Kind::get || operation.kind == Kind::touch;
}

/// A read of one key.
struct Lookup {
  Access& access;
  Bytes key;
  std::span<const Index> known{};  ///< See Glance::known.
  std::optional<Item> item{};      ///< The result. Absent: no such key.
};

/// What a long poll waits for.
struct Poll {
  Index after;  ///< A change of the key after this entry ends the wait.
  raft::Duration wait{0};
  /// Registers a function that ends the wait when the client leaves; null removes it. Returns false
  /// if the client has left already.
  std::function<bool(std::function<void()>)> on_leaving;
};

/// Keys as of one moment.
struct Listing {
  enum class Shown : std::uint8_t { items, keys, count };
  /// What a key takes of the limit on data, and until when.
  struct Size {
    std::uint64_t bytes;
    LogTime expires;
  };

  Shown shown = Shown::items;
  std::size_t count = 0;
  std::vector<Bytes> keys;
  std::vector<std::optional<Item>> items;  ///< One for each key if they are shown; or absent.
  std::vector<Size> sizes;                 ///< Of a page: one for each key.
  std::uint64_t bytes = 0;                 ///< The sum of the sizes of a page's keys.
  std::size_t expiring = 0;                ///< How many of a page's keys have a time to live.
  std::optional<Bytes> next;               ///< There are more keys after this one.
  LogTime first_deadline{};    ///< The earliest deadline of a page's keys; 0 if none expires.
  std::vector<Bytes> folders;  ///< Of a page with a delimiter: each stands for all keys in it.
};

/// All data as the bytes of a file. Reading them may block.
struct Backup {
  std::shared_ptr<raft::SnapshotReader> bytes;
  std::shared_ptr<const void> place;  ///< Counts the backup as open while it is held.
};

/// Used on the backend's executor only. Arguments that are references or views outlive the
/// operation unless it says otherwise. Every operation may throw a Refusal. One whose cost is not
/// bounded takes a Job, which then holds the memory of its result.
class Cache {
 public:
  template <class T = void>
  using Awaitable = boost::asio::awaitable<T>;

  /// The backend outlives it.
  Cache(Backend& backend, const CacheLimits& limits);
  /// Ends the backend's reader threads, whose looks may use the cache.
  ~Cache();

  // Reads: reads.cpp.

  Awaitable<> get(Lookup& lookup, Job& job);
  /// As get(), once the key has changed, the wait is over or the client has left. The wait does not
  /// count against the timeout.
  Awaitable<> poll(Lookup& lookup, Job& job, const Poll& poll);
  /// The keys by name, in their order.
  Awaitable<Listing> get(Access& access, Job& job, std::vector<Bytes> keys);
  /// A page of at most `limit` keys and folders, or about a mebibyte. A folder is the beginning of
  /// a key up to the first `delimiter` after the prefix; without a delimiter there are none.
  Awaitable<Listing> list(Access& access, Job& job, const Range& range, Listing::Shown shown,
                          std::size_t limit, BytesView delimiter = {});
  /// Admits a watcher of the changes from an entry on, or from now on, and returns that entry. The
  /// watcher then registers with watchers() and reads their history.
  Awaitable<Index> begin_watch(Access& access, std::optional<Index> from);
  Awaitable<Backup> back_up(Access& access);

  // Writes: writes.cpp, admission.cpp for the limit on data, and proposals.cpp for their order.

  /// The time to live for a put or an increment. An explicit 0 stays: it means for ever.
  raft::Duration ttl_of(std::optional<raft::Duration> asked) const {
    return asked.value_or(limits_.default_ttl);
  }
  /// Carries out all operations or none, and returns a reply for each. Keys and values are copied
  /// before this call returns. `any_of`: if there are several, the first operation's condition
  /// holds when the key's last change is one of them.
  Awaitable<Replies> write(Access& access, const Command& command,
                           std::span<const Index> any_of = {});
  /// Reserves memory for the values that the command will read, by their present size.
  Awaitable<> reserve_replies(Access& access, Job& job, const Command& command);
  /// Erases the keys in several entries, so that no entry takes long to apply. Returns the number
  /// of keys erased.
  Awaitable<std::int64_t> erase_prefix(Access& access, Job& job, BytesView prefix);

  /// Whether this node has lately refused an evictable key that did not fit beside the keys that
  /// may not be evicted, and the data has not shrunk since.
  bool lacks_room() const;

  // The node and its cluster: cache.cpp.

  /// The members, with every change that was complete before.
  Awaitable<raft::LoggedMembership> members(Access& access);
  /// Waits for a change of the cluster until the deadline.
  Backend::Task<> finish(Access& access, Backend::Task<> change);
  /// The limit on data that this node puts in force as the leader.
  std::uint64_t own_limit() const;
  Facts facts() const;
  /// The same with Facts::is_current, which takes a round trip to the leader.
  Awaitable<Facts> confirmed_facts();

  /// Whether this node has not been able to learn of changes for a while, so that its watchers
  /// should ask another one.
  bool is_cut_off() const;
  /// To be called several times a second. Wakes the watchers of a node that is cut off.
  void check_contact();

  /// The node is going to stop: watches and long polls end, the rest goes on as long as it can.
  void drain();
  bool draining() const { return watchers_.is_closed(); }

  /// See Store::now().
  LogTime now() const { return store_.now(); }
  const CacheLimits& limits() const { return limits_; }
  Watchers& watchers() { return watchers_; }
  Scheduler& scheduler() { return *scheduler_; }
  ReadMarks& read_marks() { return read_marks_; }
  Backend& backend() const { return backend_; }

 private:
  using Look = Backend::Look;
  using Read = std::function<raft::Result<void>(const Store&, Glance&)>;

  /// What has to be known of an encoded command to propose it and to read its replies.
  struct Shape {
    std::uint32_t version = 1;
    std::size_t operations = 0;
    std::bitset<operations_max> increments;
    std::vector<std::pair<std::size_t, Bytes>> reads;  ///< Place and key of each get and touch.
    bool is_evictable = false;                         ///< It writes a key that may be evicted.
    /// The most that it adds to the data that may not be evicted. 0 if that is not counted.
    std::uint64_t pinned_bytes = 0;
    bool frees_space = false;
    bool lets_next_begin = true;  ///< It takes one entry, and its reply is small.
    Fingerprint fingerprint;      ///< If the client has named a session.
    bool sends_fingerprint = false;
    std::optional<Index> begun;

    Bytes encode(const Command& command) const {
      return kv::encode(command, sends_fingerprint ? fingerprint : Fingerprint(), begun);
    }
  };

  /// A lower bound of the room that eviction can make, so that few writes have to measure it.
  struct Room {
    std::uint64_t bytes = 0;
    std::uint64_t limit = 0;          ///< The limit on data at the time of the measurement.
    std::uint64_t pinned_growth = 0;  ///< Store::pinned_growth() at that time.
    Access::Clock::time_point valid_until{};
  };

  /// The state in which an evictable key was last refused.
  struct Shortfall {
    std::uint64_t bytes = 0;
    std::uint64_t limit = 0;
    Access::Clock::time_point shown_until{};
  };

  /// Whether a read is the one that its client gets, or only decides whether a long poll waits.
  enum class Purpose : std::uint8_t { reply, check };

  raft::ReadLevel level_for(const Access& access) const;
  Awaitable<> read_key(Lookup& lookup, Job& job, raft::ReadLevel level, Purpose purpose);
  void count_lookup(const Bytes& key, const std::optional<Item>& item);
  template <class Reader>
  bool glance_at(Glance& glance, const Reader& read);
  Awaitable<> finish_read(Access& access, Job& job, Glance glance, bool is_long, const Read& read);
  Awaitable<> read_from_disk(Access& access, Job& job, Glance& glance, bool is_long,
                             const Read& read);
  Awaitable<> look_at_length(Access& access, Job& job, const Look& look);
  Awaitable<> wait_for_key(const Bytes& key, Index from, const Poll& poll);
  void admit_watcher(const Access& access, Index from) const;
  bool is_readable() const { return backend_.has_group() && !backend_.position().is_healing; }
  bool is_foreign(const Access& access, Index index) const;
  void refuse_if_draining() const;
  bool hears_of_changes() const;
  void refuse_if_cut_off() const;
  void refuse_if_overdue(LogTime expires) const;

  Awaitable<Replies> propose(Access& access, Bytes command, Shape shape,
                             std::span<const Index> any_of);
  Awaitable<> choose_condition(Access& access, Bytes& command, const Shape& shape,
                               std::span<const Index> any_of);
  Awaitable<> read_values_again(Access& access, const Shape& shape, Replies& replies);
  void count_reads(const Shape& shape, const Replies& replies, Index entry);
  Awaitable<> mark_read_keys();
  Awaitable<std::size_t> keys_to_erase(Job& job, BytesView prefix);

  // The limit on data: admission.cpp.
  bool is_admitted_at_once(BytesView command, const Shape& shape, const State& state);
  Awaitable<> admit(Access& access, BytesView command, const Shape& shape);
  std::uint64_t bytes_ahead_of(const Shape& shape, Index applied);
  bool fits_into(const Room& room, std::uint64_t bytes) const;
  Awaitable<> wait_for_own_writes(Access& access);

  Backend::Task<bool> keeps_former_name(Access& access, const Shape& shape);
  Backend::Task<raft::Applied> submit(Access& access, Bytes command, const Shape& shape);
  Backend::Task<raft::Applied> forward(Access& access, Bytes command, raft::ProposeOptions options);
  static void count_answer(const Access& access);
  Awaitable<> read_after_earlier_writes(Access& access, const Look& look);

  Backend& backend_;
  Store& store_;
  const CacheLimits limits_;
  const Access::Clock::time_point started_ = Access::Clock::now();
  Access::Clock::time_point last_in_touch_ = started_;
  Watchers watchers_;
  std::uint64_t hits_ = 0;
  std::uint64_t misses_ = 0;
  std::size_t glanced_bytes_ = 0;  // Of large values on disk, since the last turn of short work.
  ReadMarks read_marks_;
  // Evictable keys that entries up to `last_reader_` have read, until they are in `read_marks_`.
  std::vector<Bytes> unmarked_;
  Index last_reader_;
  bool is_marking_ = false;
  raft::SessionPool sessions_;
  std::optional<raft::Duration> renamed_by_;  // A log time at which version 3 was in force.
  const std::shared_ptr<const void> backup_places_ = std::make_shared<int>();
  Room room_;
  const std::shared_ptr<Unapplied> unapplied_ = std::make_shared<Unapplied>();
  Shortfall shortfall_;
  // The first commit index that facts() has seen while there was a leader.
  mutable std::optional<Index> first_commit_;
  const std::shared_ptr<Scheduler> scheduler_;  // The last, so that its workers end first.
};

/// For a person: why writes that add data are refused, and what helps.
std::string why_full(const State& state);

}  // namespace kv
