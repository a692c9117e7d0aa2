// Erases or deletes a stopped group, and lists the groups that have data on disk.
#pragma once

#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "replica/ports.hpp"
#include "storage/file_system.hpp"
#include "storage/identity.hpp"
#include "storage/kv_engine.hpp"

namespace raft::replica {

/// Replaces the group's log by a tombstone in one synced batch. Then removes the group's snapshot
/// files, and cancels a pending join. After a crash the log is either intact or erased, and the
/// call may be repeated. Blocks. Errors: those of LogStore::stage_erasure() and of the disk.
Result<void> erase_group(GroupId group, storage::KvEngine& engine, storage::FileSystem& snapshots,
                         IdentityKeeper& keeper);

/// The same with a final tombstone, also if the group has no data. Errors: those of
/// LogStore::stage_deletion() and of the disk.
Result<void> delete_group(GroupId group, storage::KvEngine& engine, storage::FileSystem& snapshots,
                          IdentityKeeper& keeper);

/// Removes the snapshot files that an interrupted erasure has left. Called when a node starts.
Result<void> finish_erasures(const storage::KvEngine& engine, storage::FileSystem& snapshots,
                             const storage::Identity& identity);

/// The groups that have a log or are being joined, ascending, without the deleted ones. Errors:
/// those of the engine.
Result<std::vector<GroupId>> stored_groups(const storage::KvEngine& engine,
                                           const storage::Identity& identity);
/// Whether stored_groups() lists the group. Reads no other group. Errors: those of the engine.
Result<bool> is_stored(GroupId group, const storage::KvEngine& engine,
                       const storage::Identity& identity);

}  // namespace raft::replica
