// The conditions that TestCluster waits for, and the description of the nodes that it reports when
// a wait times out.
#pragma once

#include <string>

#include "sim/test_cluster/controls.hpp"

namespace raft::sim {

/// Returns the leader if it has applied an entry of its own term and a majority follows it, or else
/// 0. TestCluster::await_leader() waits for such a leader.
NodeId followed_leader(const World& world, const Controls& controls);
/// Whether there is a leader whose whole log the other nodes have applied.
/// TestCluster::await_agreement() waits for this, and documents which nodes count.
bool all_agree(const World& world, const Controls& controls);
/// Describes the state of all nodes, with one indented line per node.
std::string state_of_nodes(World& world, const Controls& controls);

}  // namespace raft::sim
