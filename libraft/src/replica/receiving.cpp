// Passes each message from a peer to the part of the replica that handles it.
#include <new>
#include <utility>

#include "core/describe.hpp"
#include "replica/replica.hpp"
#include "util/assert.hpp"

namespace raft::replica {

// --- messages ---

void Replica::receive(const Message& message) try {
  if (context_.ignores(message.from)) return;
  // The largest accepted jump from our term to a message's term. No correct node is further ahead,
  // and adopting larger jumps could exhaust the range of terms.
  constexpr std::uint64_t leap_max = std::uint64_t{1} << 32;
  // The minimum interval between log lines about implausibly high terms. A peer that sends one such
  // term may send thousands, so each line reports the total so far.
  constexpr Duration absurd_term_log_pause = std::chrono::seconds(10);
  if (message.term.value > core_.term().value + leap_max) {
    ++context_.counters.absurd_terms;
    context_.ports.transport.disconnect(message.from, "its term is absurd");
    const Instant now = context_.clock.now();
    if (absurd_term_logged_ && now - *absurd_term_logged_ < absurd_term_log_pause) return;
    absurd_term_logged_ = now;
    RAFT_LOG(context_.ports.log, error,
             "ignored a message with an absurd term, the " +
                 std::to_string(context_.counters.absurd_terms) + ". so far: " + describe(message));
    return;
  }
  if (context_.has_failed()) return;
  // Replies to the last heartbeats arrive after an idle leader has gone to sleep. They must not
  // wake it.
  const bool is_late = std::holds_alternative<HeartbeatReply>(message.body);
  if (sleep_.since() && is_late && message.term == core_.term()) return;
  sleep_.forget_request();
  sleep_.wake_up(message.from);
  const Instant now = context_.clock.now();
  core_.receive(message, now, context_.is_proven_member(message.from));
  if (message.from == core_.leader() && message.term == core_.term()) {
    context_.leader_clock.heard(message, now);
  }
  context_.wake();
} catch (const std::bad_alloc&) {
  out_of_memory();
}

void Replica::receive(ServiceMessage message, Reply reply) try {
  const NodeId from = message.from;
  // A leader ignores a peer that is connected with a different data directory (instance id) than
  // the membership lists. A JoinRequest is exempt, because it arrives on a separate connection and
  // carries its own instance id.
  if (context_.ignores(from) && !std::holds_alternative<JoinRequest>(message.body)) return;
  if (const auto* sleep = std::get_if<SleepRequest>(&message.body)) {
    sleep_.received(from, *sleep);
    return context_.wake();
  }
  // Wake the group, except for periodic version polling, which could keep it awake for ever.
  // Polling means a VersionRequest, or a VersionReply that repeats the peer's previous reply. Even
  // polling wakes the group if the peer was unresponsive when this leader fell asleep.
  if (!versions_.is_routine(message) || sleep_.has_given_up(from)) sleep_.wake_up(from);
  if (std::holds_alternative<WakeRequest>(message.body)) return sleep_.forget_request();
  // Accept these messages even from a node outside our membership:
  // - JoinRequest: the sender is not a member yet.
  // - Chunk (of a snapshot), VersionRequest: a joining receiver may not know the members yet.
  // - VersionReply: the sender may have been removed since it was asked.
  const bool may_be_stranger = std::holds_alternative<JoinRequest>(message.body) ||
                               std::holds_alternative<Chunk>(message.body) ||
                               std::holds_alternative<VersionRequest>(message.body) ||
                               std::holds_alternative<VersionReply>(message.body);
  const bool is_stranger = !core::knows(core_, from) && from != core_.leader();
  // A DigestRequest from an unknown node receives an empty reply instead of a disconnect. The
  // sender may be a valid member: replicas that are far apart in the log can have different
  // memberships.
  if (const auto* asked = std::get_if<DigestRequest>(&message.body);
      asked != nullptr && (is_stranger || context_.has_failed())) {
    context_.send(from, DigestReply{asked->index, {}});
    return context_.wake();
  }
  // Accept an awaited answer even from a non-member. A leader that has removed itself still answers
  // the requests that were forwarded to it.
  const bool is_answer = std::holds_alternative<ProposeReply>(message.body) ||
                         std::holds_alternative<ServiceReply>(message.body);
  if (!may_be_stranger && is_stranger && !(is_answer && requests_.awaits_answer_of(from))) {
    if (std::holds_alternative<DigestReply>(message.body)) return;
    return disconnect_stranger(
        from, std::string("it is not a member, but sent a ") + name_of(message.body));
  }
  dispatch(from, message.body, std::move(reply));
  context_.wake();
} catch (const std::bad_alloc&) {
  out_of_memory();
}

void Replica::dispatch(NodeId from, ServiceBody& body, Reply reply) {
  if (auto* propose = std::get_if<ProposeRequest>(&body)) {
    forwarded_.received(from, std::move(*propose));
  } else if (auto* proposed = std::get_if<ProposeReply>(&body)) {
    requests_.received(from, std::move(*proposed));
  } else if (auto* read = std::get_if<ReadRequest>(&body)) {
    forwarded_.received(from, *read);
  } else if (auto* granted = std::get_if<ReadReply>(&body)) {
    requests_.received(from, *granted);
  } else if (auto* change = std::get_if<ChangeRequest>(&body)) {
    forwarded_.received(from, std::move(*change), std::move(reply));
  } else if (auto* transfer = std::get_if<TransferRequest>(&body)) {
    forwarded_.received(from, *transfer, std::move(reply));
  } else if (auto* answered = std::get_if<ServiceReply>(&body)) {
    requests_.received(from, std::move(*answered));
  } else if (auto* join = std::get_if<JoinRequest>(&body)) {
    forwarded_.received(from, std::move(*join), std::move(reply));
  } else if (context_.has_failed()) {
    return;
  } else if (auto* wanted = std::get_if<ChunkRequest>(&body)) {
    snapshots_.sender().received(from, *wanted);
  } else if (auto* chunk = std::get_if<Chunk>(&body)) {
    snapshots_.receiver().received(from, std::move(*chunk));
  } else if (std::holds_alternative<VersionRequest>(body)) {
    upkeep_.send_versions(from);
  } else if (const auto* versions = std::get_if<VersionReply>(&body)) {
    versions_.answered(from, *versions);
  } else if (const auto* compare = std::get_if<CompareRequest>(&body)) {
    repair_.comparisons().received(*compare);
  } else if (const auto* asked = std::get_if<DigestRequest>(&body)) {
    repair_.comparisons().received(from, *asked);
  } else if (const auto* digest = std::get_if<DigestReply>(&body)) {
    repair_.comparisons().received(from, *digest);
  } else if (const auto* damaged = std::get_if<HealRequest>(&body)) {
    repair_.received(from, *damaged);
  } else if (const auto* help = std::get_if<HealReply>(&body)) {
    repair_.received(from, *help);
  }
}

// --- connections ---

/// Handles a new connection to `peer`. Requests forwarded over an earlier connection are treated as
/// lost, because they will never be answered. The earlier connection may have ended without notice,
/// for example if the peer lost power.
void Replica::peer_connected(NodeId peer) {
  sleep_.wake_up();
  core_.peer_connected(peer, context_.clock.now());
  repair_.peer_connected(peer);
  context_.connected.insert(peer);
  versions_.forget(peer);
  requests_.link_ended(peer);
  context_.wake();
}

void Replica::peer_lost(NodeId peer) {
  sleep_.wake_up();
  core_.peer_lost(peer, context_.clock.now());
  context_.connected.erase(peer);
  versions_.forget(peer);
  requests_.link_ended(peer);
  context_.wake();
}

void Replica::peer_is_sending(NodeId peer, Duration clock, Instant at) {
  if (context_.has_failed() || sleep_.since() || context_.ignores(peer)) return;
  core_.peer_is_sending(peer, clock, at, context_.clock.now());
  if (core_.has_ready()) context_.wake();
}

/// Handles a peer's refusal of this node's handshake. This replica fails if its id is taken, if it
/// was removed, if its data was restored from an old copy, or if its release is too old.
void Replica::refused(NodeId peer, const Refused& why) {
  if (!core::knows(core_, peer)) return;
  if (why.reason == Refusal::rolled_back) return fail({Errc::id_taken, why.detail});
  if (why.reason == Refusal::version && why.membership > Index{} && why.group == group()) {
    return fail({Errc::newer_format, why.detail});
  }
  if (why.reason != Refusal::id_taken && why.reason != Refusal::removed) return;
  // Ignore the refusal in two cases:
  // - The peer's membership is older than ours.
  // - This node is still joining: no committed membership has listed it yet. The peer may mistake
  //   it for an earlier node with the same id. The reply to this node's JoinRequest will tell
  //   whether the id is free.
  if (why.membership < core_.membership().index || !core_.own_membership().was_named()) return;
  // Do not fail this replica yet if a local request can still complete. There are two cases:
  // 1. The replica has not applied its own removal yet, and a write is waiting to be applied.
  // 2. The request to remove this node is waiting for the leader's reply.
  // The replica still fails later, because the peer will also refuse the next handshake.
  if (has_removal_to_apply() && requests_.awaits_apply()) return;
  if (why.reason == Refusal::removed && requests_.awaits_own_removal()) return;
  fail({why.reason == Refusal::removed ? Errc::removed : Errc::id_taken, why.detail});
}

// --- peers that break the rules ---

void Replica::act_on(const core::Note& note) {
  using core::NoteKind;
  switch (note.kind) {
    case NoteKind::stranger_ignored:
      return disconnect_stranger(note.peer,
                                 "it is not a member, but sent a message that only members send");
    case NoteKind::second_leader:
      return contradicted(note.peer, "claims to lead in term " + to_string(note.term) + " too");
    case NoteKind::entries_lost:
      if (context_.ports.transport.is_proven(note.peer))
        context_.ports.driver.judge_again(note.peer);
      return context_.ports.transport.disconnect(
          note.peer, "it has lost entry " + to_string(note.index) + ", which it had acknowledged");
    case NoteKind::log_contradicted:
      return contradicted(note.peer, "has another log than this node at " + to_string(note.index) +
                                         ", where only one can have been committed: one of the two "
                                         "has lost what was on its disk");
    default:
      RAFT_ASSERT(false, "this note accuses nobody");
  }
}

/// Disconnects a non-member. The connection stays if another group needs it, or if the peer is a
/// removed leader that has yet to answer forwarded requests.
void Replica::disconnect_stranger(NodeId peer, const std::string& why) {
  if (!awaits_answer_of(peer) && !context_.ports.driver.is_needed_beside(group(), peer))
    context_.ports.transport.disconnect(peer, why);
}

/// Handles a message that contradicts this node's log or its known leader. If the sender is a
/// verified member, one of the two nodes has lost data. This replica then stops with an error, so
/// that the damage cannot spread. Any other sender is at most disconnected.
void Replica::contradicted(NodeId by, const std::string& how) {
  const std::string what = "node " + to_string(by) + " " + how;
  if (!context_.ports.transport.is_proven(by)) return context_.ports.transport.disconnect(by, what);
  if (!context_.is_proven_member(by)) return disconnect_stranger(by, what);
  fail({Errc::corrupt, what + "; " + describe(core_)});
}

}  // namespace raft::replica
