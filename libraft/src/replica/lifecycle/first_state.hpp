// Loads or restores the state machine when a replica starts, so that the log can be applied to it.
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

/// Loads a durable state machine's store, or restores the newest snapshot that matches the log.
/// `newest` is set to that snapshot even if the restore fails. Errors: conflict (the store belongs
/// to another group), corrupt, data_missing, and those of the state machine. Blocks.
Result<void> load_machine(Machine& machine, const RecoveredLog& log, const ReadEntry& read_entry,
                          storage::SnapshotFiles& files, std::optional<SnapshotInfo>& newest,
                          const util::ProgressLog& progress = {});

/// Whether a replica with a damaged state may fetch a peer's snapshot instead of failing.
bool may_heal(const GroupOptions& options, const Membership& membership);

/// Returns the error `conflict` if another group was recovered from the replica with these marks.
Result<void> check_not_retired(const std::set<storage::StateMark>& marks,
                               const storage::SnapshotFiles& files);

struct FirstState {
  Condition condition;
  Index applied;  ///< The state machine's last applied index. Applying continues after it.
  std::optional<SnapshotInfo> newest;
  std::set<storage::StateMark> marks;
  std::uint64_t log_bytes = 0;
};

/// Like load_machine(), but reports two recoverable problems in FirstState::condition instead of
/// failing: a disk too full to restore the snapshot, and damage that a peer's snapshot can repair.
Result<FirstState> first_state(Machine& machine, const RecoveredLog& log,
                               const GroupOptions& options, NodeId id, InstanceId instance,
                               const Ports& ports, const util::ProgressLog& progress);

}  // namespace raft::replica::lifecycle
