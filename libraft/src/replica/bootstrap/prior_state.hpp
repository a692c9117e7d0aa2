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

/// Whether the group may start with this machine and log. To be asked before anything is written,
/// so that a refused start can be repeated with other options. `founds`: the log is empty, and this
/// node is to found the cluster. Errors: conflict, for data that no log has written; corrupt, for a
/// store whose log is gone; invalid_argument.
Result<void> check_prior_state(StateMachine& machine, const RecoveredLog& log,
                               const Founding& founding, bool founds);

/// Gives an entry above all that the cluster of this one may have reached. Null: the next index.
using Skip = EntryId (*)(EntryId last);

/// Writes the machine's state as a snapshot, on which a cluster is founded as on a backup. Blocks,
/// and does not change the machine.
Result<SnapshotMeta> snapshot_prior_state(StateMachine& machine,
                                          const std::vector<Member>& founders,
                                          storage::SnapshotFiles& files, Skip skip);

}  // namespace raft::replica
