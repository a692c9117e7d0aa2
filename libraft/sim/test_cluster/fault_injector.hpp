// Injects random faults into a TestCluster between start() and stop().
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include <libraft/test_cluster.hpp>
#include "core/random.hpp"
#include "sim/test_cluster/controls.hpp"

namespace raft::sim {

class FaultInjector {
 public:
  FaultInjector(World& world, Controls& controls, Story& story)
      : world_(world),
        controls_(controls),
        story_(story),
        random_(world.profile().seed * 16 + 15) {}

  /// Starts injecting faults of the given kinds. First ends any faults from a previous start().
  void start(const RandomFaults& kinds);
  void stop();

 private:
  /// A Strike injects a fault at a node. It may return an Ending, which reverts the effects that
  /// Controls::undo() does not cover.
  using Ending = std::function<void()>;
  using Strike = Ending (FaultInjector::*)(NodeId, Cause);

  void repeat(void (FaultInjector::*action)(), Duration pause_max);
  void strike();
  void take_snapshots();
  void end(Cause cause);
  NodeId any_node();

  Ending cut_links(NodeId id, Cause cause);
  Ending spoil_packets(NodeId id, Cause cause);
  Ending crash(NodeId id, Cause cause);
  Ending pause(NodeId id, Cause cause);
  Ending slow_disk(NodeId id, Cause cause);

  World& world_;
  Controls& controls_;
  Story& story_;
  core::Random random_;
  std::vector<Strike> strikes_;  ///< The enabled kinds of fault. Each injection picks one.
  std::map<Cause, Ending> active_;
  Cause last_cause_ = by_test;
  /// Counts the calls of stop(), so that faults scheduled before the latest stop() can be skipped.
  std::uint64_t stops_ = 0;
};

}  // namespace raft::sim
