// Carries out a schedule of faults.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <vector>

#include "sim/clients/clients.hpp"
#include "sim/clients/operator.hpp"
#include "sim/faults/action.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

class Nemesis {
 public:
  Nemesis(World& world, Operator& its_operator, std::deque<Clients>& clients)
      : world_(world), operator_(its_operator), clients_(clients) {}

  /// Starts the schedule now.
  void follow(const Schedule& schedule);
  /// Ends all faults: heals the network and the disks, and installs the newer release. Nodes in
  /// `abandoned` keep their faults and are not started again.
  void stop(const std::set<NodeId>& abandoned = {});

 private:
  void entered(NodeId node, GroupId group, Phase phase);
  bool may_strike() const;
  void perform(const Action& action, GroupId group);
  void strike_process(const Action& action, NodeId node, GroupId group);
  void begin_outage(const Action& action, NodeId first);
  void pass_outage(Duration length);
  void strike_clock(const Action& action, NodeId id);
  void strike_machine(const Action& action, NodeId id);
  void slow_down(const Action& action, NodeId id);
  void damage(NodeId id, GroupId group, bool is_unreadable);
  void squeeze_disk(NodeId id, Duration duration);
  void isolate(NodeId id, Duration duration);
  void set_rate(Fault fault, std::uint64_t permille);
  void block_between(std::uint64_t side, NodeId common);
  void fail_reads(NodeId id, Duration duration);
  void fill_disk(NodeId id, Duration duration);
  void change_release(NodeId id, bool is_old, Duration downtime);
  void start_later(NodeId id, Duration delay);
  void move(const Action& action, NodeId id);
  /// Carries out the loss of a directory if the rest of the cluster can bear it.
  void lose(const Action& action, NodeId id);
  void take_directory(const Action& action, NodeId id);
  void roll_back(NodeId id);
  void put_back(const Action& action, NodeId id);

  World& world_;
  Operator& operator_;
  std::deque<Clients>& clients_;  ///< Of each group.
  std::vector<Action> aimed_;     ///< Wait for their phases.
  std::set<NodeId> abandoned_;
  Duration truce_until_{0};
  bool has_stopped_ = false;
};

}  // namespace raft::sim
