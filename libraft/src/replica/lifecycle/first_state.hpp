// Brings a state machine to where its log can be applied from, at the start of a replica.
#pragma once

#include <functional>
#include <optional>
#include <set>

#include <libraft/options.hpp>
#include "protocol/durable.hpp"
#include "replica/lifecycle/machine_state.hpp"
#include "replica/machine/machine.hpp"
#include "replica/ports.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::replica::lifecycle {

using ReadEntry = std::function<Result<std::vector<EntryPtr>>(Index)>;

/// Loads a durable machine's store, or restores the newest snapshot of this log, which is then put
/// into `newest` first. Errors: conflict (the store is another group's), corrupt, data_missing, and
/// those of the machine. Blocks.
Result<void> load_machine(Machine& machine, const RecoveredLog& log, const ReadEntry& read_entry,
                          storage::SnapshotFiles& files, std::optional<SnapshotInfo>& newest);

/// Whether a replica of this membership replaces a damaged state, and does not fail.
bool may_heal(const GroupOptions& options, const Membership& membership);

struct FirstState {
  Condition condition;
  Index applied;  ///< The last index that the machine has. The log is applied from there.
  std::optional<SnapshotInfo> newest;
  std::set<storage::StateMark> marks;
  std::uint64_t log_bytes = 0;
};

/// As load_machine(), but a machine that lacks space or has to heal is no error.
Result<FirstState> first_state(Machine& machine, const RecoveredLog& log,
                               const GroupOptions& options, NodeId id, InstanceId instance,
                               const Ports& ports);

}  // namespace raft::replica::lifecycle
