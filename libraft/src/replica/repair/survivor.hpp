// Whether a cluster may be founded on a replica's state, as its marks on disk say.
#pragma once

#include <string>

#include <libraft/error.hpp>
#include "replica/repair/standing.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::replica {

struct Survivor {
  /// Errors: corrupt, if the state is out of service.
  Result<void> is_usable{};
  /// Errors: conflict, if another group was recovered from it. Only that recovery may be repeated.
  Result<void> is_unused{};
  /// Why another survivor with the same log is the better choice; empty: none is.
  std::string doubt{};
};

Survivor judge_survivor(const Marks& marks, const storage::SnapshotFiles& files);

}  // namespace raft::replica
