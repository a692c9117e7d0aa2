// Snapshots: offering them to peers that are too far behind, and installing them (thesis 5).
#include <algorithm>

#include "core/core.hpp"
#include "core/quorum.hpp"
#include "util/assert.hpp"

namespace raft::core {
namespace {

/// The pause after failed snapshots doubles up to 32 election timeouts, or snapshot_pause_max.
constexpr std::uint32_t doublings_max = 5;

/// For so many election timeouts a silent peer may be on its way back, 10 s by default. No longer
/// are entries kept for it.
constexpr int absence_max = 20;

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
  const bool is_needed = majority_needs(id);
  const bool is_newly_needed = is_needed && !peer.is_needed;
  if (is_newly_needed) peer.no_snapshot_before.reset();
  if (is_early || (peer.no_snapshot_before && now_ < *peer.no_snapshot_before)) {
    // The next answer to a heartbeat tries again.
    peer.paused = true;
    return;
  }
  note(NoteKind::peer_needs_snapshot, id, peer.next);
  peer.is_needed = is_needed;
  peer.become_snapshot();
  peer.kept_behind = log_.base().last.index;
  ready_.snapshot_to.push_back({id, minimum});
}

/// Whether this peer, which needs a snapshot, is a voter that writes are waiting for: the voters
/// that can write are no majority, but would be one with those that only lack a snapshot.
bool Core::majority_needs(NodeId lagging) const {
  const Membership& members = *membership().membership;
  const std::map<NodeId, Progress>& peers = leader_state()->peers;
  const auto answers = [&](NodeId id) {
    return peers.contains(id) && !peers.at(id).is_silent(now_, options_.timing.election_timeout);
  };
  const auto stops_writes = [&](Space space) {
    const auto can_write = [&](NodeId id) {
      const bool follows = answers(id) && peers.at(id).state == Progress::State::replicate;
      return (id == options_.id || follows) && !why_cannot_write(id, space);
    };
    return !has_quorum(members, can_write) && has_quorum(members, [&](NodeId id) {
      return can_write(id) || (answers(id) && peers.at(id).next <= log_.base().last.index);
    });
  };
  return members.is_voter(lagging) && answers(lagging) &&
         (stops_writes(Space::needed) || stops_writes(Space::not_needed));
}

/// Null unless this node leads and the peer is one that needs a snapshot.
Progress* Core::find_needing_snapshot(NodeId id) {
  Leader* leader = leading();
  if (leader == nullptr) return nullptr;
  const auto peer = leader->peers.find(id);
  const bool needs_one =
      peer != leader->peers.end() && peer->second.state == Progress::State::snapshot;
  return needs_one ? &peer->second : nullptr;
}

void Core::offer_snapshot(NodeId to, const SnapshotInfo& snapshot, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  Progress* peer = find_needing_snapshot(to);
  if (peer == nullptr) return;
  RAFT_ASSERT(snapshot.meta.last.index <= hard_.commit);
  if (snapshot.meta.last.index < log_.base().last.index) {
    ready_.snapshot_to.push_back({to, log_.base().last.index});  // The log was compacted beyond it.
    return;
  }
  peer->offered = snapshot;
  peer->was_offered = true;
  peer->kept_behind = snapshot.meta.last.index;
  send_offer(to, *peer);
}

void Core::send_offer(NodeId id, Progress& peer) {
  peer.offer_again = now_ + options_.timing.election_timeout;
  claim(id, SnapshotOffer{mark_for(peer, peer.shown), *peer.offered});
}

// An offer may get lost, so it is repeated. A peer that is already fetching ignores the repetition.
void Core::repeat_offers() {
  for (auto& [id, peer] : leading()->peers) {
    const bool awaits_file = peer.state == Progress::State::snapshot && !peer.offered;
    if (awaits_file) peer.is_needed = majority_needs(id);
    if (peer.offered && now_ >= peer.offer_again) send_offer(id, peer);
  }
}

void Core::snapshot_failed(NodeId to, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  release_entries(to);
  Progress* peer = find_needing_snapshot(to);
  if (peer == nullptr) return;
  note(NoteKind::snapshot_failed, to);
  ready_.doubts_snapshot = true;
  // A peer without disk space or with a slow link would fail again: each pause is longer.
  const std::uint32_t doublings = std::min(peer->snapshot_failures++, doublings_max);
  peer->no_snapshot_before =
      now_ + std::min(options_.timing.election_timeout * (1u << doublings), snapshot_pause_max);
  peer->become_probe();
}

void Core::on(const Message& message, const SnapshotDeclined& declined) {
  const Progress* peer = answered(message, declined.mark);
  if (peer == nullptr || !peer->offered) return;
  if (peer->offered->meta.last.index == declined.last) snapshot_failed(message.from, now_);
}

Index Core::compaction_limit() const {
  Index limit = applied_index();
  for (const NodeId holder : compaction_holders()) {
    limit = std::min(limit, *leader_state()->peers.at(holder).kept_behind);
  }
  return limit;
}

std::vector<NodeId> Core::compaction_holders() const {
  std::vector<NodeId> holders;
  if (const Leader* leader = leader_state()) {
    for (const auto& [id, peer] : leader->peers) {
      const bool is_lost = now_ - peer.last_heard > absence_max * options_.timing.election_timeout;
      if (peer.kept_behind && !is_lost) holders.push_back(id);
    }
  }
  return holders;
}

void Core::release_entries(NodeId holder) {
  Leader* leader = leading();
  if (leader == nullptr) return;
  const auto peer = leader->peers.find(holder);
  if (peer != leader->peers.end()) peer->second.kept_behind.reset();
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
  RAFT_ASSERT(lacks_machine() && upto >= handed_out());
  applies_.await_restore(upto, ready_);
}

}  // namespace raft::core
