#include "scenarios/scenarios.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "maintenance/maintenance.hpp"
#include "sim/faults/damage.hpp"

namespace raft::sim::scenarios {
namespace {

struct Scenario {
  const char* name;
  void (*play)(Stage&);
  std::vector<Fault> faults{};  ///< The scenario runs only if all these faults are enabled.
  bool is_possible = true;
  /// Whether the scenario must run last, because it leaves a permanent fault or an unusable
  /// cluster.
  bool is_last = false;
};

std::vector<Scenario> table(const Stage& stage) {
  using enum Fault;
  constexpr bool last = true;
  const World& world = stage.world;
  const Profile& profile = world.profile();
  const std::size_t voters = stage.members().voters().size();
  const bool hangs = profile.machine_blocks.value() && voters >= 3;
  const bool keeps_leader = !profile.has(priorities);
  const bool can_differ =
      stage.options.integrity.compare && is_sound(world, {}) &&
      std::ranges::all_of(world.ids(), [&](NodeId id) { return can_be_damaged(world, id, {}); });
  const bool can_heal = can_differ && stage.options.integrity.heal;
  const bool can_break = can_heal && profile.is_durable;
  const bool can_sleep = profile.groups > 1 && stage.options.check_quorum;
  return {
      {"writes", writes},
      {"streams", streams},
      {"reads", reads},
      {"a session", repeats},
      {"the log is followed", follows_log},
      {"a comparison", compares},
      {"changes", changes_members, {membership}},
      {"transfers", transfers, {transfer}},
      {"the leader stops", stops_leader, {stop}},
      {"the leader is lost", loses_leader, {crash, pause}},
      {"the leader is cut off", cuts_leader, {partition}},
      {"a follower is isolated", isolates_one, {partition, one_way}},
      {"all disks stall", stalls_disks, {stalled_disk}, keeps_leader},
      {"the leader's disk fills", fills_leader, {low_space}},
      {"disks fill", fills_disks, {low_space}},
      {"the log outgrows the disks", outgrows_disks, {low_space}},
      {"a pause", pauses, {pause}},
      {"a group restarts", restarts_group, {group_stop}},
      {"links break", breaks_links, {reset}},
      {"a priority rises", raises_priority, {priorities}},
      {"a node catches up", catches_up, {stop}},
      {"mistakes", makes_mistakes, {wipe}},
      {"the leader hangs or lags", stalls_leader, {machine_hang}, hangs, last},
      {"a minority hangs", stalls_followers, {machine_hang, machine_full}, hangs, last},
      {"all machines hang", stalls_everyone, {machine_hang}, hangs && keeps_leader, last},
      {"the leader is slow", slows_leader, {slow_disk}, voters >= 3 && keeps_leader, last},
      {"the links are slow",
       slows_links,
       {slow_link},
       profile.has(large_commands) && keeps_leader,
       last},
      {"the followers stop the group", deserts_leader, {group_stop}, can_sleep, last},
      {"the log rots that a follower needs",
       rots_log,
       {running_rot},
       voters >= 3 && keeps_leader,
       last},
      {"the leader is damaged on short disks",
       damages_leader,
       {damage, low_space},
       can_break,
       last},
      {"a source of healing hangs",
       stalls_source,
       {damage, machine_hang},
       can_heal && hangs && voters >= 5,
       last},
      {"only a learner is sound", leaves_one_learner, {damage, membership}, can_break, last},
      {"a wrong state may be copied", copies_wrong_state, {damage}, can_heal, last},
      {"a wrong state is restarted", restarts_wrong_state, {damage}, can_differ, last},
      {"a wiped node returns too early",
       returns_too_early,
       {wipe, group_stop, stop},
       profile.groups > 1,
       last},
      {"a member contradicts another", contradicts, {rollback}, voters >= 3 && keeps_leader, last}};
}

std::vector<Scenario> playable(const Stage& stage, bool is_last) {
  const auto is_allowed = [&](Fault fault) {
    return stage.world.profile().allowed.contains(fault);
  };
  std::vector<Scenario> all = table(stage);
  std::erase_if(all, [&](const Scenario& one) {
    return one.is_last != is_last || !one.is_possible ||
           !std::ranges::all_of(one.faults, is_allowed);
  });
  return all;
}

void play(Stage& stage, const Scenario& scenario) {
  const std::string name = std::string("scenario: ") + scenario.name;
  stage.world.trace().event(stage.leader(), name);
  stage.world.mark(stage.leader(), name.c_str());
  stage.take_staged();
  scenario.play(stage);
  if (stage.take_staged()) stage.world.effects().reach(name);
}

void play_scenarios(Cluster& cluster) {
  Stage stage(cluster);
  // Skip the scenarios if a comparison of the replicas' states found no majority. Only the operator
  // can clear that condition, even if the states have become equal since.
  const auto is_split = [&](GroupId group) { return stage.its_operator.sees_split(group); };
  if (std::ranges::any_of(stage.world.groups(), is_split)) return;
  stage.world.jobs().are_prompt = true;
  rests(stage);
  for (const Scenario& scenario : playable(stage, false)) {
    if (stage.chance(30) && stage.settles()) play(stage, scenario);
  }
  if (stage.settles() && stage.chance(30)) rests(stage);
  if (stage.has_failed() || stage.world.profile().lets_hours_pass) return;
  const std::vector<Scenario> last = playable(stage, true);
  if (!last.empty()) play(stage, last[stage.random.between(0, last.size())]);
}

}  // namespace

void play_some(Cluster& cluster) {
  play_scenarios(cluster);
  maintenance::run_some(cluster.world);
}

}  // namespace raft::sim::scenarios
