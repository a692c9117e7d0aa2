#include "sim/faults/damage.hpp"

#include <algorithm>

#include "core/quorum.hpp"
#include "protocol/features.hpp"
#include "sim/world/world.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::sim {

bool is_sound(const World& world, GroupId group) {
  return std::ranges::all_of(world.ids(),
                             [&](NodeId id) { return world.node(id).damage_of(group).is_sound(); });
}

NodeId sound_member(const World& world, GroupId group, const std::set<NodeId>& except) {
  const Membership& members = *world.checkers(group).membership().membership;
  NodeId found;
  for (const NodeId id : world.up()) {
    if (except.contains(id)) continue;
    const Node& node = world.node(id);
    if (!world.works(id, group) || node.is_lost || !members.names(id, node.instance)) continue;
    if (!node.damage_of(group).is_sound() || node.ledger.view(group).hard_state().erased) continue;
    // Skip a replica that is restoring a snapshot: we cannot tell yet whether its new state is
    // correct.
    if (world.replica(id, group)->core().apply_queue().is_restoring()) continue;
    const std::string replaced = storage::mark_name(group, storage::StateMark::replaced);
    if (node.disk->files().look_at(replaced) != nullptr) continue;
    if (!found || members.is_voter(id)) found = id;
  }
  return found;
}

bool can_be_damaged(const World& world, NodeId id, GroupId group) {
  if (!world.works(id, group) || world.node(id).damage_of(group).is_trusted) return false;
  const core::Core& core = world.replica(id, group)->core();
  const Membership& committed = *core.log().membership_at(core.commit()).membership;
  return has(committed.version, Feature::comparisons) && committed.voters().size() >= 3;
}

void damage_state(World& world, NodeId id, GroupId group, bool is_unreadable) {
  Node& node = world.node(id);
  Damage& damage = node.damage[group];
  damage.has_struck = true;
  damage.is_unreadable = is_unreadable;
  if (!is_unreadable) {
    damage.own_flaw = damage.flaw = static_cast<std::uint64_t>(world.now().count());
    node.process->group(group)->observed().spoil(damage.flaw);
  }
  world.happened(id, is_unreadable ? "state becomes unreadable" : "state becomes wrong");
}

void lose_state(World& world, NodeId id, GroupId group) {
  Node& node = world.node(id);
  node.damage[group].has_struck = true;
  node.points.erase(group);
  SimulatedFiles::Backup files = node.disk->files().backup();
  std::erase_if(files, [&](const auto& file) {
    return storage::parse_snapshot_name(file.first, group).has_value();
  });
  node.disk->files().restore(files);
  world.happened(id, "state is lost");
}

bool is_beyond_repair(const World& world) {
  return std::ranges::any_of(world.groups(), [&](GroupId group) {
    const MembershipPtr committed = world.checkers(group).membership().membership;
    if (committed == nullptr) return false;
    const Membership& members = *committed;
    const auto is_left = [&](NodeId id) {
      const Node& node = world.node(id);
      const auto is_elsewhere = [&](const auto& item) {
        return item.first != group && item.second.has_struck;
      };
      return !node.is_lost || std::ranges::none_of(node.damage, is_elsewhere);
    };
    if (!world.profile().group.integrity.heal && !core::has_quorum(members, is_left)) return true;
    if (!world.has_copied_flaw(group)) return false;
    const auto is_source = [&](NodeId id) {
      const Node& node = world.node(id);
      return !node.is_lost && members.names(id, node.instance) &&
             node.damage_of(group).is_sound() && !node.ledger.view(group).hard_state().erased;
    };
    return !world.profile().group.integrity.heal || std::ranges::none_of(world.ids(), is_source);
  });
}

}  // namespace raft::sim
