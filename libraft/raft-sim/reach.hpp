// Coverage check: the situations that must occur at least once in a campaign of many seeds.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include <libraft/sim.hpp>

namespace raft_sim {

/// Prints each coverage situation and the number of runs that reached it.
void print_reached(std::ostream& out, const raft::sim::Summary& summary);

/// Returns the required situations that no run has reached. Empty unless the campaign has all
/// faults, random cluster sizes, and at least 500 runs of at least 500 operations.
std::vector<std::string> never_reached(const raft::sim::Options& options,
                                       const raft::sim::Summary& summary);

}  // namespace raft_sim
