// Handles a state machine that has data although the Raft log is empty. Either the user wants that
// data as the initial state of a new cluster, or it is there by mistake.
#pragma once

#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/options.hpp>
#include <libraft/state_machine.hpp>
#include "protocol/durable.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::replica {

/// Checks that the group may start with this state machine and log. Call it before any write, so
/// that a refused start can be repeated with other options. `founds` is true if the log is empty
/// and this node will bootstrap the cluster.
///
/// Errors: conflict (the store has data that was not written through a Raft log), corrupt (the log
/// that produced the store's data is missing), invalid_argument.
Result<void> check_prior_state(StateMachine& machine, const RecoveredLog& log,
                               const Founding& founding, bool founds);

/// A function that returns the term and index at which a new cluster starts, given the last entry
/// applied in the old cluster. The result is higher than any entry that the old cluster may have
/// reached. If the pointer is null, the new cluster starts at the index after `last`.
using Skip = EntryId (*)(EntryId last);

/// Writes the machine's state as the first snapshot of a new cluster. It blocks, and does not
/// change the machine.
Result<SnapshotMeta> snapshot_prior_state(StateMachine& machine,
                                          const std::vector<Member>& founders,
                                          storage::SnapshotFiles& files, Skip skip);

}  // namespace raft::replica
