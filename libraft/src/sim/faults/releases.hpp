// The two releases that nodes run in a simulated upgrade.
#pragma once

#include <libraft/sim.hpp>
#include "sim/faults/action.hpp"
#include "sim/run/profile.hpp"

namespace raft::sim {

/// The newest version that the newer release can run.
ClusterVersion newer_release(const Subject& subject);
/// The same for the release before it.
ClusterVersion earlier_release(const Subject& subject, const Profile& profile);

/// Upgrades each of the first nodes before `end`. Some go back once in between, and one tries that
/// at any time.
Schedule draw_upgrades(const Profile& profile, Duration end);

}  // namespace raft::sim
