// Generates a run's random fault schedule before the run begins.
#pragma once

#include "sim/faults/action.hpp"
#include "sim/run/profile.hpp"

namespace raft::sim {

/// Returns random actions for the profile's faults, spread over the length of the run.
Schedule draw_schedule(const Profile& profile);

}  // namespace raft::sim
