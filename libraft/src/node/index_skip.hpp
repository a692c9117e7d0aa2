// Starts the log of a restored or recovered cluster at a much higher index, so that it reuses no
// index of the former cluster.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include "protocol/message.hpp"
#include "storage/kv_engine.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::node {

/// Returns the index after which a new cluster continues a state that ends at `last`. The index is
/// the Unix time in microseconds, which is high enough because no cluster averages a million
/// entries a second. If the clock is behind, a fixed distance is added to `last` instead. That is
/// only the fallback, because it repeats indexes when one backup is restored twice.
Index index_after_skip(Index last, std::chrono::system_clock::time_point now);

/// Returns the term from which a new cluster continues. Terms serve as fencing tokens, so they must
/// not repeat either. The term is the number of seconds since 2020, which is high enough because no
/// cluster averages an election a second. It must grow by less than 2^32, or nodes refuse it.
///
/// If the clock is behind, a distance that changes every second is added to `last` instead. A later
/// restore then does not always get a higher term.
Term term_after_skip(Term last, std::chrono::system_clock::time_point now);

/// Returns term_after_skip() and index_after_skip() for the present time.
EntryId entry_after_skip(EntryId last);

/// Implements Node::recover_group(). `self` is this node, which becomes the only member of `fresh`.
Result<void> recover_group(GroupId lost, GroupId fresh, StateMachine& state, Member self,
                           storage::KvEngine& engine, storage::FileSystem& snapshots);

/// Copies a backup as the first snapshot of a new group whose members are `founders`. The snapshot
/// gets its index and term from entry_after_skip(). Errors name the file: data_missing, corrupt,
/// newer_format, and those of the disk.
Result<SnapshotMeta> import_backup(const std::string& path, const std::vector<Member>& founders,
                                   storage::SnapshotFiles& files);

}  // namespace raft::node
