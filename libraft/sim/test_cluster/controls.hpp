// Tracks the faults on each node and link of a TestCluster, and whether the test or the random
// fault injector caused them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/test_cluster/story.hpp"
#include "sim/test_cluster/tasks.hpp"

namespace raft::sim {

/// Identifies what caused a fault: the sequence number of a random fault, or `by_test`.
using Cause = std::uint64_t;
inline constexpr Cause by_test = 0;

class Controls {
 public:
  enum class State : std::uint8_t { running, paused, down };
  using Link = std::pair<NodeId, NodeId>;  ///< From, to.
  /// A network partition. It blocks packets from `side` to `other_side`, and also in the opposite
  /// direction unless `is_one_way` is set.
  struct Cut {
    std::set<NodeId> side;
    std::set<NodeId> other_side{};  ///< Empty: all other nodes, also those that are added later.
    bool is_one_way = false;
    std::set<Link> healed{};  ///< Links that are exempt from this cut, because they were healed.
  };

  /// `started` is called after each start of a node.
  Controls(World& world, Tasks& tasks, Story& story, std::function<void(NodeId)> started)
      : world_(world), tasks_(tasks), story_(story), started_(std::move(started)) {}

  // --- nodes ---
  /// Starts a node that the world has just added. Its restarts use the same `founding`.
  void start_new(NodeId id, Founding founding);
  void kill(NodeId id, Cause cause);
  void cut_power(NodeId id, Cause cause);
  /// The node must be running.
  void pause(NodeId id, Cause cause);
  /// Begins a clean shutdown of a running node, as the destructor of a Server does.
  void shut_down(NodeId id);
  /// The same for Server::stop(), after which the node's tasks go on. Ignores a node that is down.
  void stop(NodeId id);
  /// Resumes the node if it is paused, or starts it if it is down.
  void revive(NodeId id);
  /// Makes the node take a snapshot and compact its log. Its replica must be running.
  void take_snapshot(NodeId id, std::function<void(const Result<void>&)> done);
  State state(NodeId id) const { return nodes_.at(id).state; }
  /// Whether the test has put the node into this state.
  bool is_by_test(NodeId id, State state) const {
    return nodes_.at(id).state == state && nodes_.at(id).cause == by_test;
  }
  bool joins_by_itself(NodeId id) const { return !nodes_.at(id).founding.join.empty(); }

  // --- links ---
  void cut(Cut cut, Cause cause);
  void heal(Cause cause);
  /// Removes the link cuts and packet delays that the test has set between two nodes.
  void heal_link(NodeId one, NodeId other);
  void delay(NodeId from, NodeId to, Duration by);
  const std::map<Link, Duration>& delays() const { return delays_; }
  bool is_cut(NodeId from, NodeId to) const { return blocked_.contains({from, to}); }

  /// Reverts the random fault `cause`: restores the links it cut, and restarts or resumes the nodes
  /// it stopped. Skips nodes that the test has since killed or paused itself.
  void undo(Cause cause);
  /// Records an action on node `id` in the trace, the timeline and the failure report. Pass 0 if
  /// the action affects several nodes.
  void tell(NodeId id, Cause cause, const std::string& what);

 private:
  struct Control {
    Founding founding;
    State state = State::down;
    Cause cause = by_test;  ///< The cause of the node's pause or downtime.
  };

  void enter(NodeId id, State state, Cause cause);
  void update_links();

  World& world_;
  Tasks& tasks_;
  Story& story_;
  const std::function<void(NodeId)> started_;
  std::map<NodeId, Control> nodes_;
  std::multimap<Cause, Cut> cuts_;
  std::set<Link> blocked_;           ///< The links that the network currently blocks.
  std::map<Link, Duration> delays_;  ///< Packet delays set by the test.
};

/// Formats the ids as in "1 2 3".
std::string names_of(const std::set<NodeId>& nodes);

}  // namespace raft::sim
