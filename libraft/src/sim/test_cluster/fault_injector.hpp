// Random faults for a test's cluster, for as long as the test wants them.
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

  /// Ends the faults of an earlier call, and begins to inject faults of these kinds.
  void start(const RandomFaults& kinds);
  void stop();

 private:
  /// A Strike begins a fault at a node. Its Ending, if any, reverts what Controls::undo() does not.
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
  std::vector<Strike> strikes_;  ///< Each new fault is a random one of these.
  std::map<Cause, Ending> active_;
  Cause last_cause_ = by_test;
  std::uint64_t stops_ = 0;  ///< A strike that was scheduled before the last stop does nothing.
};

}  // namespace raft::sim
