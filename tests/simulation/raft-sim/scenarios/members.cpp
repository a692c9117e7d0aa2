// Scenarios for membership changes, leadership transfers and full disks.
#include <algorithm>
#include <string>
#include <vector>

#include "protocol/limits.hpp"
#include "scenarios/scenarios.hpp"
#include "storage/disk_space.hpp"

namespace raft::sim::scenarios {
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

/// Requires that the change succeeds and appends exactly `entries` log entries.
bool changes(Stage& stage, const MembershipChange& change, std::uint64_t entries,
             const std::string& what) {
  const std::uint64_t before = stage.world.checkers().ordered_entries();
  return stage.succeeds(stage.change(stage.anyone(), change), what) && stage.settles() &&
         stage.require(stage.world.checkers().ordered_entries() == before + entries, "V21",
                       what + " does not take " + std::to_string(entries) + " entries");
}

bool is_led_anew(Stage& stage, Term before, const std::string& what) {
  return stage.require(stage.leader() && stage.world.checkers().newest_term() == before.next(),
                       "V22", what + " does not lead to one election");
}

}  // namespace

void changes_members(Stage& stage) {
  const Member own = *stage.members().find(stage.leader());
  for (const WrongChange& wrong : wrong_changes(stage.members(), own)) {
    MembershipChange change;
    wrong.make(change);
    stage.expect(stage.change(stage.anyone(), change), wrong.error,
                 std::string("a change that ") + wrong.what);
  }
  MembershipChange same;
  same.add_learners = {own};
  if (!changes(stage, same, 1, "adding a voter as a learner")) return;
  stage.require(stage.members().is_voter(own.id), "A8", "a voter that is added loses its vote");
  MembershipChange update;
  update.update = {{own.id, std::nullopt, "staged"}};
  if (!changes(stage, update, 1, "an update")) return;
  const Member updated = *stage.members().find(own.id);
  stage.require(updated.attributes == "staged" && updated.address == own.address, "A8",
                "an update changes other fields than it names");
  const NodeId id = stage.spare();
  if (!id) return;
  MembershipChange demotion;
  demotion.demote = {id};
  if (!changes(stage, demotion, 2, "a demotion")) return;
  stage.world.run_for(2 * stage.timing.election_timeout);
  stage.require(!stage.members().is_voter(id), "A8", "a learner is promoted unasked");
  stage.expect(stage.transfer(stage.anyone(), id), Errc::invalid_argument,
               "a transfer to a learner");
  MembershipChange promotion;
  promotion.promote = {id};
  changes(stage, promotion, 2, "a promotion");
}

void transfers(Stage& stage) {
  const Term term = stage.world.checkers().newest_term();
  stage.succeeds(stage.transfer(stage.anyone(), stage.leader()), "a transfer to the leader");
  stage.expect(stage.transfer(stage.anyone(), NodeId{999}), Errc::invalid_argument,
               "a transfer to a stranger");
  const NodeId former = stage.leader();
  if (!stage.spare()) return;
  const Duration idle = stage.timing.election_timeout;
  const auto log_time = [&] {
    return stage.world.replica(stage.leader())->core().log().last_time();
  };
  const LogTime written = log_time();
  stage.world.run_for(idle);
  const NodeId target = stage.chance(50) ? stage.follower() : NodeId{};
  std::vector<Counters> before;
  for (const NodeId id : stage.world.ids()) before.push_back(stage.status(id).counters);
  Stage::Outcome outcome = stage.transfer(stage.anyone(), target);
  if (!outcome.result && outcome.result.code() == Errc::conflict) {
    // A transfer goes by the target's last three operations, which may date from an earlier fault.
    for (int write = 0; write < 3; ++write) stage.write(stage.anyone());
    outcome = stage.transfer(stage.anyone(), target);
  }
  if (!stage.succeeds(outcome, "a transfer") || !stage.settles()) return;
  if (!is_led_anew(stage, term, "a transfer")) return;
  const NodeId leader = stage.leader();
  stage.require(leader != former && (!target || leader == target), "A8",
                "another node leads than the transfer has named");
  stage.require(log_time().since_founding >= written.since_founding + idle / 2, "V22",
                "a transfer loses the time that has passed since the last entry");
  const Status status = stage.status(leader);
  const Counters& earlier = before.at(leader.value - 1);
  stage.require(status.counters.elections_started == earlier.elections_started + 1 &&
                    status.counters.elections_won == earlier.elections_won + 1 &&
                    status.elected_in > Duration{0} &&
                    status.elected_in < stage.timing.election_timeout,
                "A7", node_name(leader) + " reports its election wrongly");
}

