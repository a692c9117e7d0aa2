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

/// Returns the log index after which a restored or recovered cluster continues. `last` is the last
/// index of the restored state. The result is based on the Unix time in microseconds. That exceeds
/// every index of the former cluster, because no cluster averages a million entries per second.
///
/// If the clock value is implausibly early or at most `last`, a fixed offset is added to `last`
/// instead. In that case, restoring the same backup twice reuses indexes.
Index index_after_skip(Index last, std::chrono::system_clock::time_point now);

/// Returns the term at which a restored or recovered cluster starts. `last` is the former cluster's
/// last known term. Terms serve as fencing tokens, so the result must also exceed any later term of
/// that cluster. The result is the number of seconds since 2020, because no cluster averages one
/// election per second. It is capped at 2^31, because nodes reject a term jump of 2^32 or more.
///
/// If that number is implausibly low or at most `last`, the result is `last` plus an offset that
/// changes every second. A later restore is then not guaranteed a higher term than this one.
Term term_after_skip(Term last, std::chrono::system_clock::time_point now);

/// Returns the term and index from which a restored or recovered cluster continues. Calls
/// term_after_skip() and index_after_skip() with the current time.
EntryId entry_after_skip(EntryId last);

/// Implements Node::recover_group(). `self` is this node, which becomes the only member of `fresh`.
Result<void> recover_group(GroupId lost, GroupId fresh, StateMachine& state, Member self,
                           storage::KvEngine& engine, storage::FileSystem& snapshots);

/// Copies a backup as the first snapshot of a new group whose members are `founders`. The
/// snapshot's index and term come from entry_after_skip(). Fails with data_missing, corrupt,
/// newer_format or a disk error; the error message includes the file name.
Result<SnapshotMeta> import_backup(const std::string& path, const std::vector<Member>& founders,
                                   storage::SnapshotFiles& files,
                                   const util::ProgressLog& progress);

}  // namespace raft::node
