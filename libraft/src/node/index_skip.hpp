// Starts the log of a restored or recovered cluster far ahead, so that it gives out no index that
// the former cluster may have given out.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include "protocol/message.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::node {

/// The index after which a new cluster continues a state that ends at `last`: the time of day in
/// microseconds, since no cluster averages a million entries a second. A fixed distance would
/// repeat indexes when one backup is restored twice; it is the fallback for a clock that is behind.
Index index_after_skip(Index last, std::chrono::system_clock::time_point now);

/// Makes a backup the first snapshot of a group with these founders, at a skipped index. Errors
/// name the file: data_missing, corrupt, newer_format, and those of the disk.
Result<SnapshotMeta> import_backup(const std::string& path, const std::vector<Member>& founders,
                                   storage::SnapshotFiles& files);

}  // namespace raft::node
