// A simulated node under a Server.
#pragma once

#include <memory>

#include "server/port.hpp"
#include "sim/clients/calls.hpp"
#include "sim/test_cluster/story.hpp"
#include "sim/test_cluster/tasks.hpp"

namespace raft::sim {

/// The port serves all processes of the node, one after the other.
std::unique_ptr<detail::ServerPort> simulated_port(World& world, Calls& calls, Tasks& tasks,
                                                   Story& story, NodeId node);

}  // namespace raft::sim
