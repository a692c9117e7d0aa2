// What a leader does: with its peers as they are, and after they have all caught up.
#include <algorithm>
#include <array>

#include "core/quorum.hpp"
#include "sim/what_if/peers.hpp"
#include "sim/what_if/what_if.hpp"

namespace raft::sim::what_if {
namespace {

using core::Core;
using core::NoteKind;
using core::Progress;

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

void drops_old_entries(Copy copy, NodeId id) {
  const Progress& peer = view_of(copy, id);
  const core::LogFetch wanted{id, peer.next, peer.next, 0, copy->term(), peer.session};
  std::array fetches{wanted, wanted, wanted};
  fetches[0].term = Term{};
  fetches[1].session = {};
  for (const core::LogFetch& fetch : fetches) {
    copy.take([&](Core& core, Instant now) { core.fetched(fetch, {}, now); });
    copy.expect(copy.sent<AppendRequest>(id) == nullptr && copy.out().fetch.empty() &&
                    peer.fetching == (&fetch != &fetches.back()),
                "misjudge a read of its log");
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

void writes_much(const Copy& copy) {
  const NodeId peer = copy.others().front();
  const Limits& limits = copy->options().limits;
  const auto write = [](Copy& leader, std::size_t bytes) {
    std::optional<Errc> error;
    leader.take([&](Core& core, Instant now) {
      const Result<EntryId> entry = core.propose({{}, 0, Bytes(bytes, 'x')}, now);
      if (!entry) error = entry.code();
    });
    return error;
  };
  Copy busy = copy;
  const LogTime before = busy->log().last_time();
  propose(busy.hang(Copy::Part::disk).wait(copy.heartbeat()));
  busy.expect(busy->log().last_time() > before, "let the log's time stand still");
  const std::size_t entry_bytes = busy->leader_state()->uncommitted_bytes;
  const bool is_full = entry_bytes >= limits.uncommitted_bytes_max;
  busy.expect(write(busy, 0) == (is_full ? std::optional(Errc::busy) : std::nullopt) &&
                  busy.is_silent() == (is_full || entry_bytes < limits.gathered_bytes_max),
              "not gather entries behind a batch");

  // The peer must know its leader before a long append begins to arrive.
  constexpr std::size_t long_bytes = 10'000;
  for (const std::size_t bytes : {std::size_t{1}, long_bytes}) {
    busy = copy;
    if (write(busy, bytes))
      return busy.expect(bytes > limits.command_bytes_max, "refuse a command");
    busy.expect(bytes <= limits.command_bytes_max, "accept a command that is too large");
    if (busy->log().memory_first() > busy->log().last_index()) return;
    busy.take([peer](Core& core, Instant now) { core.peer_connected(peer, now); });
    busy.expect((busy.sent<Heartbeat>(peer) != nullptr) == (bytes == long_bytes),
                "not announce exactly the long probes");
  }

  busy = copy;
  const std::size_t window = view_of(busy, peer).inflight.window();
  acknowledge(propose(busy).wait(copy.timeout() / 2), peer);
  const core::Inflight& inflight = view_of(busy, peer).inflight;
  busy.expect((inflight.window() < window || window <= std::size_t{64} << 10) &&
                  !inflight.is_prompt(copy.timeout(), busy.at()) && inflight.answered() > copy.at(),
              "not notice a slow peer");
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

}  // namespace

void leads(Copy copy) {
  for (const NodeId id : peers_of(copy)) {
    if (view_of(copy, id).fetching) drops_old_entries(copy, id);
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
  changes_voters(copy);
  if (copy.others().empty()) return;
  replicates(copy);
  writes_much(copy);
  if (copy.other_voters().empty()) return;
  hands_over(copy);
  gets_stuck(copy);
}

}  // namespace raft::sim::what_if
