// TestCluster's checks beyond those of the simulated World, and the formatting of violations.
#pragma once

#include <string>

#include "sim/test_cluster/controls.hpp"

namespace raft::sim {

/// Runs a TestCluster's checks. A failed check is recorded as a violation in `world`.
class Verdict {
 public:
  Verdict(World& world, const Controls& controls, const Story& story)
      : world_(world), controls_(controls), story_(story) {}

  /// Compares the state machines' states now. The World's automatic comparison runs only at some
  /// log indexes.
  void compare_machines();

  // --- at the end of a test ---
  void check_tasks_have_ended(const Tasks& tasks);
  void check_machines();
  void check_loading();

  /// Returns the report of the violation, or null if there is none.
  const std::string* report();
  /// Describes the nodes and the test's recent events. Implements TestCluster::story().
  std::string story() const;

 private:
  bool is_violated() const { return world_.checkers().violation().has_value(); }
  ObservedMachine& machine_of(NodeId id) { return world_.node(id).process->group({})->observed(); }
  void check_earlier_nodes();

  World& world_;
  const Controls& controls_;
  const Story& story_;
  std::string report_;  ///< Empty until it is first needed.
};

}  // namespace raft::sim
