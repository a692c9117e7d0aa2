// Scenarios in which a member stops, hangs or falls behind.
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "scenarios/scenarios.hpp"

namespace raft::sim::scenarios {
namespace {

using replica::Replica;
using Answer = Inquiries::Answer;

/// Checks that the leader's status shows `absent` as unresponsive, and that a leadership transfer
/// to that member times out.
void is_missed(Stage& stage, NodeId absent) {
  stage.eventually("A7", stage.patience(), [&] {
    const MemberStatus peer = stage.status(stage.leader()).member(absent);
    const bool is_so = peer.replication && !peer.health &&
                       peer.replication->since_contact >= stage.timing.election_timeout;
    return is_so ? "" : "the leader reports on a member that is down as if it answered";
  });
  stage.expect(stage.transfer(stage.leader(), absent), Errc::timed_out,
               "a transfer to a member that is down");
}

}  // namespace

// A leader that shuts down gracefully transfers leadership, and answers all earlier requests.
void stops_leader(Stage& stage) {
  if (!stage.spare()) return;
  World& world = stage.world;
  const NodeId former = stage.leader();
  const Term term = world.checkers().newest_term();
  const Stage::Pending waiting = stage.begin(former, [](Replica& replica, const Answer& answer) {
    replica.await_applied(Index{~std::uint64_t{0}}, without_reply(answer));
  });
  const Stage::Pending written = stage.begin_write(former, stage.inquiries.fresh_command());
  world.run_for(std::chrono::microseconds(400));
  world.wind_down(former, 2 * stage.patience());
  const auto is_replaced = [&] { return world.checkers().newest_term() > term; };
  stage.require(world.run_until(is_replaced, stage.timing.election_timeout / 2), "V22",
                "a leader that stops does not hand over");
  stage.require(world.run_until([&] { return !world.is_up(former); }, stage.patience()), "V22",
                "an idle node uses up its grace period");
  stage.expect(*waiting, Errc::stopped, "a wait on a node that stops");
  if (!stage.succeeds(*written, "a write just before the stop")) return;
  stage.its_operator.start(former);
}

// The leader crashes or hangs. Followers whose connections break campaign without waiting for the
// election timeout. Forwarded requests that are safe to retry go to the next leader.
void loses_leader(Stage& stage) {
  World& world = stage.world;
  const NodeId peer = stage.spare();
  const NodeId former = stage.leader();
  // A node that has just started asks the new leader for a read too.
  const bool has_room = stage.options.limits.pending_proposals_max >= 2 &&
                        stage.options.tuning.pending_reads_max >= 2;
  if (!peer || !has_room || !stage.write(peer).result) return;
  const bool dies = stage.chance(50);
  world.pause(former, stage.patience());
  const Stage::Pending plain = stage.begin_write(peer, stage.inquiries.fresh_command());
  const Stage::Pending numbered =
      stage.begin_write(peer, Command{"orphan", 1, stage.inquiries.fresh_command().bytes});
  const Stage::Pending read = stage.begin(peer, [](Replica& replica, const Answer& answer) {
    replica.read(ReadLevel::linearizable, replica::never, {}, without_reply(answer));
  });
  world.run_for(std::chrono::milliseconds(5));
  // Wait until `peer` has forwarded the requests to the old leader. Otherwise a disk sync could
  // delay the requests so long that they are sent directly to the next leader.
  world.run_until([&] { return world.replica(peer)->awaits_answer_of(former); }, stage.timeout);
  const std::uint64_t said = world.checkers().news(peer, former);
  const Term term = world.checkers().newest_term();
  if (dies) {
    world.crash(former);
    const auto has_campaigned = [&] {
      return world.checkers().news(peer, former) > said || stage.status(peer).term > term;
    };
    const Duration promised =
        stage.options.lease_reads ? stage.timing.election_timeout : Duration{0};
    stage.require(world.run_until(has_campaigned, promised + std::chrono::milliseconds(120)), "V22",
                  "a follower waits for a leader whose connection has broken");
  } else {
    const auto knows_heir = [&] {
      const NodeId heir = stage.status(peer).leader;
      return heir && heir != former;
    };
    stage.require(world.run_until(knows_heir, 20 * stage.timing.election_timeout), "V1",
                  "a leader that hangs is not replaced");
    world.run_for(2 * (stage.timing.heartbeat + stage.timing.tick));
  }
  if (!dies && world.node(former).paused_until <= world.now()) return;
  stage.expect(*plain, Errc::unknown_outcome, "a write that the leader took with it");
  stage.succeeds(stage.await(read, 3 * stage.patience()), "a read that the leader took with it");
  const Stage::Outcome repeated = stage.await(numbered, stage.patience());
  if (read->took < std::chrono::seconds(2)) stage.succeeds(repeated, "a request of a session");
  if (dies) return stage.its_operator.start(former);
  world.run_for(std::max(world.node(former).paused_until - world.now(), Duration{0}));
}

// After a connection breaks, the leader must reconnect before the follower starts an election.
void breaks_links(Stage& stage) {
  const NodeId peer = stage.spare();
  if (!peer || !stage.options.check_quorum) return;
  const Term term = stage.world.checkers().newest_term();
  stage.world.network().reset(stage.leader(), peer);
  stage.world.run_for(2 * stage.timing.election_timeout);
  if (!stage.settles()) return;
  stage.write(peer);
  stage.require(stage.world.checkers().newest_term() == term, "V7",
                "a connection that breaks unseats the leader");
}

// A process that was paused must not mistake the pause for silence of its peers.
void pauses(Stage& stage) {
  const NodeId one = stage.spare();
  // With several groups, skip this scenario unless pre-vote and check-quorum are both on. An idle
  // leader may quiesce (stop its heartbeats) while the follower is paused. On resuming, the
  // follower wakes the leader with a pre-vote request. Only with both options on do all nodes
  // reject that request.
  const bool is_guarded = stage.options.pre_vote && stage.options.check_quorum;
  if (!one || (stage.world.groups().size() > 1 && !is_guarded)) return;
  const Term term = stage.world.checkers().newest_term();
  const auto campaigns = [&] {
    std::uint64_t sum = 0;
    for (const NodeId id : stage.world.ids()) sum += stage.status(id).counters.elections_started;
    return sum;
  };
  const std::uint64_t before = campaigns();
  const Duration pause = 3 * stage.timing.election_timeout;
  for (const NodeId id : stage.chance(50) ? std::vector{one} : stage.world.ids()) {
    stage.world.pause(id, pause);
  }
  stage.world.run_for(pause + 2 * stage.timing.election_timeout);
  stage.require(
      stage.leader() && stage.world.checkers().newest_term() == term && campaigns() == before, "V7",
      "a pause of a follower, or of all nodes together, causes an election");
}

// Stops one group on a node and restarts it later. The node's other groups keep running.
void restarts_group(Stage& stage) {
  World& world = stage.world;
  const NodeId peer = stage.spare();
  if (!peer) return;
  const NodeId id = stage.chance(50) ? peer : stage.leader();
  if (world.node(id).process->disk_error()) return;
  const bool led = id == stage.leader();
  const Term term = world.checkers().newest_term();
  const Duration pause = 3 * stage.timing.election_timeout;
  stage.its_operator.turn_to(GroupId{});
  stage.its_operator.stop_group(id, stage.patience(), pause, false);
  const auto has_stopped = [&] { return world.replica(id) == nullptr; };
  stage.require(world.run_until(has_stopped, pause / 3), "V22",
                "an idle group uses up its grace period");
  const auto is_led = [&] {
    return stage.leader() && (world.checkers().newest_term() > term) == led;
  };
  if (!stage.require(world.run_until(is_led, pause / 6), "V22",
                     "a group that stops does not hand over"))
    return;
  stage.write(stage.leader());
  const Index written = world.checkers().committed();
  const auto is_back = [&] { return world.works(id) && stage.status(id).applied >= written; };
  stage.require(world.run_until(is_back, pause + stage.patience()), "V22",
                "a group that starts again does not catch up soon");
}

// A member is down while the log is compacted, and the log keeps growing while it catches up.
void catches_up(Stage& stage) {
  World& world = stage.world;
  const NodeId absent = stage.spare();
  const NodeId leader = stage.leader();
  if (!absent || world.node(leader).has_rotten_file) return;
  const auto keeps_log = [&] {
    const std::optional<StateComparison> compared = stage.status(leader).comparison;
    return compared && !compared->copies.empty();
  };
  if (keeps_log()) return;
  const Index had = stage.status(absent).last_index;
  world.stop(absent);
  is_missed(stage, absent);
  if (stage.leader() != leader) return stage.its_operator.start(absent);
  const auto compacts = [&] {
    for (std::uint64_t left = stage.options.retention.trailing_entries + 2; left > 0; --left) {
      stage.write(leader);
    }
    return stage.succeeds(stage.take_snapshot(leader), "a snapshot");
  };
  const auto uncompacted = [&] {
    return stage.status(leader).first_index > had.next() || keeps_log()
               ? ""
               : "a snapshot leaves the log long";
  };
  if (!compacts() ||
      !stage.eventually("D14", stage.patience() + 20 * stage.timing.election_timeout, uncompacted))
    return;

  if (stage.status(leader).first_index <= had.next()) return stage.its_operator.start(absent);
  const std::uint64_t sent = stage.status(leader).counters.snapshots_sent;
  const std::uint64_t bytes = world.checkers().chunk_bytes(leader, absent);
  stage.its_operator.start(absent);
  std::uint64_t offered = 0;
  const auto is_offered = [&] {
    for (const MemberStatus& peer : stage.status(leader).members) {
      if (peer.replication) offered += peer.replication->snapshot_bytes_total;
    }
    return offered > 0;
  };
  const Duration end = world.now() + stage.patience();
  while (!stage.has_failed() && !is_offered() && world.now() < end) {
    world.run_for(std::chrono::microseconds(500));
  }
  if (!stage.require(offered > 0, "A7", "the leader reports no snapshot that it sends")) return;
  // Grow and compact the log again during the snapshot transfer. Skip this if only one proposal may
  // be pending: the restarted node may take that slot to update its member attributes.
  if (stage.leader() == leader && stage.options.limits.pending_proposals_max > 1) compacts();
  if (!stage.settles() || stage.leader() != leader) return;
  // Skip the remaining checks if `log_hold_bytes_max` is small. The leader may then legitimately
  // abort the snapshot transfer as its log grows.
  if (stage.options.retention.log_hold_bytes_max < Retention{}.log_hold_bytes_max) return;
  const std::uint64_t installed = stage.status(absent).counters.snapshots_installed;
  stage.require(installed == 1, "V21",
                "a member needs " + std::to_string(installed) + " snapshots to catch up");
  stage.require(world.profile().has(Fault::small_limits) ||
                    world.checkers().chunk_bytes(leader, absent) <= bytes + 2 * offered,
                "V21", "the bytes of a snapshot are sent again and again");
  stage.eventually("A7", stage.timing.heartbeat, [&] {
    const bool is_counted = stage.status(leader).counters.snapshots_sent == sent + 1;
    return is_counted ? "" : "snapshots that were sent are counted wrongly";
  });
}

}  // namespace raft::sim::scenarios
