// What a leader whose peers have caught up does about its successor and its members.
#include <algorithm>
#include <chrono>

#include "core/quorum.hpp"
#include "sim/what_if/peers.hpp"
#include "sim/what_if/what_if.hpp"

namespace raft::sim::what_if {
namespace {

using core::Core;
using core::NoteKind;

Result<EntryId> change_members(Copy& copy, const MembershipChange& change) {
  Result<EntryId> result = Errc::stopped;
  copy.take([&](Core& core, Instant now) { result = core.change_membership(change, now); });
  return result;
}

}  // namespace

void hands_over(Copy copy) {
  const std::vector<NodeId> voters = copy.other_voters();
  const auto transfer = [](Copy& leader, NodeId to) {
    NodeId heir;
    leader.take([&](Core& core, Instant now) {
      if (const Result<NodeId> asked = core.transfer_leadership(to, now)) heir = *asked;
    });
    return leader.sent<TimeoutNow>(heir) != nullptr ? heir : NodeId{};
  };
  const auto is_unfit = [](PeerMark& mark) { mark.health.state = Health::State::healing; };
  const auto is_full = [](PeerMark& mark) { mark.is_full = true; };
  const auto is_slow = [](PeerMark& mark) { mark.health.sync_time = std::chrono::hours(1); };
  hear_all(copy.wait(3 * copy.timeout())).tick();
  for (const auto trouble : {+is_unfit, +is_slow}) {
    Copy other = copy;
    other.expect(!transfer(hear_all(other, trouble), voters.front()),
                 "hand over to an unfit voter");
  }

  // How the leader is, how its peers are, and whether it hands over by itself.
  const Copy::Input loses_machine = [](Core& core, Instant now) {
    core.lose_machine();
    core.disk_is_full(false, now);
  };
  const Copy::Input fills_disk = [](Core& core, Instant now) { core.disk_is_full(true, now); };
  const std::tuple<Copy::Input, void (*)(PeerMark&), bool> cases[] = {
      {loses_machine, is_full, true},   {loses_machine, is_slow, true},
      {loses_machine, is_unfit, false}, {fills_disk, [](PeerMark&) {}, true},
      {fills_disk, is_full, false},     {fills_disk, is_slow, false}};
  for (const auto& [own, of_peers, leaves] : cases) {
    Copy troubled = copy;
    hear_all(troubled.take(own).wait(std::chrono::seconds(2)), of_peers).tick();
    troubled.expect(
        troubled.out().handover.has_value() == leaves && !troubled.tick().out().handover,
        "misjudge whether another voter is better off");
  }

  const NodeId heir = transfer(copy, NodeId{});
  copy.expect(heir && !transfer(copy, heir), "not ask a successor once");
  hear_all(copy.wait(copy.timeout())).tick();
  copy.expect(!copy->leader_state()->transfer, "wait for a successor for ever");
  copy.expect((transfer(copy, NodeId{}) == heir) == (voters.size() == 1),
              "ask an unwilling successor again");
}

void gets_stuck(const Copy& copy) {
  if (copy->applied_index() < copy->log().last_index()) return;
  const auto writes = [](Copy& stuck) {
    for (const NodeId id : peers_of(stuck)) acknowledge(stuck, id);
  };
  const auto has_applied = [](PeerMark& mark) {
    mark.health = {Health::State::serving, mark.commit};
  };
  Copy stuck = copy;
  writes(propose(stuck.hang(Copy::Part::machine).wait(240 * copy.timeout())));
  stuck.expect(!hear_all(stuck.wait(copy.timeout())).tick().out().handover,
               "hand over to a peer that is stuck too");
  stuck.expect(hear_all(stuck, has_applied).tick().out().handover.has_value(),
               "lead on with a stuck machine");
  stuck.take(
      [](Core& core, Instant now) { static_cast<void>(core.transfer_leadership(core.id(), now)); });
  stuck.expect(!stuck.tick().out().handover, "hand over twice without more patience");

  if (!core::has_quorum(copy.members(), [&](NodeId id) { return id != copy->id(); })) return;
  stuck = copy;
  writes(propose(stuck.hang(Copy::Part::disk).wait(copy.timeout())));
  const Index last = stuck->log().last_index();
  hear_all(stuck.wait(copy.timeout()), has_applied).tick();
  stuck.expect(!stuck.out().handover && stuck->log().last_index() == last.next(),
               "not test whether its peers' disks work");
  Copy paused = stuck;
  paused.take([&](Core& core, Instant now) {
    core.stood_still(copy.timeout());
    core.disk_is_full(false, now);
  });
  paused.expect(paused->health().sync_time < copy.timeout(), "take its own pause for a slow disk");
}

void changes_voters(const Copy& copy) {
  MembershipChange change;
  for (std::uint64_t left = copy.members().members.size(); left > 0; --left) {
    change.add_voters.push_back({NodeId{stranger.value + left}, {1, 1}, "stranger"});
  }
  Copy asked = copy;
  Result<EntryId> result = change_members(asked, change);
  asked.expect(!result && result.code() == Errc::invalid_argument, "give its majority away");
  change.add_voters.swap(change.add_learners);
  asked.expect(change_members(asked, change).has_value(), "refuse learners");
  for (const NodeId id : copy.others()) acknowledge(asked, id);
  MembershipChange promotion;
  for (const Member& member : change.add_learners) promotion.promote.push_back(member.id);
  result = change_members(asked, promotion);
  asked.expect(
      !result && result.code() == Errc::conflict &&
          result.error().detail.find(to_string(promotion.promote.back())) != std::string::npos,
      "promote learners that are behind");
  promotion.force = true;
  asked.expect(change_members(asked, promotion).has_value(), "refuse a forced change");

  if (copy.other_voters().empty()) return;
  asked = copy;
  change = {};
  change.remove = {copy->id()};
  asked.expect(change_members(asked, change).has_value(), "not remove itself");
  for (int rounds = 0; rounds < 2; ++rounds) {
    for (const NodeId id : peers_of(asked)) {
      if (asked->is_leader()) acknowledge(asked, id);
    }
  }
  const auto takes_over = [&](NodeId id) {
    return asked.sent<TimeoutNow>(id) != nullptr && asked.sent<Heartbeat>(id) != nullptr;
  };
  asked.expect(asked->removed() && asked.noted(NoteKind::stepped_down_removed) &&
                   std::ranges::count_if(copy.others(), takes_over) == 1,
               "leave without a successor");
}

void sends_snapshot(Copy copy) {
  const SnapshotMeta base{copy->log().last(), copy->log().last_time(), copy->membership()};
  if (copy->applied_index() < base.last.index) return;
  MembershipChange change;
  change.add_learners = {{stranger, {1, 1}, "stranger", Role::learner, true}};
  copy.take([&](Core& core, Instant now) {
    core.compacted(base);
    copy.expect(core.change_membership(change, now).has_value(), "refuse a learner");
  });
  copy.expect(copy.sent<AppendRequest>(stranger) != nullptr, "not probe a learner");
  const Index probed = view_of(copy, stranger).next.prev();
  const Term term = copy->term();
  copy.receive(stranger, term, AppendRejected{mark_of(copy, stranger), probed, {}});
  const auto offer = [&](EntryId last) {
    copy.take([&](Core& core, Instant now) {
      core.offer_snapshot(stranger, {{last, base.time, base.membership}}, now);
    });
    return copy.sent<SnapshotOffer>(stranger) != nullptr;
  };
  const auto is_needed = [&] { return !copy.out().snapshot_to.empty(); };
  copy.expect(is_needed() && copy.noted(NoteKind::peer_probes) && !offer({}) && is_needed(),
              "not ask for a snapshot that reaches its log");
  for (const int pause : {1, 2}) {
    copy.expect(offer(base.last) && copy->compaction_holders() == std::vector{stranger} &&
                    copy.tick().sent<SnapshotOffer>(stranger) == nullptr,
                "not offer a snapshot once, and keep the log behind it");
    hear_all(copy.wait(copy.timeout())).tick();
    copy.expect(copy.sent<SnapshotOffer>(stranger) != nullptr, "not repeat an offer");
    copy.receive(stranger, term, SnapshotDeclined{mark_of(copy, stranger), base.last.index});
    copy.expect(copy.out().doubts_snapshot && copy->compaction_holders().empty(),
                "wait for a snapshot that is declined");
    for (int waited = 1; waited <= pause; ++waited) {
      hear_all(copy.wait(copy.timeout()));
      copy.expect(is_needed() == (waited == pause), "not pause longer after each failed snapshot");
    }
  }

  // A round of catching up that takes an election timeout does not count.
  hear_all(propose(copy).wait(copy.timeout()));
  for (const NodeId id : peers_of(copy)) acknowledge(copy, id);
  copy.expect(copy.noted(NoteKind::learner_round) &&
                  !copy.tick()->membership().membership->is_voter(stranger),
              "promote a slow learner");
  if (!settle(copy)) return;
  copy.expect(copy.members().is_voter(stranger) && !view_of(copy, stranger).no_snapshot_before,
              "not promote a learner that has caught up");
}

}  // namespace raft::sim::what_if
