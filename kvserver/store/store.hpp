// The replicated map as the server uses it: a state machine for libraft, and reads.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/ordered_map.hpp>
#include "kvserver/store/history.hpp"
#include "kvserver/store/machine.hpp"

namespace kv {

using Range = raft::OrderedMap::Range;
using Skip = raft::OrderedMap::Skip;

/// A scan passes over so many expired keys at most.
inline constexpr std::size_t passed_over_max = 50'000;

/// Returns false to end the visit. The views are valid during the call.
using ItemVisitor = std::function<bool(BytesView key, const ItemView& item)>;

/// Keeps a read short. Such a read ends with `busy` where it would copy too much or wait for a
/// disk.
struct Glance {
  std::size_t bytes_max;  ///< Of the values that it may copy.
  /// The reader has the values of these changes, so they are left empty. Index 0: all values.
  std::span<const Index> known{};
  bool may_block = false;               ///< It may wait for a disk.
  std::optional<std::size_t> needed{};  ///< The size of the values, if that is why it has ended.
  /// On a disk, only reading a value tells its size. A read that may not copy the values ends after
  /// so many bytes of them, and sets `is_estimate`: `needed` takes the others to be as large.
  std::size_t measured_max = values_read_max;
  bool is_estimate = false;
  std::size_t seen = 0;    ///< The bytes of the values that it has found,
  std::size_t copied = 0;  ///< and of those that it has copied.
};

/// A key is gone as soon as its time is over, also where its bytes are still to be removed.
///
/// Writes go through Raft: propose encode(Command), and what machine() answers is for
/// decode_replies(). Reads see what this node has applied, so ask for a read barrier first.
///
/// Threads: a memory store is read on the thread that applies (the group's own executor). A store
/// on RocksDB may be read on any thread, also while entries are applied: a read then sees the
/// effects of whole runs of entries, those up to the last commit. state(), now() and changes() are
/// for any thread.
///
/// A memory store frees its keys before it loads a snapshot, which happens on another thread. Until
/// a load has succeeded, reads of keys fail with `busy`, and state() describes the former keys.
class Store {
 public:
  /// Everything in memory; libraft makes it durable by its log and its snapshots.
  static std::unique_ptr<Store> in_memory(
      std::size_t history_bytes = ChangeHistory::bytes_max_usual);
  /// The options with which kvserver opens its map on disk.
  static raft::DiskMapOptions disk_options();
  /// In a folder that belongs to the store and is created when missing. Errors as open_disk_map(),
  /// and newer_format.
  static Result<std::unique_ptr<Store>> on_disk(
      const std::string& folder, const raft::DiskMapOptions& options = disk_options(),
      std::size_t history_bytes = ChangeHistory::bytes_max_usual);

  /// Reads all of a store on disk that is not open, and changes nothing. Returns the last entry in
  /// it. Errors as on_disk().
  static Result<Index> verify(const std::string& folder);

  /// For Node::start_group(). Belongs to the store, which must outlive the node.
  raft::StateMachine& machine() const { return *face_; }

  /// Fails with `busy` if reads of a memory store do so now. The next read may fail all the same.
  Result<void> check_loaded() const { return map_->get({}, {}); }
  /// Absent: no such key. Errors: corrupt and storage_failed on disk, and busy in memory.
  Result<std::optional<Item>> get(BytesView key, Glance* glance = nullptr) const;
  /// Several, in their order, as of one moment. Errors also: too_large, above `values_read_max`.
  Result<std::vector<std::optional<Item>>> get(const std::vector<Bytes>& keys,
                                               Glance* glance = nullptr) const;
  /// Visits those of the keys that exist, with their places in `keys`, as of one moment and without
  /// a copy, until `visit` returns false. Errors as get().
  Result<void> inspect(const std::vector<Bytes>& keys,
                       const std::function<bool(std::size_t at, const ItemView& item)>& visit,
                       Glance* glance = nullptr) const;

  /// Visits the keys of a range in its order, all as of one moment, until `visit` returns false.
  /// Do not call the store from within. Keys whose time is over are passed over. After
  /// `expired_max` of them the scan ends, for others wait: then it returns the key to go on behind.
  /// `skip` works as in OrderedMap::skip_scan(). Errors as get().
  Result<std::optional<Bytes>> scan(Range range, const ItemVisitor& visit,
                                    std::size_t expired_max = passed_over_max,
                                    const Skip& skip = {}) const;
  /// How many keys the next entry that erases this prefix would remove. It reads few large values,
  /// and then returns `erased_at_once`. Errors as get().
  Result<std::size_t> keys_to_erase(BytesView prefix) const;

  /// Whether eviction could free so many bytes, without the keys that `command` names. On a disk
  /// this can pass over many tombstones. Errors as get().
  Result<bool> can_evict(std::uint64_t bytes, const Command& command) const;

  /// A store on disk begins to free the space of the keys that are gone. Any thread.
  void request_compaction();
  /// Whether that work has yet to end. Any thread.
  bool is_compacting() const;
  /// A store in memory allocates the next few hundred records after `cursor` anew, which closes the
  /// gaps between them in the heap. An empty cursor begins a pass, and is what its end leaves.
  /// Returns the bytes moved. Absent: the store is on disk, or is being captured or restored. On
  /// the thread that applies.
  std::optional<std::size_t> repack(Bytes& cursor);

  /// As reads see it.
  State state() const { return machine_.published().state(); }
  /// The last entry that they see.
  Index applied() const { return machine_.published().applied(); }
  /// See PublishedState::take_peak_bytes().
  std::uint64_t take_peak_bytes() { return machine_.published().take_peak_bytes(); }
  /// See PublishedState::writes().
  std::uint64_t writes() const { return machine_.published().writes(); }
  /// See PublishedState::now().
  LogTime now() const { return machine_.published().now(); }

  /// What has changed lately, as soon as reads see it. Begins anew with each life of the process
  /// and with each restored snapshot.
  ChangeHistory& changes() { return history_; }

 private:
  Store(std::unique_ptr<raft::OrderedMap> map, std::size_t history_bytes);

  Result<void> get_records(std::span<const Bytes> records, Glance* glance,
                           const raft::OrderedMap::Visitor& visit) const;
  bool take_state(BytesView bytes, Result<State>& known) const;

  const std::unique_ptr<raft::OrderedMap> map_;
  ChangeHistory history_;
  Machine machine_;
  std::unique_ptr<raft::StateMachine> face_;
};

/// What the leader has to propose so that time passes for the store when nothing else is written:
/// keys are due, above the bound, or still to be upgraded; for a minute no entry has told the time;
/// or the bound is another than `limit`. Absent: nothing. `now` as Store::now(). Pure.
std::optional<Bytes> next_tick(const State& state, LogTime now, std::uint64_t limit);

}  // namespace kv
