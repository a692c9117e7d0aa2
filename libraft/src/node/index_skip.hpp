// Starts the log of a restored or recovered cluster far ahead, so that it gives out no index that
// the former cluster may have given out.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include "protocol/message.hpp"
#include "storage/kv_engine.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::node {

/// The index after which a new cluster continues a state that ends at `last`: the time of day in
/// microseconds, since no cluster averages a million entries a second. A fixed distance would
/// repeat indexes when one backup is restored twice; it is the fallback for a clock that is behind.
Index index_after_skip(Index last, std::chrono::system_clock::time_point now);

/// The same for terms, which serve as fencing tokens: the seconds since 2020, since no cluster
/// averages an election a second. If the clock is behind, the distance still differs from second to
/// second, but a later start need not have the higher term. Nodes refuse a leap of 2^32 terms.
Term term_after_skip(Term last, std::chrono::system_clock::time_point now);

/// Returns both the index and the term after a skip, for the present time.
EntryId entry_after_skip(EntryId last);

/// See Node::recover_group(). `self`: this node, as the only member of `fresh`.
Result<void> recover_group(GroupId lost, GroupId fresh, StateMachine& state, Member self,
                           storage::KvEngine& engine, storage::FileSystem& snapshots);

/// Makes a backup the first snapshot of a group with these founders, at a skipped index. Errors
/// name the file: data_missing, corrupt, newer_format, and those of the disk.
Result<SnapshotMeta> import_backup(const std::string& path, const std::vector<Member>& founders,
                                   storage::SnapshotFiles& files);

}  // namespace raft::node
