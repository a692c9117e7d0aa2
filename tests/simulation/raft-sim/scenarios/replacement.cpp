// A scenario in which groups disagree about which data directory belongs to a member's id.
#include <algorithm>
#include <chrono>
#include <vector>

#include "scenarios/scenarios.hpp"

namespace raft::sim::scenarios {
namespace {

Duration time_for_change(const Stage& stage) {
  return 84 * stage.timeout + std::chrono::seconds(30);
}

const Membership& committed(const Stage& stage, GroupId group) {
  return *stage.world.checkers(group).membership().membership;
}

bool removes(Stage& stage, GroupId group, NodeId id) {
  const auto is_out = [&] { return committed(stage, group).find(id) == nullptr; };
  return stage.eventually("V4", time_for_change(stage), [&] {
    stage.its_operator.remove_through_leader(group, {id});
    return stage.world.run_until(is_out, stage.patience()) ? "" : "a lost node cannot be removed";
  });
}

/// On every node except `newcomer`, stops all groups except the first.
void stop_other_groups(Stage& stage, NodeId newcomer) {
  for (const NodeId id : stage.world.ids()) {
    for (const GroupId group : stage.world.groups()) {
      if (id == newcomer || group == GroupId{}) continue;
      stage.its_operator.turn_to(group);
      stage.its_operator.stop_group(id, Duration{0}, std::chrono::hours(1), false);
    }
  }
  stage.its_operator.turn_to(GroupId{});
}

}  // namespace

// Checks that a leader does not mistake a wiped node for the member that it used to be (M11). The
// node is removed from all groups but one, wiped, and restarted with a new instance id. The leader
// of the group that still lists the old instance must ignore the node, whether that leader is
// elected before or after the node connects.
void returns_too_early(Stage& stage) {
  World& world = stage.world;
  const NodeId wiped = stage.spare();
  if (!wiped || !stage.its_operator.can_lose(wiped)) return;
  // Skip the scenario if any node has a disk error. A group cannot restart on a failed disk, and
  // the operator does not repair nodes during a scenario.
  const auto has_bad_disk = [&](NodeId id) {
    return world.node(id).process->disk_error().has_value();
  };
  if (std::ranges::any_of(world.up(), has_bad_disk)) return;
  const GroupId last = world.groups().back();
  world.crash(wiped);
  world.node(wiped).is_lost = true;
  for (const GroupId group : world.groups()) {
    if (group != last && !removes(stage, group, wiped)) return;
  }
  world.wipe(wiped);
  if (stage.chance(50)) stop_other_groups(stage, wiped);
  stage.its_operator.start(wiped);
  const auto votes = [&] {
    return stage.members().is_voter(wiped) && !stage.members().is_joint()
               ? ""
               : "a wiped node does not become a voter";
  };
  if (!stage.eventually("V4", time_for_change(stage), votes)) return;

  for (const NodeId id : world.up()) world.node(id).process->resume_groups();
  world.run_for(10 * stage.timeout);
  if (!removes(stage, last, wiped)) return;
  stage.restart(wiped);
  stage.settles();
}

}  // namespace raft::sim::scenarios