// Checks that a write needs free disk space on a majority, unless the write itself frees space.
void fills_disks(Stage& stage) {
  World& world = stage.world;
  const NodeId full = stage.spare();
  if (!full || world.node(full).disk_weather->is_shared) return;
  const NodeId leader = stage.leader();
  // An earlier scenario may have freed a disk only just now.
  stage.eventually("A7", stage.patience(), [&] {
    const auto is_short = [](const MemberStatus& one) {
      return one.health && one.health->is_short;
    };
    return std::ranges::any_of(stage.status(leader).members, is_short)
               ? "the leader still reports a short disk"
               : "";
  });
  const auto fill = [&](NodeId id) {
    world.node(id).disk_weather->is_full = true;
    stage.eventually("A7", stage.patience(), [&] {
      const std::optional<MemberHealth> health = stage.status(leader).member(id).health;
      return health && health->is_short ? "" : "the leader does not report a short disk";
    });
  };
  fill(full);
  stage.write(full);
  for (const NodeId id : world.ids()) {
    if (id != leader) fill(id);
  }
  stage.expect(stage.write(stage.anyone(), stage.inquiries.fresh_command()), Errc::storage_full,
               "a write to full disks");
  replica::Proposal removal{stage.inquiries.fresh_command()};
  removal.frees_space = true;
  stage.succeeds(stage.await(stage.begin_write(stage.anyone(), removal), stage.patience()),
                 "a write that frees space");
  for (const NodeId id : world.ids()) world.node(id).disk_weather->is_full = false;
  world.run_for(3 * (stage.timing.heartbeat + stage.timing.tick));
  stage.write(stage.anyone());
}

// Writes several times more data than the disks have room for, so the logs must be compacted.
void outgrows_disks(Stage& stage) {
  constexpr std::uint64_t room_bytes = 600;
  constexpr int writes = 20;
  World& world = stage.world;
  for (const NodeId id : world.ids()) {
    // Skip the scenario if a snapshot fails, as it may after an earlier disk error.
    if (!stage.take_snapshot(id).result) return;
  }
  for (const NodeId id : world.ids()) world.node(id).disk->leave_room(room_bytes);
  stage.is_staged();
  // Allow extra time if repair is enabled, because a node may be retaining a snapshot to repair a
  // peer. While it does, it will not take a new snapshot just to free disk space.
  const bool may_lend = world.profile().group.integrity.heal;
  const Duration lent_until =
      world.now() + (may_lend ? 2 : 0) * stage.options.tuning.snapshot_patience;
  Duration end = Duration::max();
  for (int written = 0; written < writes && !stage.has_failed();) {
    const Duration from = std::max(world.now(), lent_until);
    end = std::min(end, from + 20 * stage.timeout + std::chrono::seconds(10));
    if (stage.write(stage.anyone(), stage.inquiries.fresh_command()).result) {
      ++written;
      end = Duration::max();
    } else {
      stage.require(world.now() < end, "V29", "disks that are full of applied entries stay full");
      world.run_for(stage.timeout);
    }
  }
  for (const NodeId id : world.ids())
    world.node(id).disk->faults().set_free_bytes(storage::plenty_bytes);
  world.run_for(3 * (stage.timing.heartbeat + stage.timing.tick));
}

void raises_priority(Stage& stage) {
  const NodeId heir = stage.spare();
  if (!heir) return;
  const auto set = [&](std::uint32_t priority) {
    stage.call(heir, [priority](Replica& replica, const Answer& answer) {
      replica.set_priority(priority);
      answer(Applied{});
    });
  };
  // A transfer goes by the heir's last three syncs, which an earlier scenario may have stalled.
  for (int sync = 0; sync < 2; ++sync) stage.write(stage.anyone());
  set(2);
  stage.world.run_for(3 * stage.timing.election_timeout);
  stage.require(stage.leader() != heir, "V13", "a voter takes over before it has proved fit");
  stage.eventually("V13", 3 * stage.patience(), [&] {
    return stage.leader() == heir ? "" : "a voter whose priority was raised does not take over";
  });
  set(1);
}

}  // namespace raft::sim::scenarios
