// The conditions of TestCluster's waits, and the nodes' states for the report of a timeout.
#pragma once

#include <string>

#include "sim/test_cluster/controls.hpp"

namespace raft::sim {

/// Returns the leader that TestCluster::await_leader() waits for, or 0 if there is none.
NodeId followed_leader(const World& world, const Controls& controls);
/// The condition of TestCluster::await_agreement().
bool all_agree(const World& world, const Controls& controls);
/// One indented line for each node.
std::string state_of_nodes(World& world, const Controls& controls);

}  // namespace raft::sim
