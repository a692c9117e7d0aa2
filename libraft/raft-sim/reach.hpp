// Coverage: the situations that a campaign of many seeds must reach, or else they are untested.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include <libraft/sim.hpp>

namespace raft_sim {

/// Each situation with the number of runs that have reached it.
void print_reached(std::ostream& out, const raft::sim::Summary& summary);

/// Returns the required situations that no run has reached. Empty unless the campaign has all
/// faults, random cluster sizes, and at least 500 runs of at least 500 operations.
std::vector<std::string> never_reached(const raft::sim::Options& options,
                                       const raft::sim::Summary& summary);

}  // namespace raft_sim
