// The priorities of simulated nodes, and the check that leadership follows them.
#pragma once

#include <cstdint>

#include "sim/run/profile.hpp"

namespace raft::sim {

class World;

/// Returns a priority from 0 to 2 with Fault::priorities, and otherwise the profile's priority.
std::uint32_t priority_of(const Profile& profile, NodeId id);
/// V13: without faults, a voter with the highest priority must eventually become leader.
void check_priorities(World& world);

}  // namespace raft::sim
