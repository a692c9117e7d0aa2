// Drills in which members change, take over, or run short of space.
#include <algorithm>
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
  drill.world.run_for(2 * drill.timing.election_timeout);
  drill.require(!drill.members().is_voter(id), "A8", "a learner is promoted unasked");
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
  const Duration idle = drill.timing.election_timeout;
  const auto log_time = [&] {
    return drill.world.replica(drill.leader())->core().log().last_time();
  };
  const LogTime written = log_time();
  drill.world.run_for(idle);
  const NodeId target = drill.chance(50) ? drill.follower() : NodeId{};
  std::vector<Counters> before;
  for (const NodeId id : drill.world.ids()) before.push_back(drill.status(id).counters);
  const Drill::Outcome outcome = drill.transfer(drill.anyone(), target);
  if (!drill.succeeds(outcome, "a transfer") || !drill.settles()) return;
  if (!is_led_anew(drill, term, "a transfer")) return;
  const NodeId leader = drill.leader();
  drill.require(leader != former && (!target || leader == target), "A8",
                "another node leads than the transfer has named");
  drill.require(log_time().since_founding >= written.since_founding + idle / 2, "V22",
                "a transfer loses the time that has passed since the last entry");
  const Status status = drill.status(leader);
  const Counters& earlier = before.at(leader.value - 1);
  drill.require(status.counters.elections_started == earlier.elections_started + 1 &&
                    status.counters.elections_won == earlier.elections_won + 1 &&
                    status.elected_in > Duration{0} &&
                    status.elected_in < drill.timing.election_timeout,
                "A7", node_name(leader) + " reports its election wrongly");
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
  drill.world.run_for(3 * drill.timing.election_timeout);
  drill.require(drill.leader() != heir, "V13", "a voter takes over before it has proved fit");
  drill.eventually("V13", 3 * drill.patience(), [&] {
    return drill.leader() == heir ? "" : "a voter whose priority was raised does not take over";
  });
  set(1);
}

}  // namespace raft::sim::drills
