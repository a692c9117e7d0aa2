#include "core/core.hpp"

#include <algorithm>
#include <type_traits>

#include "core/describe.hpp"
#include "core/invariants.hpp"
#include "util/assert.hpp"

namespace raft::core {
namespace {

/// Whether an answer to the leader says all that an earlier one of its kind does.
bool outdates(const Message& newer, const Message& older) {
  if (newer.to != older.to || newer.term != older.term) return false;
  const auto follows = [](const PeerMark& mark, const PeerMark& earlier) {
    return mark.session == earlier.session && mark.round >= earlier.round;
  };
  if (const auto* reply = std::get_if<HeartbeatReply>(&newer.body)) {
    return follows(reply->mark, std::get<HeartbeatReply>(older.body).mark);
  }
  const auto* accepted = std::get_if<AppendAccepted>(&newer.body);
  if (accepted == nullptr) return false;
  const auto& earlier = std::get<AppendAccepted>(older.body);
  return accepted->match == earlier.match && follows(accepted->mark, earlier.mark);
}

}  // namespace

Core::Core(const Options& options, Recovered recovered, Instant now)
    : options_(options),
      random_(options.seed),
      now_(now),
      hard_(recovered.log.hard_state),
      log_(recovered.log),
      timeout_min_(options.timing.election_timeout),
      applies_(recovered.applied, options.tuning.apply_bytes_max) {
  RAFT_ASSERT(!options.lease_reads || options.check_quorum, "lease reads need check-quorum");
  RAFT_ASSERT(applied_index() >= log_.base().last.index && applied_index() <= log_.last_index());
  // All that was applied was committed, even if the commit index did not reach the disk.
  hard_.commit = std::max({hard_.commit, log_.base().last.index, applied_index()});
  written_hard_ = durable_hard_ = hard_;
  last_leader_contact_ = now - options_.timing.election_timeout;
  // A lease promised in an earlier life may still run.
  promised_until_ = now + hard_.lease_seen;
  if (!hard_.erased && log_.last_index() == Index{}) first_contact_.emplace();
  // A restarted node knows from its log whether it was removed.
  const LoggedMembership& committed = log_.membership_at(hard_.commit);
  if (!hard_.erased && log_.names(options_.id, options_.instance, hard_.commit))
    named_by_ = committed.index;
  if (named_by_ && !committed.membership->names(options_.id, options_.instance)) {
    removed_by_ = committed.index;
  }
  reset_election_timer();
  dirty_ = true;
}

RoleNow Core::role() const {
  switch (role_.index()) {
    case 0:
      return RoleNow::follower;
    case 1:
      return RoleNow::pre_candidate;
    case 2:
      return RoleNow::candidate;
    default:
      return RoleNow::leader;
  }
}

void Core::tick(Instant now) {
  RAFT_ASSERT(now >= now_);
  now_ = now;
  // A follower has nothing to do until its timer ends; a process may run thousands.
  if (!is_leader() && now_ < election_deadline_) return;
  dirty_ = true;
  if (!is_leader()) return election_timeout();
  check_quorum();
  if (is_leader() && leading()->has_heard_of_copy) {
    // The earlier answers of a copy count from the moment that it is confirmed.
    confirm_read_round();
    advance_commit();
  }
  if (!is_leader()) return;
  hand_over_if_troubled();
  check_transfer();
  recall_spares();
  heartbeat_if_due();
  repeat_offers();
  promote_learners();
  release_departing();
}

void Core::receive(const Message& message, Instant now, bool is_proven) {
  RAFT_ASSERT(message.to == options_.id);
  RAFT_ASSERT(message.from != options_.id);
  now_ = std::max(now_, now);
  dirty_ = true;
  if (!is_believed(message, is_proven)) {
    // A member with an old membership says in good faith that this node was removed: to cut the
    // connection would keep the newer one from it.
    const bool is_outdated = std::holds_alternative<Removed>(message.body) && knows(message.from);
    if (!is_outdated) accuse(NoteKind::stranger_ignored, message.from);
    return;
  }
  // A voter grants a pre-vote without entering the candidate's term, and members that removed this
  // node need not have followed its term.
  const bool is_of_any_term = std::holds_alternative<PreVoteReply>(message.body) ||
                              std::holds_alternative<Removed>(message.body);
  if (message.term < hard_.term && !is_of_any_term) {
    answer_stale_term(message);
    return;
  }
  if (message.term > hard_.term) {
    // A pre-vote changes nothing (thesis 9.6), and a vote that stickiness refuses must not raise
    // the term either, or one cut-off node could unseat a working leader (thesis 4.2.3).
    if (std::holds_alternative<PreVoteRequest>(message.body)) {
      deliver(message);
      return;
    }
    const auto* vote = std::get_if<VoteRequest>(&message.body);
    if (vote != nullptr && !vote->forced && is_sticky()) {
      note(NoteKind::vote_refused_sticky, message.from);
      tell_if_removed(message.from);
      claim(message.from, VoteReply{false});
      return;
    }
    note(NoteKind::term_adopted, message.from);
    become_follower(message.term, NodeId{});
  }
  deliver(message);
}

void Core::deliver(const Message& message) {
  const Index commit = hard_.commit;
  const bool led = is_leader();
  std::visit([&](const auto& body) { on(message, body); }, message.body);
  if (hard_.commit > commit && !led) check_commit(message, commit);
  leave_joint_if_due();  // The message may be the report that the leader has waited for.
}

/// A follower commits no more than the message allows and proves to match (C3). Otherwise it could
/// apply an entry that the leader does not have.
void Core::check_commit(const Message& message, Index before) const {
  Index proven = before;
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
    const Index last{append->prev.index.value + append->entries.size()};
    proven = std::min(append->mark.commit, last);
  } else if (const auto* heartbeat = std::get_if<Heartbeat>(&message.body)) {
    proven = heartbeat->mark.commit;
  } else if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) {
    proven = offer->snapshot.meta.last.index;
  }
  RAFT_ASSERT(hard_.commit <= proven,
              "C3: commit " + to_string(hard_.commit) + " is not covered by " + describe(message));
}

