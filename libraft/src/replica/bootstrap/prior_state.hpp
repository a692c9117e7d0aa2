// Handles a state machine that has data while its log is empty. That data either starts a new
// cluster, or is there by mistake.
#pragma once

#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/options.hpp>
#include <libraft/state_machine.hpp>
#include "protocol/durable.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::replica {

/// Checks that the group may start with this machine and log. Call it before any write, so that a
/// refused start can be repeated with other options. `founds` says that the log is empty and this
/// node will bootstrap the cluster. Errors: conflict, if the machine has data that came from no
/// log; corrupt, if the log of its store is gone; invalid_argument.
Result<void> check_prior_state(StateMachine& machine, const RecoveredLog& log,
                               const Founding& founding, bool founds);

/// Returns an entry id above any that the old cluster may have reached after `last`. If the
/// function is null, the next index is used.
using Skip = EntryId (*)(EntryId last);

/// Writes the machine's state as the first snapshot of a new cluster. It blocks, and does not
/// change the machine.
Result<SnapshotMeta> snapshot_prior_state(StateMachine& machine,
                                          const std::vector<Member>& founders,
                                          storage::SnapshotFiles& files, Skip skip);

}  // namespace raft::replica
