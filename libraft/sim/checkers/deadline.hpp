// When the deadline of a state machine counts. The simulator states the rule itself, to judge the
// replica by it.
#pragma once

#include <optional>

#include <libraft/state_machine.hpp>

namespace raft::sim {

/// Whether a machine that names `deadline` must be told the time at a no-op entry of `version`.
inline bool is_in_force(const std::optional<Deadline>& deadline, ClusterVersion version) {
  return deadline && version.covers({.library = 4, .machine = deadline->machine_version});
}

/// The time on which all machines with the same state must agree. An earlier release knows nothing
/// of a deadline that needs a later version of the machine.
inline std::optional<LogTime> compared_time(const std::optional<Deadline>& deadline,
                                            ClusterVersion version) {
  if (!deadline || deadline->machine_version > version.machine) return std::nullopt;
  return deadline->time;
}

}  // namespace raft::sim
