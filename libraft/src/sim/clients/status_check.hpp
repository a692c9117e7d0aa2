// Compares what a replica reports in its Status with what the simulator knows.
#pragma once

#include <libraft/status.hpp>

namespace raft::sim {

class World;

/// A7. `before`: the counters that the same replica reported last.
void check_status(World& world, NodeId id, GroupId group, const Status& status,
                  const Counters& before);

}  // namespace raft::sim
