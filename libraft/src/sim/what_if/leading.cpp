// What a leader does: with its peers as they are, and after they have all caught up.
#include <algorithm>
#include <chrono>

#include "core/quorum.hpp"
#include "sim/what_if/what_if.hpp"

namespace raft::sim::what_if {
namespace {

using core::Core;
using core::NoteKind;
using core::Progress;

const Progress& view_of(const Copy& copy, NodeId id) { return copy->leader_state()->peers.at(id); }

std::vector<NodeId> peers_of(const Copy& copy) {
  std::vector<NodeId> ids;
  if (!copy->is_leader()) return ids;
  for (const auto& [id, peer] : copy->leader_state()->peers) ids.push_back(id);
  return ids;
}

/// Of a peer that is as well as the leader.
PeerMark mark_of(const Copy& copy, NodeId id) {
  Health health = copy->health();
  health.state = Health::State::serving;
  return {view_of(copy, id).session, copy->leader_state()->reads.newest(),
          std::max(copy->commit(), Index{1}), false, health};
}

Copy& acknowledge(Copy& copy, NodeId id) {
  return copy.receive(id, copy->term(),
                      AppendAccepted{mark_of(copy, id), copy->log().last_index()});
}

/// All peers answer a heartbeat.
Copy& hear_all(Copy& copy, const std::function<void(PeerMark&)>& change = {}) {
  for (const NodeId id : peers_of(copy)) {
    PeerMark mark = mark_of(copy, id);
    if (change) change(mark);
    copy.receive(id, copy->term(), HeartbeatReply{mark});
  }
  return copy;
}

Copy& propose(Copy& copy) {
  return copy.take([&](Core& core, Instant now) {
    copy.expect(core.propose({}, now).has_value(), "refuse a command");
  });
}

bool gets_entries(const Copy& copy, NodeId id) {
  const auto* const append = copy.sent<AppendRequest>(id);
  return append != nullptr && !append->entries.empty();
}

// --- peers as they are ---

void judges_answers(const Copy& copy, NodeId id) {
  const Progress& before = view_of(copy, id);
  const auto after = [&](const MessageBody& answer) {
    return Copy(copy).receive(id, copy->term(), answer);
  };
  PeerMark mark = mark_of(copy, id);
  Copy told = after(AppendAccepted{mark, copy->log().last_index().next()});
  told.expect(told.accuses(NoteKind::log_contradicted) && view_of(told, id).match == before.match,
              "count entries that it does not have");
  told = after(AppendRejected{mark, Index{}, {}});
  told.expect(told.accuses(NoteKind::log_contradicted), "ignore that its log is denied");
  if (before.match > Index{} && before.state != Progress::State::snapshot) {
    told = after(AppendRejected{mark, before.match, {}});
    told.expect(told.accuses(NoteKind::entries_lost) == (before.shown == Index{}) &&
                    view_of(told, id).state == before.state,
                "misjudge the rejection of acknowledged entries");
  }
  mark.is_full = true;
  mark.health.sync_time += Duration{1};
  told = after(HeartbeatReply{mark});
  const Progress& heard = view_of(told, id);
  told.expect(heard.last_heard == told.at() && heard.heard_clock == told.at().time_since_epoch() &&
                  heard.is_full && heard.health == mark.health && !heard.is_lost,
              "not hear a peer");
  const Duration clock = heard.heard_clock;
  told.wait(copy.timeout()).take([&](Core& core, Instant now) {
    core.peer_is_sending(id, clock, now, now);
  });
  told.expect(view_of(told, id).last_heard == told.at(), "take a slow link for a dead peer");
  ++mark.session.value;
  told = after(HeartbeatReply{mark});
  told.expect(told.noted(NoteKind::stale_session_ignored) && told.is_silent(),
              "believe another session");
}

void reconnects(Copy copy, NodeId id) {
  for (const bool is_lost : {true, false}) {
    const PeerSession former = view_of(copy, id).session;
    copy.take([&](Core& core, Instant now) {
      is_lost ? core.peer_lost(id, now) : core.peer_connected(id, now);
    });
    const Progress& peer = view_of(copy, id);
    copy.expect(peer.session != former && peer.is_lost == is_lost && peer.shown == Index{} &&
                    peer.acked_round == ReadRound{} && peer.heard_clock == Duration{0} &&
                    !peer.catch_up && !peer.offered && !peer.is_append_spare &&
                    peer.heartbeat_sent.value_or(copy.at()) >= copy.at(),
                "rely on an earlier connection");
    const bool has_news = peer.next >= copy->log().memory_first() &&
                          peer.next <= copy->leader_state()->group_commit.released();
    copy.expect(peer.state == Progress::State::probe && (!has_news || gets_entries(copy, id)),
                "not probe a peer with the entries that it lacks");
  }
}

void is_cut_off(Copy copy) {
  const bool needs_others =
      !core::has_quorum(copy.members(), [&](NodeId id) { return id == copy->id(); });
  copy.take([](Core& core, Instant now) { static_cast<void>(core.request_read(false, now)); });
  copy.wait(copy.timeout()).tick();
  const bool steps_down = needs_others && copy->options().check_quorum;
  copy.expect(copy.noted(NoteKind::stepped_down_without_quorum) == steps_down &&
                  (!steps_down || !copy.out().reads.empty()),
              "misjudge the silence of all peers");
}

// --- peers that have caught up ---

/// All peers take all entries at once, until no change is left to complete. False: it does not lead
/// any more, or hands over.
bool settle(Copy& copy) {
  const auto is_settled = [&](NodeId id) {
    const Progress& peer = view_of(copy, id);
    const Member* const member = copy.members().find(id);
    return member != nullptr && !(member->role == Role::learner && member->promote) &&
           peer.match == copy->log().last_index() && peer.commit_sent == peer.match &&
           !peer.fetching;
  };
  for (int rounds = 0; rounds < 12; ++rounds) {
    for (const NodeId id : peers_of(copy)) {
      // No disk reads for a copy; a new connection ends the wait for that.
      if (copy->is_leader() && view_of(copy, id).fetching) {
        copy.take([id](Core& core, Instant now) { core.peer_connected(id, now); });
      }
      if (copy->is_leader()) acknowledge(copy, id);
    }
    if (!copy->is_leader() || !copy.tick()->is_leader() || copy->leader_state()->transfer) {
      return false;
    }
    if (copy->commit() < copy->log().last_index() || copy.members().is_joint()) continue;
    if (!std::ranges::all_of(peers_of(copy), is_settled)) continue;
    hear_all(copy).tick();
    for (const auto& [id, peer] : copy->leader_state()->peers) {
      copy.expect(peer.state == Progress::State::replicate && !peer.kept_behind && !peer.catch_up &&
                      !peer.offered && !peer.heartbeat_sent,
                  "treat a peer as if it were behind");
    }
    return true;
  }
  copy.expect(false, "not complete its work although all peers answer");
  return false;
}

void replicates(Copy copy) {
  const std::vector<NodeId> peers = peers_of(copy);
  const auto all = [&peers](auto is_so) { return std::ranges::all_of(peers, is_so); };
  const auto gets_heartbeat = [&](NodeId id) { return copy.sent<Heartbeat>(id) != nullptr; };
  hear_all(copy.wait(copy.timeout())).tick();
  copy.expect(all(gets_heartbeat), "send no heartbeat when one is due");
  copy.expect(hear_all(copy).tick().is_silent(), "send heartbeats that are not due");

  propose(copy.wait(copy.heartbeat() / 2));
  copy.expect(all([&](NodeId id) { return gets_entries(copy, id); }), "not send a new entry");
  Copy lost = copy;
  lost.expect(hear_all(lost).is_silent(), "repeat an append at once");
  lost.wait(copy.heartbeat() / 2).tick();
  lost.expect(lost.sent<Heartbeat>(peers.back()) == nullptr, "not count an append as a heartbeat");
  hear_all(lost.wait(copy.heartbeat()));
  lost.expect(lost.sent<AppendRequest>(peers.back()) != nullptr, "wait for an append that is lost");

  const Index entry = copy->log().last_index();
  const NodeId last = peers.back();
  bool is_needed = false;
  for (const NodeId id : peers) {
    is_needed = copy->commit() < entry;
    acknowledge(copy, id);
  }
  Copy told = copy;
  for (const bool is_news : {true, false}) {
    told.take([&](Core& core, Instant now) {
      core.tell_commit(last);
      core.disk_is_full(false, now);
    });
    told.expect((told.sent<Heartbeat>(last) != nullptr) == is_news, "misjudge who knows a commit");
  }

  const bool is_spare = copy->options().thrifty && !is_needed;
  if (copy->options().limits.append_bytes_max < Limits{}.append_bytes_max) return;
  copy.expect(gets_entries(propose(copy), last) != is_spare, "choose the wrong spares");
  if (!is_spare) return;
  const Copy::Input reasons[] = {
      &Core::tick, [last](Core& core, Instant now) { core.peer_has_clients(last, now); },
      [](Core& core, Instant now) { core.peer_lost(stranger, now); },
      [](Core& core, Instant now) { static_cast<void>(core.transfer_leadership(core.id(), now)); }};
  for (const Copy::Input& reason : reasons) {
    copy.expect(gets_entries(Copy(copy).take(reason), last), "keep entries from a spare");
  }
}

void reads(Copy copy) {
  const auto read = [&copy](bool by_lease) {
    copy.take(
        [&](Core& core, Instant now) { static_cast<void>(core.request_read(by_lease, now)); });
    return copy.out().reads.size();
  };
  std::size_t granted = read(false);
  for (const NodeId id : copy.others()) {
    copy.expect((copy.sent<Heartbeat>(id) != nullptr) == copy.members().is_voter(id) &&
                    copy.noted(NoteKind::read_round_started),
                "not ask exactly the voters to confirm a read");
  }
  NodeId spare;
  for (const NodeId id : copy.other_voters()) {
    if (granted > 0 && copy->options().thrifty &&
        copy.at() >= view_of(copy, id).has_clients_until) {
      spare = id;
    }
    granted += copy.receive(id, copy->term(), HeartbeatReply{mark_of(copy, id)}).out().reads.size();
  }
  copy.expect(granted == 1, "not grant a confirmed read once");
  if (copy.other_voters().empty()) return;
  const bool has_lease = copy->options().lease_reads && !copy->leader_state()->lease.is_given_up();
  copy.expect((read(true) == 1) == has_lease, "misjudge its lease");
  if (!spare || has_lease) return;
  copy.expect(
      copy.sent<Heartbeat>(spare) == nullptr && copy.tick().sent<Heartbeat>(spare) != nullptr,
      "not ask a spare at the next tick, and only then");
}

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
  if (!settle(copy)) return;
  copy.expect(copy.members().is_voter(stranger) && !view_of(copy, stranger).no_snapshot_before,
              "not promote a learner that has caught up");
  change = {};
  change.remove = {stranger};
  copy.take(
      [&](Core& core, Instant now) { static_cast<void>(core.change_membership(change, now)); });
  if (settle(copy)) copy.expect(!copy->knows(stranger), "not let go of a removed member");
}

}  // namespace

void leads(Copy copy) {
  for (const NodeId id : peers_of(copy)) {
    if (id != peers_of(copy).front() && !view_of(copy, id).offered) continue;
    judges_answers(copy, id);
    if (view_of(copy, id).match >= copy->log().base().last.index) reconnects(copy, id);
  }
  is_cut_off(copy);
  copy.take([](Core& core, Instant now) {
    core.disk_is_full(false, now);
    static_cast<void>(core.transfer_leadership(core.id(), now));
  });
  copy.expect(!copy->leader_state()->transfer, "not end a transfer when it is asked");
  if (copy->is_restoring() || !settle(copy)) return;
  reads(copy);
  sends_snapshot(copy);
  if (!copy.others().empty()) replicates(copy);
  if (!copy.other_voters().empty()) hands_over(copy);
}

}  // namespace raft::sim::what_if
