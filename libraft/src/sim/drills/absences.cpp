// Drills in which a member stops, hangs or falls behind.
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "sim/drills/drills.hpp"

namespace raft::sim::drills {
namespace {

using replica::Replica;
using Answer = Inquiries::Answer;

/// The leader must report a member that is down, and refuse a transfer to it.
void is_missed(Drill& drill, NodeId absent) {
  drill.eventually("A7", drill.patience(), [&] {
    const Status status = drill.status(drill.leader());
    const auto peer = std::ranges::find(status.peers, absent, &PeerStatus::id);
    const bool is_so = peer != status.peers.end() && !peer->health &&
                       peer->since_contact >= drill.timing.election_timeout;
    return is_so ? "" : "the leader reports on a member that is down as if it answered";
  });
  drill.expect(drill.transfer(drill.leader(), absent), Errc::timed_out,
               "a transfer to a member that is down");
}

}  // namespace

// A leader that stops in order hands over, and answers all that it was asked before.
void stops_leader(Drill& drill) {
  if (!drill.spare()) return;
  World& world = drill.world;
  const NodeId former = drill.leader();
  const Term term = world.checkers().newest_term();
  const Drill::Pending waiting = drill.begin(former, [](Replica& replica, const Answer& answer) {
    replica.await_applied(Index{~std::uint64_t{0}}, without_reply(answer));
  });
  const Drill::Pending written = drill.begin_write(former, drill.inquiries.fresh_command());
  world.run_for(std::chrono::microseconds(400));
  world.wind_down(former, 2 * drill.patience());
  const auto is_replaced = [&] { return world.checkers().newest_term() > term; };
  drill.require(world.run_until(is_replaced, drill.timing.election_timeout / 2), "V22",
                "a leader that stops does not hand over");
  drill.require(world.run_until([&] { return !world.is_up(former); }, drill.patience()), "V22",
                "an idle node uses up its grace period");
  drill.expect(*waiting, Errc::stopped, "a wait on a node that stops");
  if (!drill.succeeds(*written, "a write just before the stop")) return;
  drill.its_operator.start(former);
}

// The leader dies or hangs. Followers that see their connections break do not wait for their
// timers. What they had passed on goes to the next leader if it can be repeated.
void loses_leader(Drill& drill) {
  World& world = drill.world;
  const NodeId peer = drill.spare();
  const NodeId former = drill.leader();
  if (!peer || drill.options.limits.pending_proposals_max < 2 || !drill.write(peer).result) return;
  const bool dies = drill.chance(50);
  world.pause(former, drill.patience());
  const Drill::Pending plain = drill.begin_write(peer, drill.inquiries.fresh_command());
  const Drill::Pending numbered =
      drill.begin_write(peer, Command{"orphan", 1, drill.inquiries.fresh_command().bytes});
  const Drill::Pending read = drill.begin(peer, [](Replica& replica, const Answer& answer) {
    replica.read(ReadLevel::linearizable, replica::never, {}, without_reply(answer));
  });
  world.run_for(std::chrono::milliseconds(5));
  const std::uint64_t said = world.checkers().news(peer, former);
  const Term term = world.checkers().newest_term();
  if (dies) {
    world.crash(former);
    const auto has_campaigned = [&] {
      return world.checkers().news(peer, former) > said || drill.status(peer).term > term;
    };
    const Duration promised =
        drill.options.lease_reads ? drill.timing.election_timeout : Duration{0};
    drill.require(world.run_until(has_campaigned, promised + std::chrono::milliseconds(120)), "V22",
                  "a follower waits for a leader whose connection has broken");
  } else {
    const auto knows_heir = [&] {
      const NodeId heir = drill.status(peer).leader;
      return heir && heir != former;
    };
    drill.require(world.run_until(knows_heir, 20 * drill.timing.election_timeout), "V1",
                  "a leader that hangs is not replaced");
    world.run_for(2 * (drill.timing.heartbeat + drill.timing.tick));
  }
  if (!dies && world.node(former).paused_until <= world.now()) return;
  drill.expect(*plain, Errc::unknown_outcome, "a write that the leader took with it");
  drill.succeeds(drill.await(read, 3 * drill.patience()), "a read that the leader took with it");
  const Drill::Outcome repeated = drill.await(numbered, drill.patience());
  if (read->took < std::chrono::seconds(2)) drill.succeeds(repeated, "a request of a session");
  if (dies) return drill.its_operator.start(former);
  world.run_for(std::max(world.node(former).paused_until - world.now(), Duration{0}));
}

// The leader dials again before its followers campaign.
void breaks_links(Drill& drill) {
  const NodeId peer = drill.spare();
  if (!peer || !drill.options.check_quorum) return;
  const Term term = drill.world.checkers().newest_term();
  drill.world.network().reset(drill.leader(), peer);
  drill.world.run_for(2 * drill.timing.election_timeout);
  if (!drill.settles()) return;
  drill.write(peer);
  drill.require(drill.world.checkers().newest_term() == term, "V7",
                "a connection that breaks unseats the leader");
}

// A process that has stood still does not take that time for the silence of the others.
void pauses(Drill& drill) {
  const NodeId one = drill.spare();
  // A leader that has fallen asleep meanwhile is woken by a pre-vote, which all must refuse.
  const bool is_guarded = drill.options.pre_vote && drill.options.check_quorum;
  if (!one || (drill.world.groups().size() > 1 && !is_guarded)) return;
  const Term term = drill.world.checkers().newest_term();
  const auto campaigns = [&] {
    std::uint64_t sum = 0;
    for (const NodeId id : drill.world.ids()) sum += drill.status(id).counters.elections_started;
    return sum;
  };
  const std::uint64_t before = campaigns();
  const Duration pause = 3 * drill.timing.election_timeout;
  for (const NodeId id : drill.chance(50) ? std::vector{one} : drill.world.ids()) {
    drill.world.pause(id, pause);
  }
  drill.world.run_for(pause + 2 * drill.timing.election_timeout);
  drill.require(
      drill.leader() && drill.world.checkers().newest_term() == term && campaigns() == before, "V7",
      "a pause of a follower, or of all nodes together, causes an election");
}

// One group stops on a node whose other groups go on, and is back after a while.
void restarts_group(Drill& drill) {
  World& world = drill.world;
  const NodeId peer = drill.spare();
  if (!peer) return;
  const NodeId id = drill.chance(50) ? peer : drill.leader();
  if (world.node(id).process->disk_error()) return;
  const bool led = id == drill.leader();
  const Term term = world.checkers().newest_term();
  const Duration pause = 3 * drill.timing.election_timeout;
  drill.its_operator.turn_to(GroupId{});
  drill.its_operator.stop_group(id, drill.patience(), pause, false);
  const auto has_stopped = [&] { return world.replica(id) == nullptr; };
  drill.require(world.run_until(has_stopped, pause / 3), "V22",
                "an idle group uses up its grace period");
  const auto is_led = [&] {
    return drill.leader() && (world.checkers().newest_term() > term) == led;
  };
  if (!drill.require(world.run_until(is_led, pause / 6), "V22",
                     "a group that stops does not hand over"))
    return;
  drill.write(drill.leader());
  const Index written = world.checkers().committed();
  const auto is_back = [&] { return world.works(id) && drill.status(id).applied >= written; };
  drill.require(world.run_until(is_back, pause + drill.patience()), "V22",
                "a group that starts again does not catch up soon");
}

// A member is away while the log is compacted, and the log grows on while it catches up.
void catches_up(Drill& drill) {
  World& world = drill.world;
  const NodeId absent = drill.spare();
  const NodeId leader = drill.leader();
  if (!absent || world.node(leader).has_rotten_file) return;
  const auto keeps_log = [&] {
    const std::optional<StateComparison> compared = drill.status(leader).comparison;
    return compared && !compared->copies.empty();
  };
  if (keeps_log()) return;
  const Index had = drill.status(absent).last_index;
  world.stop(absent);
  is_missed(drill, absent);
  if (drill.leader() != leader) return drill.its_operator.start(absent);
  const auto compacts = [&] {
    for (std::uint64_t left = drill.options.retention.trailing_entries + 2; left > 0; --left) {
      drill.write(leader);
    }
    return drill.succeeds(drill.take_snapshot(leader), "a snapshot");
  };
  const auto uncompacted = [&] {
    return drill.status(leader).first_index > had.next() || keeps_log()
               ? ""
               : "a snapshot leaves the log long";
  };
  if (!compacts() ||
      !drill.eventually("D14", drill.patience() + 20 * drill.timing.election_timeout, uncompacted))
    return;

  if (drill.status(leader).first_index <= had.next()) return drill.its_operator.start(absent);
  const std::uint64_t sent = drill.status(leader).counters.snapshots_sent;
  const std::uint64_t bytes = world.checkers().chunk_bytes(leader, absent);
  drill.its_operator.start(absent);
  // P7, in the runs whose nodes most often serve several events in one turn.
  if (world.profile().late_turns > 300 && world.works(absent)) {
    return world.node(absent).process->group({})->delay_end_of_transfer();
  }
  std::uint64_t offered = 0;
  const auto is_offered = [&] {
    for (const PeerStatus& peer : drill.status(leader).peers) offered += peer.snapshot_bytes_total;
    return offered > 0;
  };
  const Duration end = world.now() + drill.patience();
  while (!drill.has_failed() && !is_offered() && world.now() < end) {
    world.run_for(std::chrono::microseconds(500));
  }
  if (!drill.require(offered > 0, "A7", "the leader reports no snapshot that it sends")) return;
  if (drill.leader() == leader) compacts();
  if (!drill.settles() || drill.leader() != leader) return;
  // A transfer is given up if the log outgrows a small limit meanwhile.
  if (drill.options.retention.log_hold_bytes_max < Retention{}.log_hold_bytes_max) return;
  const std::uint64_t installed = drill.status(absent).counters.snapshots_installed;
  drill.require(installed == 1, "V21",
                "a member needs " + std::to_string(installed) + " snapshots to catch up");
  drill.require(world.profile().has(Fault::small_limits) ||
                    world.checkers().chunk_bytes(leader, absent) <= bytes + 2 * offered,
                "V21", "the bytes of a snapshot are sent again and again");
  drill.eventually("A7", drill.timing.heartbeat, [&] {
    const bool is_counted = drill.status(leader).counters.snapshots_sent == sent + 1;
    return is_counted ? "" : "snapshots that were sent are counted wrongly";
  });
}

}  // namespace raft::sim::drills