// Only requests are answered, so that two nodes never answer each other's answers. A leader of an
// older term learns of ours and steps down. If the sender leads this term by now, the request comes
// from an earlier life of it: an answer that named the old session and round would confirm rounds
// that the new leader has not even begun, for sessions count from 1 in each life.
void Core::answer_stale_term(const Message& message) {
  note(NoteKind::stale_term_answered, message.from);
  const PeerMark no_mark{PeerSession{}, ReadRound{}, hard_.commit, full_since_.has_value()};
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
    claim(message.from, AppendRejected{no_mark, append->prev.index, log_.last()});
  } else if (std::holds_alternative<Heartbeat>(message.body)) {
    claim(message.from, HeartbeatReply{no_mark});
  } else if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) {
    claim(message.from, SnapshotDeclined{no_mark, offer->snapshot.meta.last.index});
  } else if (std::holds_alternative<VoteRequest>(message.body)) {
    claim(message.from, VoteReply{false});
    tell_if_removed(message.from);
  } else if (const auto* pre_vote = std::get_if<PreVoteRequest>(&message.body)) {
    on(message, *pre_vote);
  }
}

Result<EntryId> Core::propose(Command command, Instant now) {
  now_ = std::max(now_, now);
  Leader* leader = leading();
  if (leader == nullptr) return Errc::not_leader;
  if (command.bytes.size() > options_.limits.command_bytes_max) return Errc::too_large;
  if (leader->transfer) return Errc::transferring;
  if (leader->uncommitted_bytes >= options_.limits.uncommitted_bytes_max) {
    note(NoteKind::proposal_refused_busy);
    return Errc::busy;
  }
  append_as_leader(std::move(command));
  return log_.last();
}

void Core::record_time(Instant now) {
  now_ = std::max(now_, now);
  if (is_leader() && !leading()->transfer) append_as_leader(Noop{});
}

void Core::begin_comparison(Instant now, NodeId trusted) {
  now_ = std::max(now_, now);
  if (is_leader() && !leading()->transfer) append_as_leader(Compare{trusted});
}

void Core::persisted(std::uint64_t number, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  RAFT_ASSERT(!staged_.empty() && number >= staged_.front().number, "confirmed out of order");
  RAFT_ASSERT(number <= staged_.back().number, "confirmed before it was handed out");
  while (!staged_.empty() && staged_.front().number <= number) {
    const Staged& batch = staged_.front();
    syncs_.ended(std::min(batch.taken, now_), now_, options_.timing.election_timeout);
    durable_hard_ = batch.hard_state;
    if (batch.base) ready_.restore = batch.base;
    log_.confirm(batch.number, batch.last);
    staged_.pop_front();
  }
  send_confirmed();
  count_votes();
  advance_commit();
}

