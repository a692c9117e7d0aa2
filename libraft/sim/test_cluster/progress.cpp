#include "sim/test_cluster/progress.hpp"

#include <algorithm>
#include <set>

#include "core/quorum.hpp"

namespace raft::sim {
namespace {

// Whether the node follows `leader` and can reach it. The links are checked because a node that has
// just been cut off still reports its old leader.
bool follows(const World& world, const Controls& controls, NodeId id, const core::Core& leader) {
  if (!world.works(id) || controls.state(id) != Controls::State::running) return false;
  const core::Core& core = world.replica(id)->core();
  return core.term() == leader.term() && core.leader_at_hand() == leader.id() &&
         !controls.is_cut(id, leader.id()) && !controls.is_cut(leader.id(), id);
}

std::string state_of_node(World& world, const Controls& controls, NodeId id) {
  if (!world.is_up(id)) return "down";
  const Status status = world.node(id).process->group({})->hosted().status();
  std::string text = world.is_paused(id) ? "paused, " : "";
  text += to_string(status.role) + (" in term " + to_string(status.term));
  if (status.leader != id) {
    text += status.leader ? ", follows " + node_name(status.leader) : ", knows no leader";
  }
  text += ", has applied index " + to_string(status.applied) + " of " +
          to_string(status.last_index) + " in its log";
  std::set<NodeId> unreached;
  for (const NodeId other : world.ids()) {
    if (controls.is_cut(id, other)) unreached.insert(other);
  }
  if (!unreached.empty()) text += ", is cut off from " + names_of(unreached);
  for (const auto& [link, delay] : controls.delays()) {
    if (link.first != id) continue;
    text += ", reaches " + to_string(link.second) + " after " + seconds_of(delay);
  }
  if (const std::int64_t permille = world.node(id).clock.permille(); permille != 1000) {
    text += ", has a clock rate of " + thousandths(permille);
  }
  if (world.node(id).old_since) text += ", runs the earlier release";
  if (!status.waiting_for.empty()) text += ", waits for " + status.waiting_for;
  if (status.failure) text += ", has failed: " + status.failure->detail;
  return text;
}

}  // namespace

NodeId followed_leader(const World& world, const Controls& controls) {
  const NodeId id = world.leader();
  if (!id) return {};
  const core::Core& leader = world.replica(id)->core();
  const auto is_with_it = [&](NodeId node) { return follows(world, controls, node, leader); };
  const bool is_followed = leader.applied_index() >= leader.leader_state()->term_start &&
                           is_with_it(id) &&
                           core::has_quorum(*leader.membership().membership, is_with_it);
  return is_followed ? id : NodeId{};
}

bool all_agree(const World& world, const Controls& controls) {
  const NodeId leader_id = followed_leader(world, controls);
  if (!leader_id) return false;
  const core::Core& leader = world.replica(leader_id)->core();
  const Membership& members = *leader.membership().membership;
  const auto agrees = [&](NodeId id) {
    using enum Controls::State;
    if (controls.is_by_test(id, down) || controls.is_by_test(id, paused)) return true;
    const Member* const member = members.find(id);
    if (member == nullptr) {
      return !controls.joins_by_itself(id) ||
             world.checkers().was_member(id, world.node(id).instance);
    }
    return !member->promote && follows(world, controls, id, leader) &&
           world.replica(id)->core().applied_index() == leader.log().last_index();
  };
  return !members.is_joint() && std::ranges::all_of(world.ids(), agrees);
}

std::string state_of_nodes(World& world, const Controls& controls) {
  std::string text;
  for (const NodeId id : world.ids()) {
    text += "  " + node_name(id) + ": " + state_of_node(world, controls, id) + '\n';
  }
  return text;
}

}  // namespace raft::sim
