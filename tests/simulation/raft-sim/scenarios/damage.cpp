// Scenarios in which a replica's state machine data is corrupt or unreadable.
#include "sim/faults/damage.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "scenarios/scenarios.hpp"

namespace raft::sim::scenarios {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

/// Waits until all replicas have a correct state. The timeout allows for `snapshot_patience`, the
/// time for which a state comparison waits for a hung member.
bool heals(Stage& stage) {
  return stage.world.run_until(
      [&] { return is_sound(stage.world, GroupId{}); },
      100 * stage.timeout + 3 * stage.options.tuning.snapshot_patience + seconds(30));
}

void asks_for_comparison(Stage& stage) {
  if (stage.leader()) stage.inquiries.compare(stage.leader());
  stage.world.run_for(2 * stage.timeout + seconds(1));
}

}  // namespace

void damages_leader(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const NodeId healthy = stage.followers().front();
  for (const NodeId id : world.ids()) world.node(id).disk_weather->is_full = true;
  world.run_for(2 * stage.timeout);
  damage_state(world, leader, GroupId{}, true);
  world.run_for(2 * stage.timeout);
  stage.may_stay_quiet();
  stage.require(stage.serves(healthy, true), "V15",
                "no space can be freed while the leader " + to_string(leader) + " is damaged");
}

void stalls_source(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  std::vector<NodeId> ids = stage.followers();
  // Corrupt one follower, and hang the follower that it will most likely ask for a snapshot: the
  // one with the lowest id among the rest.
  const NodeId damaged = ids.back();
  ids.pop_back();
  const NodeId stuck = *std::ranges::min_element(ids);
  world.node(stuck).machine_faults.hung_until = world.now() + hours(1);
  stage.may_stay_quiet();
  damage_state(world, damaged, GroupId{}, false);
  stage.inquiries.compare(leader);
  // Schedule the simulated operator to pick the correct replica if the state comparison finds no
  // majority. That can happen if a replica was restored from a peer's snapshot: until its state is
  // confirmed, it cannot outvote other replicas.
  world.later(10 * stage.timeout + seconds(2),
              [&its_operator = stage.its_operator] { its_operator.resolve_split(GroupId{}); });
  stage.require(heals(stage), "H6",
                node_name(damaged) + " does not heal while " + node_name(stuck) + " hangs");
}

void leaves_one_learner(Stage& stage) {
  World& world = stage.world;
  const auto has_learner = [&] {
    const Membership& members = *world.checkers().membership().membership;
    return !members.is_joint() && stage.members().voters().size() < members.members.size();
  };
  if (!has_learner()) stage.its_operator.demote(stage.followers().front());
  if (!world.run_until(has_learner, 4 * stage.timeout)) return;
  world.run_for(2 * stage.timeout);
  for (const NodeId id : stage.members().voters()) damage_state(world, id, GroupId{}, true);
  world.run_for(2 * stage.timeout);
  // Restart the voters. Otherwise the damaged leader would keep its leadership.
  for (const NodeId id : stage.members().voters()) stage.restart(id);
  stage.require(heals(stage), "H7", "the voters do not heal from a sound learner");
}

// Tests a snapshot that may spread corruption. While one follower is down, another replica's state
// is corrupted. The follower then needs a snapshot, because the log was compacted or its own state
// was discarded, and it may receive the corrupt state.
void copies_wrong_state(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const NodeId absent = stage.followers().front();
  const bool must_heal = stage.random.between(0, 2) == 0;
  world.stop(absent);
  if (must_heal) lose_state(world, absent, GroupId{});
  if (must_heal) asks_for_comparison(stage);
  // Corrupt the node that will probably send a snapshot to `absent`. That is normally the leader.
  // If `absent` has lost its state (`must_heal`), it is the lowest-numbered of the other voters.
  const NodeId lowest =
      stage.members().voters().at(stage.members().voters().front() == absent ? 1 : 0);
  damage_state(world, must_heal ? lowest : leader, GroupId{}, false);
  if (!must_heal) {
    if (stage.random.between(0, 2) == 0) asks_for_comparison(stage);
    for (std::uint64_t written = 0; written <= world.profile().group.retention.trailing_entries;
         ++written) {
      stage.write(leader, stage.inquiries.fresh_command());
    }
    stage.its_operator.take_snapshot(leader);
    world.run_for(seconds(1));
  }
  world.node(absent).damage[GroupId{}].is_healed_wrongly = false;
  stage.its_operator.start(absent);
  const Duration end = world.now() + 100 * stage.timeout + seconds(60);
  while (!is_sound(world, GroupId{}) && world.now() < end && !stage.has_failed()) {
    world.run_for(seconds(1));
    stage.require(!must_heal || !world.node(absent).damage_of(GroupId{}).is_healed_wrongly, "H8",
                  node_name(absent) + " heals from a state that was wrong before it asked");
    stage.its_operator.resolve_split(GroupId{});
    asks_for_comparison(stage);
  }
  stage.require(is_sound(world, GroupId{}) || is_beyond_repair(world),
                stage.its_operator.has_seen_split() ? "H5" : "H2", "a wrong state is not repaired");
}

// Restarts a replica whose state is corrupt. The replica is partitioned as soon as it detects the
// corruption, so that it cannot be repaired before the restart.
void restarts_wrong_state(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const NodeId id = stage.followers().front();
  const auto is_out = std::make_shared<bool>(false);
  world.on_entry([&world, id, is_out](NodeId node, GroupId, Phase phase) {
    if (node != id || phase != Phase::healing || std::exchange(*is_out, true)) return;
    world.later(Duration{0}, [&world, id] {
      for (const NodeId other : world.ids()) world.network().block(other, id);
    });
  });
  damage_state(world, id, GroupId{}, false);
  stage.write(leader, stage.inquiries.fresh_command());
  world.run_for(stage.timeout);
  stage.its_operator.take_snapshot(id);
  world.run_for(seconds(1));
  stage.inquiries.compare(leader);
  if (!world.run_until([&] { return *is_out || !world.works(id); }, seconds(10))) {
    const StateComparison last =
        world.replica(leader)->status().comparison.value_or(StateComparison{});
    stage.require(last.verdict != StateComparison::Verdict::split ||
                      stage.members().voters().size() < 3 || !last.absent.empty() ||
                      !last.copies.empty(),
                  "H2", "a sound majority does not outvote a wrong state");
    return;
  }
  world.run_for(seconds(2));
  stage.restart(id);
  stage.is_staged();
  for (int reads = 0; reads < 3; ++reads) {
    stage.inquiries.read_stale(id);
    world.run_for(stage.timeout);
  }
}

}  // namespace raft::sim::scenarios
