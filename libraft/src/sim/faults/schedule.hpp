// Draws the faults of a run, before it begins.
#pragma once

#include "sim/faults/action.hpp"
#include "sim/run/profile.hpp"

namespace raft::sim {

/// Draws actions of the profile's faults, spread over its length.
Schedule draw_schedule(const Profile& profile);

}  // namespace raft::sim
