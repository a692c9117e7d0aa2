// Decides from a replica's marker files whether a new cluster may be recovered from its state.
#pragma once

#include <string>

#include <libraft/error.hpp>
#include "replica/repair/standing.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::replica {

struct Survivor {
  /// Holds the error `corrupt` if a comparison of the replicas' states found this one wrong, or if
  /// the state was set aside to be replaced by a peer's snapshot.
  Result<void> is_usable{};
  /// Holds the error `conflict` if another group was already recovered from this replica. The
  /// replica may then be used only to repeat that recovery.
  Result<void> is_unused{};
  /// Why this replica's state may be wrong; empty if there is no such reason. If set, prefer
  /// recovering from another replica that has the same log.
  std::string doubt{};
};

Survivor judge_survivor(const Marks& marks, const storage::SnapshotFiles& files);

}  // namespace raft::replica