void Core::applied(Index upto, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  RAFT_ASSERT(upto <= hard_.commit);
  applies_.applied(upto, now_, options_.timing.election_timeout);
}

void Core::compacted(const SnapshotMeta& base) {
  dirty_ = true;
  RAFT_ASSERT(base.last.index <= applied_index());
  log_.compact(base);
}

void Core::fetched(const LogFetch& fetch, std::vector<EntryPtr> entries, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  if (!fetch.peer) return applies_.fetched(fetch, std::move(entries), now_, ready_);
  // The entries are of no use after a new term, a new session or a rejection.
  Leader* leader = leading();
  if (leader == nullptr || fetch.term != hard_.term) return;
  const auto found = leader->peers.find(fetch.peer);
  if (found == leader->peers.end() || found->second.session != fetch.session) return;
  Progress& peer = found->second;
  if (!peer.fetching) return;
  peer.fetching = false;
  if (peer.next != fetch.first || peer.next <= log_.base().last.index) return;
  if (entries.empty()) {
    // The entries were erased meanwhile, or cannot be read. The answer to the next heartbeat leads
    // to another try, or to a snapshot if the base has passed them.
    peer.paused = true;
    return;
  }
  send_append(fetch.peer, peer, std::move(entries));
}

// A connection to the leader's node does not prove that it still leads: it may have been restarted.
// A leader proves it by the probe that it sends at once.
void Core::peer_connected(NodeId id, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  withhold_vote(id);
  tell_if_removed(id);
  if (id == leader_) leader_heard_.clock = {};  // It may be that of another boot.
  if (Leader* leader = leading()) {
    const auto peer = leader->peers.find(id);
    if (peer == leader->peers.end()) return;
    peer->second.is_lost = false;
    peer->second.first_answer_due = first_answer_due();
    peer->second.restart(fresh_session());  // This turn sends it a probe.
    recall_spares();
  }
}

void Core::peer_lost(NodeId id, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  if (id == leader_ && !is_leader() && !leader_lost_) {
    leader_lost_ = true;
    note(NoteKind::leader_lost, id);
    timeout_min_ = options_.timing.election_timeout / 4;
    campaign_soon();
  }
  if (Leader* leader = leading()) {
    const auto peer = leader->peers.find(id);
    if (peer != leader->peers.end()) {
      peer->second.is_lost = true;
      peer->second.restart(fresh_session());
    }
    recall_spares();
  }
}

void Core::stood_still(Duration duration) {
  election_deadline_ += duration;
  last_leader_contact_ += duration;
  if (leader_heard_.clock != Duration{0}) leader_heard_.clock += duration;
  for (Staged& batch : staged_) batch.taken += duration;
  applies_.stood_still(duration);
  if (Leader* leader = leading()) {
    for (auto& [id, peer] : leader->peers) {
      peer.last_heard += duration;
      peer.bytes_arrived += duration;
      if (peer.heard_clock != Duration{0}) peer.heard_clock += duration;
      peer.heartbeat_sent.reset();
    }
  }
}

bool Core::has_ready() const { return dirty_; }

Ready Core::take_ready(Instant now) {
  now_ = std::max(now_, now);
  bool stages = true;
  if (Leader* leader = leading()) {
    // A leader must send its successor the whole log. It cannot wait for a commit first, because
    // that may need a snapshot that it cannot send.
    const Index committed = leader->transfer ? log_.last_index() : hard_.commit;
    stages = leader->group_commit.release(log_.last_index(), log_.stable(), committed, now_);
    send_timeout_now_if_ready();
    begin_read_round();
    send_appends();
  }
  if (hard_.erased) return_if_caught_up();
  applies_.hand_out_entries(log_, hard_, now_, ready_);
  stage_batch(stages);
  shrink_log();
  const SoftState soft{role(), leader_at_hand(), removed()};
  if (soft != last_soft_state_) ready_.soft_state = last_soft_state_ = soft;
  dirty_ = false;
  return std::exchange(ready_, {});
}

void Core::shrink_log() {
  const Index safe = std::min(log_.stable(), hard_.commit);
  log_.shrink(options_.limits.log_cache_bytes, safe);
  // Of entries that neither the machine nor a peer waits for, only the newest stay, in case this
  // node becomes leader. New entries then get memory that is still in the processor's cache.
  constexpr std::size_t delivered_bytes_max = std::size_t{512} << 10;
  Index delivered = std::min(safe, handed_out());
  if (const Leader* leader = leader_state()) {
    for (const auto& [id, peer] : leader->peers) delivered = std::min(delivered, peer.match);
  }
  log_.shrink(delivered_bytes_max, delivered);
}

