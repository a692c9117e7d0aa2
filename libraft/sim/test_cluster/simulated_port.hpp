// The ServerPort through which a Server calls a simulated node.
#pragma once

#include <memory>

#include "server/port.hpp"
#include "sim/clients/calls.hpp"
#include "sim/test_cluster/controls.hpp"
#include "sim/test_cluster/story.hpp"
#include "sim/test_cluster/tasks.hpp"

namespace raft::sim {

/// Creates the port through which a Server calls `node`. The port stays valid across node restarts.
std::unique_ptr<detail::ServerPort> simulated_port(World& world, Calls& calls, Tasks& tasks,
                                                   Story& story, Controls& controls, NodeId node);

}  // namespace raft::sim
