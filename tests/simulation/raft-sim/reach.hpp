// Coverage check: the situations that must occur at least once in a campaign of many seeds.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include <libraft/sim.hpp>

namespace raft_sim {

/// Prints each coverage situation and the number of runs that reached it.
void print_reached(std::ostream& out, const raft::sim::Summary& summary);

/// Returns the required coverage situations that no run has reached. Coverage is required only of a
/// full campaign: all faults enabled, random cluster sizes, and at least 500 runs of at least 500
/// operations. For any other campaign, the result is empty.
std::vector<std::string> never_reached(const raft::sim::Options& options,
                                       const raft::sim::Summary& summary);

}  // namespace raft_sim
