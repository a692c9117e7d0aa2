// What a test waits for, and what the nodes were doing if it has waited in vain.
#pragma once

#include <string>

#include "sim/test_cluster/controls.hpp"

namespace raft::sim {

/// As TestCluster::await_leader(); 0: there is none.
NodeId followed_leader(const World& world, const Controls& controls);
/// As TestCluster::await_agreement().
bool all_agree(const World& world, const Controls& controls);
/// One indented line for each node.
std::string state_of_nodes(World& world, const Controls& controls);

}  // namespace raft::sim
