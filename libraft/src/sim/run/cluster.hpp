// A simulated world with all that acts on it and judges it.
#pragma once

#include <deque>
#include <functional>
#include <utility>

#include "sim/run/liveness.hpp"

namespace raft::sim {

/// Operator::set_up() founds it. The subject must outlive it.
struct Cluster {
  Cluster(const Profile& profile, const Subject& subject, Trace::Sink sink = {},
          Comparison* comparison = nullptr)
      : trace(std::move(sink)), world(profile, subject, trace, effects, comparison) {}

  Trace trace;
  Effects effects;
  World world;
  Calls calls{world};
  Operator its_operator{world, calls};
  std::deque<Clients> clients = clients_of_all_groups(world, calls);  ///< Of each group.
  Nemesis nemesis{world, its_operator, clients};
  Liveness liveness{{world, its_operator, clients, calls, nemesis}};
};

/// Gets the cluster of a run once all its nodes have recovered. A user's run has none; raft-sim
/// plays its scenarios there.
using Epilogue = std::function<void(Cluster&)>;

}  // namespace raft::sim