/// Sends a message as soon as all that it claims is on disk: now, or after a later persisted().
void Core::claim(NodeId to, MessageBody body) {
  Message message{options_.id, to, hard_.term, std::move(body)};
  if (is_confirmed(message)) return ready_.send.push_back(std::move(message));
  // While the disk hangs, each read round of the leader would add an answer.
  const auto is_of_kind = [&](const Message& other) {
    return other.body.index() == message.body.index();
  };
  const auto last = std::find_if(claims_.rbegin(), claims_.rend(), is_of_kind);
  if (last != claims_.rend() && outdates(message, *last)) {
    *last = std::move(message);
  } else {
    claims_.push_back(std::move(message));
  }
}

bool Core::is_confirmed(const Message& message) const {
  // A pre-vote request promises nothing. If it waited, requests would pile up behind a slow disk.
  if (std::holds_alternative<PreVoteRequest>(message.body)) return true;
  if (durable_hard_.term != message.term) return false;
  if (const auto* vote = std::get_if<VoteReply>(&message.body); vote != nullptr && vote->granted) {
    return durable_hard_.vote == message.to;
  }
  if (std::holds_alternative<VoteRequest>(message.body)) {
    return durable_hard_.vote == options_.id;
  }
  // A leader that has a rejection does not show again where its log ends.
  if (durable_hard_.erased != hard_.erased) return false;
  // An answer to a read round may promise a lease: that promise must be on disk.
  if (durable_hard_.lease_seen < hard_.lease_seen) return false;
  if (const auto* accepted = std::get_if<AppendAccepted>(&message.body)) {
    return accepted->match <= log_.stable();
  }
  return true;
}

void Core::send_confirmed() {
  for (Message& message : std::exchange(claims_, {})) {
    // Claims of an older term are dropped: the newer term may have replaced what they are about.
    if (message.term != hard_.term) continue;
    (is_confirmed(message) ? ready_.send : claims_).push_back(std::move(message));
  }
}

// Hard state and entries are written in one batch. A new commit index alone causes no batch, with
// one exception: the commit that makes this node a member. Without it, a restarted node would take
// its later removal for that of a newcomer whose entry was never committed.
void Core::stage_batch(bool with_entries) {
  update_dated_time();
  const bool must_write = hard_.term != written_hard_.term || hard_.vote != written_hard_.vote ||
                          hard_.lease_seen != written_hard_.lease_seen ||
                          hard_.erased != written_hard_.erased ||
                          (hard_.dated != written_hard_.dated && !full_since_) ||
                          (named_by_ && written_hard_.commit < *named_by_);
  if (!must_write && !(with_entries && log_.has_unstaged())) return;
  PersistWork work;
  log_.stage(work);
  if (hard_ != written_hard_) work.hard_state = hard_;
  check_batch(work);
  written_hard_ = hard_;
  staged_.push_back({work.number, hard_, work.base, log_.last_index(), now_});
  ready_.persist = std::move(work);
}

/// After each batch the disk holds a state that this node was in (D4), for a power cut may come
/// after any of them.
void Core::check_batch(const PersistWork& work) const {
  RAFT_ASSERT(log_.last().term <= hard_.term, "D4: an entry is newer than the term on disk");
  RAFT_ASSERT(hard_.commit <= log_.last_index(), "D4: commit on disk is above the last entry");
  RAFT_ASSERT(hard_.term >= written_hard_.term, "D4: the term on disk falls");
  RAFT_ASSERT(hard_.commit >= written_hard_.commit, "D4: commit on disk falls");
  RAFT_ASSERT(
      hard_.term > written_hard_.term || !written_hard_.vote || hard_.vote == written_hard_.vote,
      "D4: the vote on disk changes within a term");
  RAFT_ASSERT(!work.base || hard_.commit >= work.base->last.index,
              "D4: commit on disk is below the base");
}

void Core::note(NoteKind kind, NodeId peer, Index index) {
  ready_.notes.push_back({kind, peer, hard_.term, index});
}

void Core::accuse(NoteKind kind, NodeId peer, Index index) {
  note(kind, peer, index);
  ready_.accusations.push_back(ready_.notes.back());
}

}  // namespace raft::core
