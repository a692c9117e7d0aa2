// Elections: timeouts, pre-votes, votes and stepping down (thesis 3.4, 3.6.1, 4.2.3, 9.6).
#include <algorithm>

#include "core/core.hpp"
#include "core/quorum.hpp"
#include "util/assert.hpp"

namespace raft::core {
namespace {

bool is_only_voter(const Core& core) {
  return has_quorum(*core.membership().membership, [&](NodeId id) { return id == core.id(); });
}

/// Until a leader of a later term is elected, only the founder has the entry of term 1, so no other
/// node can win an election.
bool has_just_founded(const Core& core) {
  const HardState& hard = core.hard_state();
  return hard.term == Term{1} && hard.vote == core.id() && hard.commit == Index{} &&
         core.log().last() == EntryId{Term{1}, Index{1}};
}

/// Whether this candidate refuses the pre-vote of a rival: see goes_first_until().
bool goes_first(const Core& core, NodeId rival, EntryId rival_last) {
  const Candidate* const own = core.candidacy();
  return own != nullptr && core.now() < own->goes_first_until && core.id() < rival &&
         rival_last == core.log().last();
}

}  // namespace

void Core::become_follower(Term term, NodeId leader) {
  RAFT_ASSERT(term >= hard_.term);
  if (is_leader()) {
    // Pending reads fail when the leadership ends; their callers ask the next leader.
    for (const std::uint64_t ticket : leading()->reads.abandon()) {
      note(NoteKind::reads_failed);
      ready_.reads.push_back({ticket, std::nullopt});
    }
    note(NoteKind::became_follower, leader);
  }
  if (term > hard_.term) {
    hard_.term = term;
    hard_.vote = NodeId{};
  }
  leader_ = leader;
  role_ = Follower{};
  reset_election_timer();
}

void Core::reset_election_timer() {
  // A removed leader leads until its removal is committed.
  const bool is_led = leader_ && leader_ != options_.id;
  if (is_only_voter(*this) && !is_led) {
    timer_.expire_at(now_);  // It needs no other vote.
  } else if (has_just_founded(*this)) {
    timer_.reset_soon(now_);
  } else {
    timer_.reset(now_);
  }
}

// Figure 2, followers and candidates: start an election. The early returns only postpone that.
void Core::election_timeout() {
  reset_election_timer();
  if (!own_membership_.may_campaign(log_, hard_)) {
    forget_leader();
    return ask_whether_removed();
  }
  const CampaignDeferral::Node node{.without_leader = now_ - contact_.last_heard(),
                                    .election_timeout = options_.timing.election_timeout,
                                    .campaign_delay = options_.campaign_delay,
                                    .is_restoring = applies_.is_restoring(),
                                    .lacks_machine = applies_.lacks_machine(),
                                    .is_only_voter = is_only_voter(*this),
                                    .has_just_founded = has_just_founded(*this)};
  if (deferral_.defers(node)) return forget_leader();
  // This candidate's vote is still being written. A vote for another term would queue behind it,
  // and on a disk slower than this timer no vote would ever be durable in time.
  if (std::holds_alternative<Candidate>(role_) && writes_.durable().term < hard_.term) return;
  note(NoteKind::election_timeout);
  if (now_ < timer_.promised_until()) return timer_.expire_at(timer_.promised_until());
  if (options_.pre_vote || contact_.is_lost()) {
    campaign_for_pre_votes();
  } else {
    campaign(false);
  }
}

/// After an election timeout of silence requests are no longer forwarded to that leader.
void Core::forget_leader() {
  leader_ = NodeId{};
  contact_.set_lost(false);
}

void Core::campaign_for_pre_votes() {
  note(NoteKind::pre_campaign);
  PreCandidate next{{{options_.id, true}}, now_};
  if (const auto* asking = std::get_if<PreCandidate>(&role_)) next.since = asking->since;
  if (const Candidate* open = candidacy()) next.undecided = *open;
  if (is_copied()) next.copies.insert(options_.id);
  copy_.voter_answered(options_.id, is_copied(), now_);
  role_ = std::move(next);
  // A leader whose connection broke may reconnect, but the next pre-votes do not wait for it.
  if (contact_.is_lost()) {
    timer_.hasten(now_);
  } else {
    forget_leader();
  }
  ask_for_votes(PreVoteRequest{hard_.term.next(), log_.last(), {}});
  count_pre_votes();
}

// Figure 2, candidates: increment the term, vote for self, reset the timer, send RequestVote.
void Core::campaign(bool forced) {
  hard_.term = hard_.term.next();
  hard_.vote = options_.id;
  const auto* asked = std::get_if<PreCandidate>(&role_);
  const Duration round_trip = asked != nullptr ? now_ - asked->since : Duration{0};
  role_ = Candidate{{}, goes_first_until(now_, round_trip, options_.timing.election_timeout)};
  if (is_copied()) campaigning()->copies.insert(options_.id);
  copy_.voter_answered(options_.id, is_copied(), now_);
  leader_ = NodeId{};
  reset_election_timer();
  // Nodes that lost their leader together may split the votes: the first retries come sooner than a
  // full timeout. Each waits longer than the last, for disks may be slow.
  timer_.lengthen_timeouts();
  note(NoteKind::campaign);
  ask_for_votes(VoteRequest{log_.last(), forced, {}});
}

template <class Request>
void Core::ask_for_votes(Request request) {
  for (const Member& member : membership().membership->members) {
    if (member.id == options_.id || !membership().membership->is_voter(member.id)) continue;
    request.voter = member.instance;
    claim(member.id, request);
  }
}

void Core::count_pre_votes() {
  const auto* candidate = std::get_if<PreCandidate>(&role_);
  if (candidate == nullptr) return;
  switch (tally(*membership().membership, candidate->votes, candidate->copies)) {
    case Verdict::won:
      campaign(false);
      return;
    case Verdict::lost:
      role_ = Follower{};  // Its election timer keeps running.
      return;
    case Verdict::pending:
      return;
  }
}

const Candidate* Core::candidacy() const {
  const auto* asking = std::get_if<PreCandidate>(&role_);
  return asking != nullptr && asking->undecided ? &*asking->undecided
                                                : std::get_if<Candidate>(&role_);
}

// Figure 2, candidates: with the votes of a majority, become leader.
// A candidate's own vote counts once it is on disk, like every other vote.
void Core::count_votes() {
  Candidate* const candidate = campaigning();
  if (candidate == nullptr) return;
  if (writes_.durable().term == hard_.term && writes_.durable().vote == options_.id) {
    candidate->votes[options_.id] = true;
  }
  switch (tally(*membership().membership, candidate->votes, candidate->copies)) {
    case Verdict::won:
      become_leader();
      return;
    case Verdict::lost:
      become_follower(hard_.term, NodeId{});
      return;
    case Verdict::pending:
      return;
  }
}

void Core::become_leader() {
  RAFT_ASSERT(writes_.durable().term == hard_.term && writes_.durable().vote == options_.id);
  note(NoteKind::became_leader, {}, log_.last_index());
  leader_ = options_.id;
  contact_.set_lost(false);
  copy_.elected();
  timer_.restore_timeouts();
  Leader leader(options_.tuning);
  leader.clock = log_clock_.start_term(hard_.term, campaigning()->estimates, log_, now_);
  leader.term_start = log_.last_index().next();
  role_ = std::move(leader);
  const Instant answer_due = first_answer_due(now_, options_.timing.election_timeout);
  for (const Member& member : membership().membership->members) {
    if (member.id != options_.id) add_peer(member.id).contact.await_first_answer(answer_due);
  }
  append_as_leader(Noop{});  // take_ready() sends it to all, as the first AppendEntries.
}

/// Whether it refuses votes because a leader was heard within an election timeout (thesis 4.2.3).
bool Core::is_sticky() const {
  if (!options_.check_quorum) return false;
  if (is_leader()) return true;
  if (contact_.is_lost()) return false;
  return leader_ && now_ - contact_.last_heard() < options_.timing.election_timeout;
}

/// Why this node would not vote for a candidate whose log ends at `candidate_last`.
///
/// The candidate asks for the vote of one data directory, `voter`, and only that directory may give
/// it. So two majorities always share a directory, which votes once in a term and keeps its
/// promises:
///  - A node whose disk was wiped has lost its promises. Its new directory has another instance
///    than the membership names, so it cannot vote until the node was removed and added again.
///  - After that both directories may be running under one id. A candidate whose membership names
///    the old one lacks the committed removal and loses to any log that has it. If each directory
///    answered for the other, one id could vote twice in a term.
///  - A new voter may vote before it has the entry that names it, because the candidate has that
///    entry. Its own membership may be out of date (thesis 4.2.2), and where old voters are down
///    its vote may be needed.
/// An older copy of the same directory may vote, but its vote counts for less: see
/// policy/copies.hpp.
std::optional<NoteKind> Core::reason_to_refuse(EntryId candidate_last, bool forced,
                                               InstanceId voter) const {
  if (voter != options_.instance) return NoteKind::vote_refused_no_member;
  if (candidate_last < log_.last()) return NoteKind::vote_refused_stale_log;
  if (candidate_last < hard_.erased.last) return NoteKind::vote_refused_stale_log;
  if (forced) return std::nullopt;
  if (now_ < timer_.promised_until()) return NoteKind::vote_refused_lease;
  if (is_sticky()) return NoteKind::vote_refused_sticky;
  return std::nullopt;
}

void Core::on(const Message& message, const PreVoteRequest& request) {
  tell_if_removed(message.from);
  std::optional<NoteKind> refusal = reason_to_refuse(request.last, false, request.voter);
  if (request.campaign <= hard_.term || goes_first(*this, message.from, request.last)) {
    refusal = NoteKind::vote_refused_already_voted;
  }
  if (refusal) note(*refusal, message.from);
  // The candidate's log is older than this one, so it may vote for this node.
  const bool waits = !leader_at_hand() && !std::holds_alternative<Candidate>(role_);
  if (refusal == NoteKind::vote_refused_stale_log && waits) {
    deferral_.refused_stale_log();
    timer_.hasten(now_);
  }
  claim(message.from, PreVoteReply{request.campaign, !refusal, is_copied()});
}

void Core::on(const Message& message, const PreVoteReply& reply) {
  copy_.voter_answered(message.from, reply.is_copied, now_);
  auto* candidate = std::get_if<PreCandidate>(&role_);
  if (candidate == nullptr || reply.campaign != hard_.term.next()) return;
  if (reply.is_copied) candidate->copies.insert(message.from);
  candidate->votes.emplace(message.from, reply.granted);
  count_pre_votes();
}

// RequestVote, by the steps of Figure 2. Core::receive() has done step 1, the check of the term.
void Core::on(const Message& message, const VoteRequest& request) {
  tell_if_removed(message.from);
  // A candidate asks once in a term, so a second request under its id may come from another data
  // directory. If it is a duplicate instead, a refusal could overtake the vote.
  if (hard_.vote == message.from) return note(NoteKind::vote_refused_already_voted, message.from);
  // Step 2: grant the vote if none was given in this term, and the candidate's log is up to date.
  const std::optional<NoteKind> refusal =
      hard_.vote ? NoteKind::vote_refused_already_voted
                 : reason_to_refuse(request.last, request.forced, request.voter);
  if (refusal) {
    if (refusal == NoteKind::vote_refused_stale_log) deferral_.refused_stale_log();
    note(*refusal, message.from);
    return claim(message.from, VoteReply{false, {}, is_copied()});
  }
  note(NoteKind::vote_granted, message.from);
  hard_.vote = message.from;
  role_ = Follower{};
  timer_.restore_timeouts();  // Time for the candidate to win.
  reset_election_timer();
  const TimeEstimate time = log_clock_.estimate_for(request.last, log_, now_);
  claim(message.from, VoteReply{true, time, is_copied()});
}

void Core::on(const Message& message, const VoteReply& reply) {
  copy_.voter_answered(message.from, reply.is_copied, now_);
  Candidate* const candidate = campaigning();
  if (candidate == nullptr) return;
  if (reply.is_copied) candidate->copies.insert(message.from);
  const bool is_new = candidate->votes.emplace(message.from, reply.granted).second;
  if (is_new && reply.granted && membership().membership->is_voter(message.from)) {
    candidate->estimates.add(reply.estimate, now_);
  }
  count_votes();
}

// A leader that no majority answers steps down, so that clients do not wait for it (thesis 6.2) and
// its followers may elect another.
void Core::check_quorum() {
  if (!options_.check_quorum) return;
  const Leader& leader = *leading();
  const auto is_heard = [&](NodeId id) {
    if (id == options_.id) return true;
    const Progress* const peer = leader.find(id);
    return peer != nullptr && peer->contact.is_in_contact(now_, options_.timing.election_timeout);
  };
  // A leader that is being removed is a voter of no half, so it does not count itself.
  if (is_quorum(*membership().membership, is_heard, leader)) return;
  note(NoteKind::stepped_down_without_quorum);
  become_follower(hard_.term, NodeId{});
}

}  // namespace raft::core
