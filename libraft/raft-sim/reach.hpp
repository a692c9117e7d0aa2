// The situations that a campaign must reach. One that is never reached was never tested.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include <libraft/sim.hpp>

namespace raft_sim {

/// Each situation with the number of runs that have reached it.
void print_reached(std::ostream& out, const raft::sim::Summary& summary);

/// The listed situations that no run has reached. Empty unless the campaign has all faults, drawn
/// numbers of nodes, and as many operations as 500 usual runs.
std::vector<std::string> never_reached(const raft::sim::Options& options,
                                       const raft::sim::Summary& summary);

}  // namespace raft_sim
