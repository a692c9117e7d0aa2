// Scenarios that check when a leader keeps its leadership and when it loses it.
#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "scenarios/scenarios.hpp"

namespace raft::sim::scenarios {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// The longest time between two ticks of a node, plus the delay of a late event loop.
constexpr Duration two_ticks = milliseconds(62);

/// Starts a read and a write on every node, without a deadline. Returns a live count of the
/// requests that are still pending.
std::shared_ptr<const std::size_t> asks_everywhere(Stage& stage) {
  const auto open = std::make_shared<std::size_t>(2 * stage.world.ids().size());
  for (const NodeId id : stage.world.ids()) {
    const Command command{"waiter " + to_string(id), 1, stage.inquiries.fresh_command().bytes};
    stage.world.on_node(id, Duration{0}, [&world = stage.world, id, command, open] {
      const auto done = [open](const auto&) { --*open; };
      world.replica(id)->read(ReadLevel::linearizable, replica::never, {}, done);
      world.replica(id)->propose(command, replica::never, done);
    });
  }
  return open;
}

}  // namespace

// Isolates a follower in one of five ways: completely, outgoing only, incoming only, from the
// leader only, or from all nodes but one. Nodes that hear the leader must refuse the isolated
// follower's pre-votes (thesis 4.2.3, 9.6).
void isolates_one(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const NodeId victim = stage.spare();
  if (!victim || !stage.options.pre_vote || !stage.options.check_quorum) return;
  const Term term = stage.term();
  const std::uint64_t way = stage.random.between(0, 5);
  const NodeId only = stage.anyone();
  for (const NodeId other : world.ids()) {
    if (other == victim || (way == 3 && other != leader) || (way == 4 && other == only)) continue;
    if (way != 1) world.network().block(victim, other);
    if (way != 2) world.network().block(other, victim);
  }
  world.trace().event(victim, "is isolated", {way});
  world.run_for(4 * stage.timeout);
  world.network().heal_all();
  world.run_for(4 * stage.timeout);
  stage.require(stage.leader() == leader && stage.term() == term, "V7",
                node_name(victim) + " was cut off and has unseated the leader");
}

// A partitioned leader must step down one election timeout after the last reply from a follower,
// even if its group is asleep. Pending requests must complete soon after the next election.
void cuts_leader(Stage& stage) {
  World& world = stage.world;
  if (!stage.spare() || !stage.options.check_quorum) return;
  const NodeId leader = stage.leader();
  const Term term = stage.term();
  const bool is_idle = stage.chance(50);
  if (is_idle) world.run_for(3 * stage.timeout);
  world.cut_off(leader);
  const auto open = is_idle ? nullptr : asks_everywhere(stage);
  world.run_for(2 * stage.timeout + two_ticks);
  stage.require(!world.replica(leader)->core().is_leader(), "V8",
                "a leader that reaches no peer leads on");
  const auto is_replaced = [&] { return stage.leader() && stage.term() > term; };
  stage.require(world.run_until(is_replaced, 20 * stage.timeout + seconds(1)), "V1",
                "a leader that is cut off is not replaced");
  // Reset the connections, so that nodes stop waiting for answers that were lost in the partition.
  for (const NodeId id : world.ids()) {
    if (id != leader) world.network().reset(id, leader);
  }
  world.network().heal_all();
  stage.require(
      world.run_until([&] { return !open || *open == 0; }, 10 * stage.timeout + seconds(6)), "V20",
      "requests still wait although a new leader is elected");
}

// The leader must keep leadership when all disks stall together, as a shared disk would. The
// leader's disk stalls first and recovers last, so that the followers briefly look faster.
// Snapshots are written during the stall.
void stalls_disks(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const Term term = stage.term();
  const Duration end = world.now() + 3 * stage.timeout;
  const auto stall = [&](NodeId id, Duration until) {
    world.node(id).disk_weather->stalled_until = until;
    stage.its_operator.take_snapshot(id);
  };
  stage.its_operator.turn_to(GroupId{});
  stall(leader, end);
  stage.begin_write(leader, stage.inquiries.fresh_command());
  world.run_for(milliseconds(stage.random.between(0, 20)));
  for (const NodeId id : world.ids()) {
    if (id != leader) stall(id, end - stage.timeout / 4);
  }
  world.run_for(4 * stage.timeout + milliseconds(500));
  stage.require(stage.leader() == leader && stage.term() == term, "V11",
                "the disks of all stood still, and that has unseated the leader");
}

// Nearly fills the leader's disk, while a majority of the nodes still has free space.
void fills_leader(Stage& stage) {
  const NodeId leader = stage.leader();
  DiskWeather& disk = *stage.world.node(leader).disk_weather;
  if (!stage.spare() || disk.is_shared) return;
  disk.is_full = true;
  stage.require(stage.serves(leader), "V12", "nothing is accepted although a majority has space");
  const auto is_replaced = [&] { return stage.leader() && stage.leader() != leader; };
  stage.require(stage.world.run_until(is_replaced, seconds(4) + 20 * stage.timeout), "V12",
                "a leader without space leads on");
  disk.is_full = false;
}

}  // namespace raft::sim::scenarios
