// Scenarios with permanent faults. The healthy majority must still make progress in bounded time.
#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "scenarios/scenarios.hpp"

namespace raft::sim::scenarios {

using std::chrono::hours;
using std::chrono::seconds;

// --- machines that hang ---

void stalls_leader(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const bool lags = stage.random.between(0, 2) == 0;
  MachineFaults& faults = world.node(leader).machine_faults;
  faults.costs = {.job = seconds(4)};
  (lags ? faults.slow_until : faults.hung_until) = world.now() + hours(1);
  const NodeId healthy = stage.followers().front();
  stage.may_stay_quiet();
  stage.require(stage.serves(healthy), "V14",
                "no writes while the machine of the leader " + to_string(leader) + " is stuck");
}

// A leader with a slow disk or state machine must transfer leadership. Each write takes only half
// an election timeout, so the leader is slow but never appears stalled.
void slows_leader(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  Node& node = world.node(world.leader());
  const bool is_of_machine =
      world.profile().machine_blocks.value() && stage.random.between(0, 2) == 0;
  if (node.disk_weather->is_shared && !is_of_machine) return;
  if (is_of_machine) {
    node.machine_faults.costs = {.job = stage.timeout / 2};
    node.machine_faults.slow_until = world.now() + hours(1);
  } else {
    node.disk_weather->latency_min = stage.timeout / 4;
  }
  const NodeId through = stage.followers().front();
  stage.may_stay_quiet();
  const Duration end = world.now() + 80 * stage.timeout + seconds(10);
  // Even a quiet group may write, for example for a comparison. Its leader then hands over unseen.
  const bool is_watched = world.leader() == leader;
  bool is_named = false;
  const auto look = [&] {
    if (is_named || world.leader() != leader) return;
    const auto health = world.replica(leader)->status().member(leader).health;
    is_named = health && health->is_slow;
  };
  while (world.leader() == leader && world.now() < end && !stage.has_failed()) {
    const Stage::Pending write = stage.begin_write(through, {stage.inquiries.fresh_command()});
    // While the write is pending, keep checking whether the leader reports itself as slow. A check
    // after the write could come too late, because leadership may have moved by then.
    const auto is_answered = [&] {
      look();
      return write->is_answered;
    };
    world.run_until(is_answered, stage.patience());
  }
  stage.require(world.leader() != leader, "V26", "a slow leader does not hand over");
  stage.require(is_named || !is_watched, "A7", "a slow leader is not reported as slow");
  stage.require(node.process->voice().has_warned("handing leadership over"), "V26",
                "a leader hands over without a warning");
}

void stalls_everyone(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const Term term = stage.term();
  for (const NodeId id : world.ids()) {
    world.node(id).machine_faults.hung_until = world.now() + hours(1);
  }
  stage.inquiries.propose(leader, {stage.inquiries.fresh_command()}, {});
  world.run_for(12 * stage.timeout + seconds(1));
  stage.require(stage.term() == term, "V27", "the leader changes although all machines hang");
  const auto has_warned = [&] {
    return world.node(leader).process->voice().has_warned("entries wait");
  };
  // Allow eight more election timeouts: the warning comes later if the state machine hangs in a
  // read or a snapshot capture.
  stage.require(has_warned() || world.run_until(has_warned, 8 * stage.timeout), "V27",
                "a machine hangs without a warning");
}

void stalls_followers(Stage& stage) {
  World& world = stage.world;
  std::vector<NodeId> ids = stage.followers();
  const NodeId healthy = ids.back();
  ids.resize(ids.size() / 2);
  for (const NodeId id : ids) {
    MachineFaults& faults = world.node(id).machine_faults;
    (stage.random.between(0, 2) == 0 ? faults.hung_until : faults.full_until) =
        world.now() + hours(1);
  }
  stage.may_stay_quiet();
  stage.require(stage.serves(healthy), "V16",
                "no writes while the machines of a minority are stuck");
}

// --- the log ---

// A follower must catch up although an entry that it needs is corrupt in the leader's log. The
// nodes are restarted, so that the leader has to read that entry from disk.
void rots_log(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  const NodeId absent = stage.followers().front();
  const Index needed = world.replica(absent)->core().log().last_index().next();
  world.stop(absent);
  if (!stage.serves(leader)) return;
  for (const NodeId id : world.up()) stage.restart(id);
  if (!world.run_until([&] { return bool(world.leader()); }, 20 * stage.timeout)) return;
  const NodeId next = world.leader();
  if (!stage.serves(next) || !world.rot_entry(next, needed)) return;
  stage.its_operator.start(absent);
  const Index end = world.checkers().committed();
  const auto has_caught_up = [&] {
    return world.works(absent) && world.replica(absent)->core().applied_index() >= end;
  };
  stage.require(world.run_until(has_caught_up, 20 * stage.timeout + seconds(40)), "V28",
                node_name(absent) + " does not catch up with a leader whose log has rotted");
}

// --- links ---

void slows_links(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  constexpr std::size_t bytes = 200'000;
  const GroupOptions& options = world.profile().group;
  if (stage.members().voters().size() < 2 || options.limits.command_bytes_max < bytes) return;
  const Term term = stage.term();
  const auto rate = static_cast<std::uint64_t>(seconds(bytes) / (3 * stage.timeout));
  for (const NodeId from : world.ids()) {
    for (const NodeId to : world.ids()) {
      if (from != to) world.network().limit(from, to, rate);
    }
  }
  stage.may_stay_quiet();
  const Command command = stage.inquiries.fresh_command(bytes);
  stage.inquiries.propose(leader, {command}, {});
  const bool is_applied = world.run_until(
      [&] { return world.executed_at(command.bytes, GroupId{}).has_value(); }, 10 * stage.timeout);
  world.run_for(2 * stage.timeout);
  stage.require(stage.term() == term && world.leader() == leader, "V17",
                "a command that takes three election timeouts to send deposes the leader");
  stage.require(is_applied, "V17", "a large command does not commit on slow links");
}

// --- sleep ---

// The leader must step down after all followers stop their replicas. They stop at a random time, to
// cover both an active leader and one that has gone to sleep (quiesced) while idle.
void deserts_leader(Stage& stage) {
  World& world = stage.world;
  const NodeId leader = stage.leader();
  if (stage.members().voters().size() < 2) return;
  if (!stage.write(leader, stage.inquiries.fresh_command()).result) return;
  world.run_for(draw_between(stage.random, stage.timeout / 2, 5 * stage.timeout / 2));
  if (world.leader() != leader) return;
  for (const NodeId id : stage.followers())
    stage.its_operator.stop_group(id, Duration{0}, hours(1), false);
  const auto has_stepped_down = [&] { return !world.replica(leader)->core().is_leader(); };
  stage.require(world.run_until(has_stepped_down, 6 * stage.timeout + seconds(3)), "V18",
                node_name(leader) + " leads on although no follower runs the group");
}

}  // namespace raft::sim::scenarios
