// Continues a survivor's replica after its group has lost the majority for good.
#pragma once

#include "replica/bootstrap/start_context.hpp"
#include "replica/machine/machine.hpp"

namespace raft::replica {

/// Loads the machine's store or its newest snapshot. Blocks.
Result<void> load_survivor(Machine& machine, const RecoveredLog& log,
                           const storage::LogStore& store, storage::SnapshotFiles& files,
                           const util::ProgressLog& progress = {});

/// Applies the log up to `last`, whether it is committed or not. Blocks.
Result<void> apply_rest(Machine& machine, const storage::LogStore& store, Index last,
                        const util::ProgressLog& progress = {});

/// If the group has StateMark::recovered, moves `log` above every index that the lost nodes can
/// have given out, and removes the mark. After a crash or an error, the next start does it again.
/// Blocks. Errors: those of the disk and of the machine.
Result<void> finish_recovery(const StartContext& start, RecoveredLog& log,
                             const util::ProgressLog& progress);

}  // namespace raft::replica
