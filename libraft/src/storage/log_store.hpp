// The schema of one group's log and hard state over a KvEngine.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <span>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "protocol/durable.hpp"
#include "storage/kv_engine.hpp"
#include "util/progress_log.hpp"

namespace raft::storage {

/// Which groups have something in the log, ascending, without the erased ones. Errors: those of the
/// engine.
Result<std::vector<GroupId>> find_groups(const KvEngine& engine);
/// Whether the group's tombstone is all that the log has of it. False also if that cannot be read.
bool is_erased(const KvEngine& engine, GroupId group);
/// Whether the group's tombstone is final. False also if that cannot be read.
bool is_deleted(const KvEngine& engine, GroupId group);
/// Whether find_groups() lists the group. Reads no other group. Errors: those of the engine.
Result<bool> has_log(const KvEngine& engine, GroupId group);

/// Turns batches of the core into batches of the engine. It writes nothing itself, so that
/// one sync serves all groups. recover() first, then stage() and stage_compaction() from one thread
/// in the order of the writes; read() from any thread.
class LogStore {
 public:
  LogStore(const KvEngine& engine, GroupId group);

  /// Reads and checks everything. A directory without this group gives an empty log: term 0, last
  /// 0, an empty membership. Errors: corrupt and newer_format name the key and say what is
  /// wrong with it.
  Result<RecoveredLog> recover(const util::ProgressLog& progress = {});

  /// Told what is wrong; false ends the reading.
  using Finding = std::function<bool(const Error&)>;
  /// Reads and checks as recover() does, and goes on behind what is damaged.
  RecoveredLog examine(const Finding& finding) const;

  /// Adds entries, hard state and base of one batch of the core. The first entry replaces the log
  /// from its index on. The entries are contiguous and leave no gap behind the log.
  void stage(const PersistWork& work, KvBatch& batch);

  /// The log begins behind the new base, which is at most the last index; records with nothing else
  /// are erased. Does nothing if it begins there already, or later. Needs no sync of its own.
  void stage_compaction(const SnapshotMeta& base, KvBatch& batch);

  /// Replaces the log by a tombstone that keeps term and vote; needs no recover(), and the entries
  /// may be damaged. Adds nothing if the group has never stored anything. Errors: corrupt (the hard
  /// state is), newer_format, those of the engine.
  Result<void> stage_erasure(KvBatch& batch) const;
  /// The same with a final tombstone, which a group without data gets too. A deleted group never
  /// votes, so its hard state may be damaged. Errors: newer_format, those of the engine.
  Result<void> stage_deletion(KvBatch& batch) const;

  /// Entries from `first` to at most `last`, about `bytes_max` bytes but at least one. Fewer or
  /// none if some were erased or are not written yet; never with a gap. Errors: corrupt names the
  /// key.
  Result<std::vector<EntryPtr>> read(Index first, Index last, std::size_t bytes_max) const;

 private:
  using Records = std::deque<Index>;

  RecoveredLog examine(const Finding& finding, Records& records,
                       const util::ProgressLog& progress) const;
  Result<void> scan_records(Index first, Index last, const KvEngine::Visit& visit) const;
  void stage_tombstone(HardState kept, EntryId last, KvBatch& batch) const;
  void stage_base(const SnapshotMeta& base, KvBatch& batch);
  void stage_entries(std::span<const EntryPtr> entries, KvBatch& batch);
  void erase_records(Records::iterator first, Records::iterator last, KvBatch& batch);

  const KvEngine& engine_;
  const GroupId group_;

  // The range of the log after all staged batches; empty when last_ is first_.prev(). For the
  // staging thread only: read() must not use them.
  Index first_{1};
  Index last_;
  Records records_;  ///< Where each one begins, ascending.
};

}  // namespace raft::storage
