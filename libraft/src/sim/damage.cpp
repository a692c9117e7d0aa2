#include "sim/damage.hpp"

#include <algorithm>

#include "sim/world.hpp"

namespace raft::sim {
namespace {

bool is_sound(World& world, GroupId group) {
  return std::ranges::all_of(world.ids(), [&](NodeId id) {
    const replica::Replica* const replica = world.replica(id, group);
    return world.node(id).damage[group].kind == Damage::Kind::none &&
           (replica == nullptr || !replica->is_healing());
  });
}

}  // namespace

void damage_state(World& world, NodeId id, GroupId group, bool is_unreadable) {
  if (!world.works(id, group) || !is_sound(world, group)) return;
  const core::Core& core = world.replica(id, group)->core();
  const Membership& committed = *core.log().membership_at(core.commit()).membership;
  if (committed.version.library < 2 || committed.voters().size() < 3) return;
  world.node(id).damage[group] = {is_unreadable ? Damage::Kind::unreadable : Damage::Kind::differs,
                                  true};
  world.trace().event(id, "is damaged", {group.value});
}

void ask_for_comparison(World& world, NodeId id, GroupId group) {
  world.on_node(id, Duration{0}, [&world, id, group] {
    if (world.works(id, group)) world.replica(id, group)->compare([](const Result<void>&) {});
  });
}

void check_healing(World& world) {
  if (!world.profile().has(Fault::damage)) return;
  const Timing& timing = world.profile().group.timing;
  const Duration bound = 100 * timing.election_timeout + std::chrono::seconds(60);
  for (const GroupId group : world.groups()) {
    const NodeId leader = world.leader(group);
    if (world.checkers().violation() || !leader || is_sound(world, group)) continue;
    ask_for_comparison(world, leader, group);
    if (world.run_until([&] { return is_sound(world, group); }, bound)) continue;
    world.checkers().violated("H2", "a damaged replica does not heal");
  }
}

}  // namespace raft::sim
