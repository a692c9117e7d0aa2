// The two releases that nodes run in a simulated upgrade.
#pragma once

#include <libraft/sim.hpp>
#include "sim/faults/action.hpp"
#include "sim/run/profile.hpp"

namespace raft::sim {

/// Whether the earlier release has a machine of its own. Otherwise it runs the new release's.
bool has_earlier_machine(const Subject& subject);

/// Returns the highest cluster version supported by the newer release in a simulated upgrade.
ClusterVersion newer_release(const Subject& subject);
/// Returns the highest cluster version supported by the older release in a simulated upgrade.
ClusterVersion earlier_release(const Subject& subject, const Profile& profile);

/// The version of the state machine that a command needs, by the subject and by the machine itself.
std::uint32_t version_needed_by(BytesView command, const Subject& subject,
                                const StateMachine& machine);

/// Schedules an upgrade of each initial node before `end`. Some nodes are downgraded and upgraded
/// again, and one further downgrade is attempted at a random time.
Schedule draw_upgrades(const Profile& profile, Duration end);

}  // namespace raft::sim
