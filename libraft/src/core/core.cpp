#include "core/core.hpp"

#include <algorithm>
#include <type_traits>

#include "core/describe.hpp"
#include "core/invariants.hpp"
#include "core/policy/trust.hpp"
#include "util/assert.hpp"

namespace raft::core {
namespace {

/// All that was applied was committed, even if the commit index did not reach the disk.
HardState hard_state_of(const Recovered& recovered) {
  HardState hard = recovered.log.hard_state;
  hard.commit = std::max({hard.commit, recovered.log.base.last.index, recovered.applied});
  return hard;
}

/// Whether a leader was heard within an election timeout, or this node leads with check-quorum:
/// then it steps down by itself if another was elected.
bool has_leader_now(const Core& core) {
  if (core.is_leader()) return core.options().check_quorum;
  return core.now() - core.leader_contact().last_heard() < core.options().timing.election_timeout;
}

/// A follower commits no more than the message allows and proves to match (C3). Otherwise it could
/// apply an entry that the leader does not have.
void check_commit(const Message& message, Index before, Index commit) {
  Index proven = before;
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
    const Index last{append->prev.index.value + append->entries.size()};
    proven = std::min(append->mark.commit, last);
  } else if (const auto* heartbeat = std::get_if<Heartbeat>(&message.body)) {
    proven = heartbeat->mark.commit;
  } else if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) {
    proven = offer->snapshot.meta.last.index;
  }
  RAFT_ASSERT(commit <= proven,
              "C3: commit " + to_string(commit) + " is not covered by " + describe(message));
}

// Hard state and entries are written in one batch. A new commit index alone causes no batch, with
// one exception: the commit that makes this node a member. Without it, a restarted node would take
// its later removal for that of a newcomer whose entry was never committed.
bool must_write(const HardState& hard, const HardState& written, std::optional<Index> named_by,
                bool is_disk_full) {
  return hard.term != written.term || hard.vote != written.vote ||
         hard.lease_seen != written.lease_seen || hard.erased != written.erased ||
         (hard.dated != written.dated && !is_disk_full) || (named_by && written.commit < *named_by);
}

}  // namespace

Core::Core(const Options& options, Recovered recovered, Instant now)
    : options_(options),
      now_(now),
      hard_(hard_state_of(recovered)),
      log_(recovered.log),
      writes_(hard_),
      applies_(recovered.applied, options.tuning.apply_bytes_max),
      // A lease promised in an earlier life may still run.
      timer_(options.timing.election_timeout, options.seed, now + hard_.lease_seen),
      contact_(now - options.timing.election_timeout),
      own_membership_(options.id, options.instance, log_, hard_),
      log_clock_(options.timing.election_timeout, options.clock_id) {
  RAFT_ASSERT(!options.lease_reads || options.check_quorum, "lease reads need check-quorum");
  RAFT_ASSERT(applied_index() >= log_.base().last.index && applied_index() <= log_.last_index());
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
  if (!is_leader() && now_ < timer_.deadline()) return;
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
  if (leading()->transfer && now_ >= leading()->transfer->deadline) abort_transfer();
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
  const ReceiverView view{
      log_, hard_, leader_state(), leader_, has_leader_now(*this), own_membership_.was_named()};
  if (!is_believed(message, is_proven, view)) {
    // A member with an old membership says in good faith that this node was removed: to cut the
    // connection would keep the newer one from it.
    const bool is_outdated =
        std::holds_alternative<Removed>(message.body) && knows(*this, message.from);
    if (!is_outdated) accuse(NoteKind::stranger_ignored, message.from);
    return;
  }
  // Figure 2, all servers: a request of an older term is refused, and a newer term is adopted.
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
  if (hard_.commit > commit && !led) check_commit(message, commit, hard_.commit);
  leave_joint_if_due();  // The message may be the report that the leader has waited for.
}

// Only requests are answered, so that two nodes never answer each other's answers. A leader of an
// older term learns of ours and steps down. If the sender leads this term by now, the request comes
// from an earlier life of it: an answer that named the old session and round would confirm rounds
// that the new leader has not even begun, for sessions count from 1 in each life.
void Core::answer_stale_term(const Message& message) {
  note(NoteKind::stale_term_answered, message.from);
  const PeerMark no_mark{PeerSession{}, ReadRound{}, hard_.commit, own_health_.is_full()};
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
  writes_.persisted(number, hard_, log_, now_, options_.timing.election_timeout, ready_);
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
  writes_.withhold_vote(id, ready_);
  tell_if_removed(id);
  if (id == leader_) contact_.connected();
  if (Leader* leader = leading()) {
    Progress* const peer = leader->find(id);
    if (peer == nullptr) return;
    peer->contact.connected(first_answer_due(now_, options_.timing.election_timeout));
    peer->restart({next_session_++});  // This turn sends it a probe.
    recall_spares();
  }
}

void Core::peer_lost(NodeId id, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  if (id == leader_ && !is_leader() && !contact_.is_lost()) {
    contact_.set_lost(true);
    note(NoteKind::leader_lost, id);
    timer_.shorten_timeouts();
    timer_.hasten(now_);
  }
  if (Leader* leader = leading()) {
    if (Progress* const peer = leader->find(id)) {
      peer->contact.lost();
      peer->restart({next_session_++});
    }
    recall_spares();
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
    if (leader->deferred.is_recall_due()) recall_spares();
    for (auto& [id, peer] : leader->peers) send_appends_to(id, peer);
  }
  if (hard_.erased) own_membership_.return_if_caught_up(log_, hard_);
  applies_.hand_out_entries(log_, hard_, now_, ready_);
  log_clock_.update_dated_time(now_, log_, hard_);
  if (must_write(hard_, writes_.written(), own_membership_.named_by(), own_health_.is_full()) ||
      (stages && log_.has_unstaged())) {
    writes_.stage(hard_, log_, now_, ready_);
  }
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
  Index delivered = std::min(safe, applies_.handed_out());
  if (const Leader* leader = leader_state()) {
    for (const auto& [id, peer] : leader->peers) delivered = std::min(delivered, peer.match);
  }
  log_.shrink(delivered_bytes_max, delivered);
}

/// Sends a message as soon as all that it claims is on disk: now, or after a later persisted().
void Core::claim(NodeId to, MessageBody body) {
  writes_.send_after_sync({options_.id, to, hard_.term, std::move(body)}, hard_, log_, ready_);
}

void Core::note(NoteKind kind, NodeId peer, Index index) {
  ready_.notes.push_back({kind, peer, hard_.term, index});
}

void Core::accuse(NoteKind kind, NodeId peer, Index index) {
  note(kind, peer, index);
  ready_.accusations.push_back(ready_.notes.back());
}

}  // namespace raft::core
