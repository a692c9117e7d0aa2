// Checks what a cluster must do once the faults have stopped (V1 to V5, V9), each within its bound.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include "core/random.hpp"
#include "sim/clients/calls.hpp"
#include "sim/clients/clients.hpp"
#include "sim/clients/operator.hpp"
#include "sim/faults/nemesis.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

/// Either all nodes come back, or only a core does: nodes with their data that are a majority of
/// each half of every membership that may be in force. The others then stay dead, cut off or faulty
/// for good, and only the core is judged.
class Liveness {
 public:
  struct Parts {
    World& world;
    Operator& its_operator;
    std::deque<Clients>& clients;  ///< Of each group.
    Calls& calls;
    Nemesis& nemesis;
  };

  explicit Liveness(const Parts& parts);

  /// Stops the faults and runs all checks in order. Ends at the first violation.
  void judge();
  /// After judge(): brings all nodes back. Returns whether the run goes on.
  bool reunites();
  /// The run has ended early, and its cluster need not work.
  bool is_given_up() const { return is_given_up_; }
  bool was_core_alone() const { return was_core_alone_; }

  // --- single checks; before those of the second part, all judged nodes have converged ---
  void heals();            ///< H2, H5: no damage is left.
  void elects();           ///< V1: a leader is elected.
  void commits_soon();     ///< V2, before all have caught up.
  void converges();        ///< V4, V5: all logs are equal, no change is unfinished.
  void confirms_copies();  ///< H10: no state stays a copy while all members are up and equal.
  void commits();          ///< V2: a new command soon reaches all nodes.
  void meets_deadlines();  ///< W2, W3: a deadline gets its entry soon, and not before it is due.
  void stays_calm();       ///< V1: no further term.
  void has_answered();     ///< V3: no call is left unanswered.

  void idles();            ///< V9: an idle cluster sends heartbeats only.
  void spares_stores();    ///< V9: no store is copied again and again.
  void takes_snapshots();  ///< D8: all nodes write equal snapshots.
  void lets_hours_pass();  ///< D13: a session lasts an hour, and no longer.

 private:
  // The bounds are in election timeouts T of the run, which may be as short as 120 ms. Durations
  // that do not depend on T are added.

  /// Windows may hold a single entry, which takes two syncs and two network delays. A refused
  /// snapshot is offered again after a pause. And a node with an empty directory is first removed,
  /// added and promoted.
  static constexpr Duration catching_up = std::chrono::seconds(30);
  /// After failures the next snapshot waits for up to 32 T, and may fail once more.
  static constexpr int snapshot_pauses = 64;
  /// The latencies of disks, network and workers that one command needs, summed up.
  static constexpr Duration some_steps = std::chrono::milliseconds(500);

  template <class Condition>
  bool all_groups(Condition condition) const {
    const std::vector<GroupId> groups = world_.groups();
    return std::all_of(groups.begin(), groups.end(), condition);
  }
  bool is_member(NodeId id) const;
  bool choose_core();
  bool is_fit(NodeId id) const;
  std::vector<Membership> memberships() const;
  bool is_quorum(const std::set<NodeId>& nodes) const;
  void strike(NodeId id);
  void cramp_rest();
  void damage_core();
  void remove_rest();
  void settle();
  void bring_up();
  void bring_back_all();
  bool has_leader() const;
  bool writes_something(Duration at_most);
  void meets_deadlines(GroupId group);
  /// The deadline of the leader's machine, if the versions in force allow it.
  std::optional<LogTime> deadline_of(GroupId group) const;
  Index index_to_reach(GroupId group, const core::Core& leading) const;
  bool has_converged() const;
  std::string what_is_open() const;
  /// The judged nodes: all, or the core's present members.
  std::vector<NodeId> judged() const;
  std::uint64_t news() const;
  void require(bool is_so, const char* invariant, const std::string& what);
  bool has_failed() const { return is_given_up_ || world_.checkers().violation(); }
  bool chance(std::uint64_t percent) { return random_.between(0, 100) < percent; }

  World& world_;
  Operator& operator_;
  std::deque<Clients>& clients_;
  Calls& calls_;
  Nemesis& nemesis_;
  core::Random random_;
  const Duration timeout_;  ///< T.
  std::set<NodeId> core_;   ///< Empty: all nodes come back.
  std::set<NodeId> rest_;
  NodeId spare_;  ///< Of the core, which is a majority also without it; 0: there is none.
  bool was_core_alone_ = false;
  bool is_given_up_ = false;
};

}  // namespace raft::sim
