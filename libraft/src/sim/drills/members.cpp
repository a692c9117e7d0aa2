// Drills in which members change, leave for a while, or take over.
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "protocol/limits.hpp"
#include "sim/drills/drills.hpp"

namespace raft::sim::drills {
namespace {

using replica::Replica;
using Answer = Inquiries::Answer;

struct WrongChange {
  const char* what;
  Errc error;
  std::function<void(MembershipChange&)> make;
};

std::vector<WrongChange> wrong_changes(const Membership& members, const Member& own) {
  const NodeId id = own.id;
  const NodeId nobody{999};
  const InstanceId instance{9, 9};
  const auto invalid = Errc::invalid_argument;
  const auto adds = [](const Member& member) {
    return [member](MembershipChange& change) { change.add_learners = {member}; };
  };
  const auto updates = [](const MemberUpdate& update) {
    return [update](MembershipChange& change) { change.update = {update}; };
  };
  return {
      {"adds a member twice", invalid,
       [=](auto& change) {
         change.add_voters = {own, own};
       }},
      {"promotes twice", invalid,
       [=](auto& change) {
         change.promote = {id, id};
       }},
      {"removes twice", invalid,
       [=](auto& change) {
         change.remove = {nobody, nobody};
       }},
      {"updates twice", invalid,
       [=](auto& change) {
         change.update = {{id}, {id}};
       }},
      {"promotes a stranger", invalid, [=](auto& change) { change.promote = {nobody}; }},
      {"leaves no voter", invalid, [all = members.voters()](auto& change) { change.demote = all; }},
      {"expects another membership", Errc::conflict,
       [](auto& change) { change.expected_index = Index{}; }},
      {"names too many nodes", Errc::too_large,
       [=](auto& change) { change.remove.resize(members_max + 1, nobody); }},
      {"adds a node without an id", invalid, adds({NodeId{}, instance, "x"})},
      {"adds a node without an instance", invalid, adds({nobody, InstanceId{}, "x"})},
      {"adds a node without an address", invalid, adds({nobody, instance, ""})},
      {"adds another directory", Errc::id_taken, adds({id, instance, "x"})},
      {"adds a long address", Errc::too_large,
       adds({nobody, instance, std::string(address_bytes_max + 1, 'x')})},
      {"updates a stranger", invalid, updates({nobody})},
      {"empties an address", invalid, updates({id, ""})},
      {"sets long attributes", Errc::too_large,
       updates({id, std::nullopt, Bytes(attributes_bytes_max + 1, 'x')})}};
}

/// The change must succeed with so many entries.
bool changes(Drill& drill, const MembershipChange& change, std::uint64_t entries,
             const std::string& what) {
  const Index before = drill.world.checkers().committed();
  return drill.succeeds(drill.change(drill.anyone(), change), what) && drill.settles() &&
         drill.require(drill.world.checkers().committed().value == before.value + entries, "V21",
                       what + " does not take " + std::to_string(entries) + " entries");
}

bool is_led_anew(Drill& drill, Term before, const std::string& what) {
  return drill.require(drill.leader() && drill.world.checkers().newest_term() == before.next(),
                       "V22", what + " does not lead to one election");
}

/// While the node is down, the others must know and say that.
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

void changes_members(Drill& drill) {
  const Member own = *drill.members().find(drill.leader());
  for (const WrongChange& wrong : wrong_changes(drill.members(), own)) {
    MembershipChange change;
    wrong.make(change);
    drill.expect(drill.change(drill.anyone(), change), wrong.error,
                 std::string("a change that ") + wrong.what);
  }
  MembershipChange same;
  same.add_learners = {own};
  if (!changes(drill, same, 1, "adding a voter as a learner")) return;
  drill.require(drill.members().is_voter(own.id), "A8", "a voter that is added loses its vote");
  MembershipChange update;
  update.update = {{own.id, std::nullopt, "drilled"}};
  if (!changes(drill, update, 1, "an update")) return;
  const Member updated = *drill.members().find(own.id);
  drill.require(updated.attributes == "drilled" && updated.address == own.address, "A8",
                "an update changes other fields than it names");
  const NodeId id = drill.spare();
  if (!id) return;
  MembershipChange demotion;
  demotion.demote = {id};
  if (!changes(drill, demotion, 2, "a demotion")) return;
  drill.expect(drill.transfer(drill.anyone(), id), Errc::invalid_argument,
               "a transfer to a learner");
  MembershipChange promotion;
  promotion.promote = {id};
  changes(drill, promotion, 2, "a promotion");
}

void transfers(Drill& drill) {
  const Term term = drill.world.checkers().newest_term();
  drill.succeeds(drill.transfer(drill.anyone(), drill.leader()), "a transfer to the leader");
  drill.expect(drill.transfer(drill.anyone(), NodeId{999}), Errc::invalid_argument,
               "a transfer to a stranger");
  const NodeId former = drill.leader();
  if (!drill.spare()) return;
  const NodeId target = drill.chance(50) ? drill.follower() : NodeId{};
  std::vector<Counters> before;
  for (const NodeId id : drill.world.ids()) before.push_back(drill.status(id).counters);
  const Drill::Outcome outcome = drill.transfer(drill.anyone(), target);
  if (!drill.succeeds(outcome, "a transfer") || !drill.settles()) return;
  if (!is_led_anew(drill, term, "a transfer")) return;
  const NodeId leader = drill.leader();
  drill.require(leader != former && (!target || leader == target), "A8",
                "another node leads than the transfer has named");
  const Status status = drill.status(leader);
  const Counters& earlier = before.at(leader.value - 1);
  drill.require(status.counters.elections_started == earlier.elections_started + 1 &&
                    status.counters.elections_won == earlier.elections_won + 1 &&
                    status.elected_in > Duration{0} &&
                    status.elected_in < drill.timing.election_timeout,
                "A7", node_name(leader) + " reports its election wrongly");
}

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

// Followers that see their connections break do not wait for their timers. What they had passed
// on goes to the next leader if it can be repeated.
void loses_leader(Drill& drill) {
  World& world = drill.world;
  const NodeId peer = drill.spare();
  const NodeId former = drill.leader();
  if (!peer || drill.options.limits.pending_proposals_max < 2 || !drill.write(peer).result) return;
  world.pause(former, drill.timing.heartbeat);
  const Drill::Pending plain = drill.begin_write(peer, drill.inquiries.fresh_command());
  const Drill::Pending numbered =
      drill.begin_write(peer, Command{"orphan", 1, drill.inquiries.fresh_command().bytes});
  const Drill::Pending read = drill.begin(peer, [](Replica& replica, const Answer& answer) {
    replica.read(ReadLevel::linearizable, replica::never, {}, without_reply(answer));
  });
  world.run_for(std::chrono::milliseconds(5));
  const std::uint64_t said = world.checkers().news(peer, former);
  const Term term = world.checkers().newest_term();
  world.crash(former);
  const auto has_campaigned = [&] {
    return world.checkers().news(peer, former) > said || drill.status(peer).term > term;
  };
  const Duration promised = drill.options.lease_reads ? drill.timing.election_timeout : Duration{0};
  drill.require(world.run_until(has_campaigned, promised + std::chrono::milliseconds(120)), "V22",
                "a follower waits for a leader whose connection has broken");
  drill.expect(*plain, Errc::unknown_outcome, "a write that the leader took with it");
  drill.succeeds(drill.await(read, 3 * drill.patience()), "a read that the leader took with it");
  const Drill::Outcome repeated = drill.await(numbered, drill.patience());
  if (read->took < std::chrono::seconds(2)) drill.succeeds(repeated, "a request of a session");
  drill.its_operator.start(former);
}

// Writes need space on a majority, unless they free some.
void fills_disks(Drill& drill) {
  World& world = drill.world;
  const NodeId full = drill.spare();
  if (!full || world.node(full).disk_weather->is_shared) return;
  const NodeId leader = drill.leader();
  const auto fill = [&](NodeId id) {
    world.node(id).disk_weather->is_full = true;
    drill.eventually("A7", drill.patience(), [&] {
      const std::vector<MemberVersion> all = drill.status(leader).member_versions;
      const std::optional<MemberHealth> health =
          std::ranges::find(all, id, &MemberVersion::id)->health;
      return health && health->is_short ? "" : "the leader does not report a short disk";
    });
  };
  fill(full);
  drill.write(full);
  for (const NodeId id : world.ids()) {
    if (id != leader) fill(id);
  }
  drill.expect(drill.write(drill.anyone(), drill.inquiries.fresh_command()), Errc::storage_full,
               "a write to full disks");
  replica::Proposal removal{drill.inquiries.fresh_command()};
  removal.frees_space = true;
  drill.succeeds(drill.await(drill.begin_write(drill.anyone(), removal), drill.patience()),
                 "a write that frees space");
  for (const NodeId id : world.ids()) world.node(id).disk_weather->is_full = false;
  world.run_for(3 * (drill.timing.heartbeat + drill.timing.tick));
  drill.write(drill.anyone());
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

void raises_priority(Drill& drill) {
  const NodeId heir = drill.spare();
  if (!heir) return;
  const auto set = [&](std::uint32_t priority) {
    drill.call(heir, [priority](Replica& replica, const Answer& answer) {
      replica.set_priority(priority);
      answer(Applied{});
    });
  };
  set(2);
  drill.eventually("V13", 3 * drill.patience(), [&] {
    return drill.leader() == heir ? "" : "a voter whose priority was raised does not take over";
  });
  set(1);
}

// A member is away while the log is compacted, and the log grows on while it catches up.
void catches_up(Drill& drill) {
  World& world = drill.world;
  const NodeId absent = drill.spare();
  const NodeId leader = drill.leader();
  if (!absent || world.node(leader).has_rotten_file) return;
  const std::optional<StateComparison> compared = drill.status(leader).comparison;
  if (compared && !compared->copies.empty()) return;  // Then the leader keeps its log.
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
    return drill.status(leader).first_index > had.next() ? "" : "a snapshot leaves the log long";
  };
  if (!compacts() ||
      !drill.eventually("D14", drill.patience() + 20 * drill.timing.election_timeout, uncompacted))
    return;

  const std::uint64_t sent = drill.status(leader).counters.snapshots_sent;
  drill.its_operator.start(absent);
  const auto is_offered = [&] {
    const std::vector<PeerStatus> peers = drill.status(leader).peers;
    return drill.status(absent).last_index > had ||
           std::ranges::any_of(peers, &PeerStatus::snapshot_bytes_total);
  };
  if (world.run_until(is_offered, drill.patience()) && drill.leader() == leader) compacts();
  if (!drill.settles() || drill.leader() != leader) return;
  const std::uint64_t installed = drill.status(absent).counters.snapshots_installed;
  drill.require(installed == 1, "V21",
                "a member needs " + std::to_string(installed) + " snapshots to catch up");
  drill.eventually("A7", drill.timing.heartbeat, [&] {
    const bool is_counted = drill.status(leader).counters.snapshots_sent == sent + 1;
    return is_counted ? "" : "snapshots that were sent are counted wrongly";
  });
}

}  // namespace raft::sim::drills
