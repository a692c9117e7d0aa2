// The priorities of simulated nodes, and the check that leadership follows them.
#pragma once

#include <cstdint>

#include "sim/run/profile.hpp"

namespace raft::sim {

class World;

/// Returns the leadership priority of node `id`. With Fault::priorities it is 0, 1 or 2, derived
/// from the seed. Otherwise it is `profile.group.priority`.
std::uint32_t priority_of(const Profile& profile, NodeId id);
/// V13: without faults, a voter with the highest priority must eventually become leader.
void check_priorities(World& world);

}  // namespace raft::sim
