#include "sim/checkers/successors.hpp"

#include <algorithm>

#include "core/quorum.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

bool reaches_majority(const World& world, NodeId member, NodeId leader, const Membership& members,
                      GroupId group) {
  const auto runs = [&](NodeId id) {
    return world.has(id) && world.works(id, group) && !world.is_paused(id) &&
           members.names(id, world.node(id).instance);
  };
  const auto connects = [&](NodeId from, NodeId to) {
    if (world.node(from).process->host().connected().contains(to)) return true;
    return core::knows(world.replica(from, group)->core(), to) &&
           world.network().is_port_open(to) && members.find(to)->address == world.node(to).address;
  };
  const auto are_linked = [&](NodeId a, NodeId b) {
    if (!runs(a) || !runs(b)) return false;
    return a == b || (world.network().is_clear(a, b) && (connects(a, b) || connects(b, a)));
  };
  return are_linked(member, leader) &&
         core::has_quorum(members, [&](NodeId other) { return are_linked(member, other); });
}

bool lacks_successor(const World& world, NodeId leader, GroupId group) {
  const core::Core& leading = world.replica(leader, group)->core();
  const LoggedMembership& joint = leading.membership();
  const Membership& members = *joint.membership;
  const std::vector<NodeId> voters = members.voters();
  if (!members.is_joint() || joint.index > leading.commit()) return false;
  if (std::ranges::count(voters, leader) > 0) return false;

  return std::ranges::none_of(voters, [&](NodeId id) {
    if (!reaches_majority(world, id, leader, members, group)) return false;
    const core::Core& voter = world.replica(id, group)->core();
    return voter.membership().index == joint.index && voter.log().stable() >= joint.index &&
           voter.write_queue().durable().term == leading.term();
  });
}

}  // namespace raft::sim
