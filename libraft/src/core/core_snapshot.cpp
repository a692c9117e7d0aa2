// Snapshots: offering them to peers that are too far behind, and installing them (thesis 5).
#include <algorithm>

#include "core/core.hpp"
#include "core/policy/availability.hpp"
#include "util/assert.hpp"

namespace raft::core {
namespace {

/// The index that a snapshot for a peer must reach. Earlier releases founded groups on snapshots
/// that name another group's members, which a receiver would take for its own. Such a base is known
/// by the entry after it: only a founding begins a term with a membership.
Index oldest_snapshot_to_send(const Log& log, Index commit) {
  const SnapshotMeta& base = log.base();
  const Index next = base.last.index.next();
  if (commit < next || log.term_at(next) == base.last.term) return base.last.index;
  const bool is_foreign =
      log.membership_at(next).membership->members != base.membership.membership->members;
  return is_foreign ? next : base.last.index;
}

}  // namespace

// --- the leader's side ---

void Core::request_snapshot(NodeId id, Progress& peer) {
  const Index minimum = oldest_snapshot_to_send(log_, hard_.commit);
  const bool is_early = minimum > std::max(applied_index(), log_.base().last.index);
  const bool is_needed = majority_needs(id, leader_view());
  if (!peer.snapshot.may_begin(is_needed, now_) || is_early) {
    // The next answer to a heartbeat tries again.
    peer.paused = true;
    return;
  }
  note(NoteKind::peer_needs_snapshot, id, peer.next);
  peer.become_snapshot();
  peer.snapshot.begin(is_needed, log_.base().last.index);
  ready_.snapshot_to.push_back({id, minimum});
}

void Core::offer_snapshot(NodeId to, const SnapshotInfo& snapshot, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  Progress* peer = is_leader() ? leading()->find(to) : nullptr;
  if (peer == nullptr || peer->state != Progress::State::snapshot) return;
  RAFT_ASSERT(snapshot.meta.last.index <= hard_.commit);
  if (snapshot.meta.last.index < log_.base().last.index) {
    ready_.snapshot_to.push_back({to, log_.base().last.index});  // The log was compacted beyond it.
    return;
  }
  peer->offered = snapshot;
  peer->snapshot.offered(snapshot.meta.last.index);
  send_offer(to, *peer);
}

void Core::send_offer(NodeId id, Progress& peer) {
  peer.snapshot.offer_again_at(now_ + options_.timing.election_timeout);
  claim(id, SnapshotOffer{mark_for(peer, peer.shown), *peer.offered});
}

// An offer may get lost, so it is repeated. A peer that is already fetching ignores the repetition.
void Core::repeat_offers() {
  for (auto& [id, peer] : leading()->peers) {
    const bool awaits_file = peer.state == Progress::State::snapshot && !peer.offered;
    if (awaits_file) peer.snapshot.set_needed(majority_needs(id, leader_view()));
    if (peer.offered && peer.snapshot.is_offer_due(now_)) send_offer(id, peer);
  }
}

void Core::snapshot_failed(NodeId to, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  Progress* peer = is_leader() ? leading()->find(to) : nullptr;
  if (peer == nullptr) return;
  peer->snapshot.release_all_entries();
  if (peer->state != Progress::State::snapshot) return;
  note(NoteKind::snapshot_failed, to);
  ready_.doubts_snapshot = true;
  peer->snapshot.failed(now_, options_.timing.election_timeout);
  peer->become_probe();
}

void Core::on(const Message& message, const SnapshotDeclined& declined) {
  const Progress* peer = answered(message, declined.mark);
  if (peer == nullptr || !peer->offered) return;
  if (peer->offered->meta.last.index == declined.last) snapshot_failed(message.from, now_);
}

// --- the follower's side ---

void Core::on(const Message& message, const SnapshotOffer& offer) {
  if (!accept_leader(message, offer.mark)) return;
  const SnapshotMeta& meta = offer.snapshot.meta;
  if (meta.last.index <= hard_.commit) {
    if (denies(message, offer.mark, meta.last)) return;
    note(NoteKind::snapshot_below_commit, message.from, meta.last.index);
    claim(message.from, AppendAccepted{echo(offer.mark), hard_.commit});
    return;
  }
  if (log_.matches(meta.last)) {
    // The log already has these entries, so only the commit index changes.
    note(NoteKind::snapshot_matches_log, message.from, meta.last.index);
    raise_commit(meta.last.index);
    claim(message.from, AppendAccepted{echo(offer.mark), meta.last.index});
    return;
  }
  if (receiving_ && receiving_->term == hard_.term && receiving_->from == message.from &&
      receiving_->session == offer.mark.session && receiving_->snapshot.meta.last == meta.last) {
    claim(message.from, HeartbeatReply{echo(offer.mark)});
    return;
  }
  note(NoteKind::snapshot_accepted, message.from, meta.last.index);
  receiving_ = SnapshotWanted{message.from, hard_.term, offer.mark.session, offer.snapshot};
  ready_.snapshot_wanted = receiving_;
  claim(message.from, HeartbeatReply{echo(offer.mark)});
}

void Core::snapshot_received(const SnapshotWanted& wanted, bool complete, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  const SnapshotMeta& meta = wanted.snapshot.meta;
  const bool is_current = receiving_ && receiving_->term == wanted.term &&
                          receiving_->session == wanted.session &&
                          receiving_->snapshot.meta.last == meta.last;
  if (is_current) receiving_.reset();
  const bool still_led = wanted.term == hard_.term && wanted.from == leader_;
  const LeaderMark offer{wanted.session, ReadRound{}, Index{}};
  if (!complete) {
    if (still_led) claim(wanted.from, SnapshotDeclined{echo(offer), meta.last.index});
    return;
  }
  // An offered snapshot was committed, also if another node leads by now.
  if (meta.last.index > hard_.commit && !is_leader()) {
    if (log_.matches(meta.last)) {
      raise_commit(meta.last.index);
    } else {
      install(meta);
    }
  }
  if (!still_led) return;
  claim(wanted.from, AppendAccepted{echo(offer), std::min(meta.last.index, hard_.commit)});
}

// Replaces the whole log, which conflicts with the snapshot or ends before it. If the entries
// behind a conflict were kept, the next append would conflict again, for ever (hashicorp/raft
// #697).
void Core::install(const SnapshotMeta& meta) {
  note(NoteKind::snapshot_installed, {}, meta.last.index);
  if (!std::holds_alternative<Follower>(role_)) become_follower(hard_.term, NodeId{});
  log_.reset(meta);
  log_clock_.continues(meta.last.term);
  hard_.commit = meta.last.index;
  applies_.await_restore(meta.last.index, ready_);
  membership_in_force_changed();
  membership_committed(meta.membership);
}

// --- a machine that is replaced while the log stays ---

void Core::lose_machine() { applies_.lose_machine(ready_); }

void Core::replace_machine(Index upto) {
  RAFT_ASSERT(applies_.lacks_machine() && upto >= applies_.handed_out());
  applies_.await_restore(upto, ready_);
}

}  // namespace raft::core
