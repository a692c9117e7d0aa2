// A simulated world together with its clients, operator, fault injector and liveness checks.
#pragma once

#include <deque>
#include <functional>
#include <utility>

#include "sim/run/liveness.hpp"

namespace raft::sim {

/// A simulated cluster. `subject` must outlive it. Call Operator::set_up() to bootstrap the nodes.
struct Cluster {
  Cluster(const Profile& profile, const Subject& subject, Trace::Sink sink = {},
          Comparison* comparison = nullptr)
      : trace(std::move(sink)), world(profile, subject, trace, effects, comparison) {}

  Trace trace;
  Effects effects;
  World world;
  Calls calls{world};
  Operator its_operator{world, calls};
  std::deque<Clients> clients = clients_of_all_groups(world, calls);  ///< One for each group.
  Nemesis nemesis{world, its_operator, clients};
  Liveness liveness{{world, its_operator, clients, calls, nemesis}};
};

/// A hook called at the end of a run, once all nodes have recovered. Only raft-sim uses it, to run
/// its scenarios.
using Epilogue = std::function<void(Cluster&)>;

}  // namespace raft::sim
