// Elections: timeouts, pre-votes, votes and stepping down (thesis 3.4, 3.6.1, 4.2.3, 9.6).
#include <algorithm>

#include "core/core.hpp"
#include "core/quorum.hpp"
#include "util/assert.hpp"

namespace raft::core {
namespace {

/// After its leader's connection broke a follower asks for pre-votes this often, which leaves a
/// live leader time to reconnect first.
constexpr Duration soon_min = std::chrono::milliseconds(20);
constexpr Duration soon_max = std::chrono::milliseconds(60);

/// In election timeouts. Pre-votes that took longer have probably waited for a partition to end.
constexpr int round_trip_max = 8;

std::uint64_t count(Duration duration) { return static_cast<std::uint64_t>(duration.count()); }

}  // namespace

void Core::become_follower(Term term, NodeId leader) {
  RAFT_ASSERT(term >= hard_.term);
  if (is_leader()) {
    fail_reads();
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

Duration Core::draw(Duration low, Duration high) {
  return Duration(static_cast<std::int64_t>(random_.between(count(low), count(high))));
}

void Core::reset_election_timer() {
  // A removed leader leads until its removal is committed.
  const bool is_led = leader_ && leader_ != options_.id;
  if (is_only_voter() && !is_led) {
    election_deadline_ = now_;  // It needs no other vote.
    return;
  }
  if (has_just_founded()) {
    election_deadline_ = now_ + draw(soon_min, soon_max);
    return;
  }
  election_deadline_ = now_ + draw(timeout_min_, 2 * timeout_min_);
}

/// Until a leader of a later term is elected, only the founder has the entry of term 1, so no other
/// node can win an election.
bool Core::has_just_founded() const {
  return hard_.term == Term{1} && hard_.vote == options_.id && hard_.commit == Index{} &&
         log_.last() == EntryId{Term{1}, Index{1}};
}

bool Core::is_only_voter() const {
  return has_quorum(*membership().membership, [&](NodeId id) { return id == options_.id; });
}

void Core::campaign_soon() {
  const Instant soon = now_ + draw(soon_min, soon_max);
  election_deadline_ = std::min(election_deadline_, std::max(soon, promised_until_));
}

/// The membership must name this very data directory: an older one may have used the same id.
///
/// A voter that is being removed or demoted keeps campaigning until that change is committed
/// (thesis 4.2.2). The remaining voters may lack its entry. They need votes from the old half of
/// the joint membership, and voters that have the entry refuse them: then only one of these can
/// win.
bool Core::may_campaign() const {
  const auto votes = [&](const LoggedMembership& logged) {
    const Membership& membership = *logged.membership;
    return membership.is_voter(options_.id) && membership.names(options_.id, options_.instance);
  };
  if (removed() || log_.last() < hard_.erased.last) return false;
  const LoggedMembership& own = membership();
  if (votes(own)) return true;
  return own.index > hard_.commit && votes(log_.membership_at(own.index.prev()));
}

void Core::election_timeout() {
  reset_election_timer();
  if (!may_campaign()) {
    forget_leader();
    return ask_whether_removed();
  }
  // A machine that is being restored answers no request, perhaps for minutes. So another node has
  // to lead, unless this log is needed for that, or no other node does: only under a leader can a
  // learner confirm its state, and lend it.
  const bool is_last_resort =
      lacks_machine() &&
      (is_only_voter() || now_ - last_leader_contact_ >= 10 * options_.timing.election_timeout);
  if (is_restoring() && !has_refused_stale_log_ && !is_last_resort) return forget_leader();
  const bool defers = options_.campaign_delay > Duration{0} && !has_refused_stale_log_ &&
                      !is_only_voter() && !has_just_founded();
  if (defers && now_ < last_leader_contact_ + options_.campaign_delay) return forget_leader();
  // This candidate's vote is still being written. A vote for another term would queue behind it,
  // and on a disk slower than this timer no vote would ever be durable in time.
  if (std::holds_alternative<Candidate>(role_) && durable_hard_.term < hard_.term) return;
  note(NoteKind::election_timeout);
  if (now_ < promised_until_) {
    election_deadline_ = promised_until_;
    return;
  }
  if (options_.pre_vote || leader_lost_) {
    campaign_for_pre_votes();
  } else {
    campaign(false);
  }
}

/// After an election timeout of silence requests are no longer forwarded to that leader.
void Core::forget_leader() {
  leader_ = NodeId{};
  leader_lost_ = false;
}

void Core::campaign_for_pre_votes() {
  note(NoteKind::pre_campaign);
  PreCandidate next{{{options_.id, true}}, now_};
  if (const auto* asking = std::get_if<PreCandidate>(&role_)) next.since = asking->since;
  if (const Candidate* open = candidacy()) next.undecided = *open;
  if (is_copied_) next.copies.insert(options_.id);
  vote_answers_.add(options_.id, is_copied_, now_);
  role_ = std::move(next);
  // A leader whose connection broke may reconnect, but the next pre-votes do not wait for it.
  if (leader_lost_) {
    campaign_soon();
  } else {
    forget_leader();
  }
  ask_for_votes(PreVoteRequest{hard_.term.next(), log_.last(), {}});
  count_pre_votes();
}

void Core::campaign(bool forced) {
  hard_.term = hard_.term.next();
  hard_.vote = options_.id;
  const Duration timeout = options_.timing.election_timeout;
  const auto* asked = std::get_if<PreCandidate>(&role_);
  const Duration round_trip = asked != nullptr ? now_ - asked->since : Duration{0};
  // Time for this election to fail, and for the pre-votes of the next.
  const Instant next_asked =
      now_ + 2 * timeout + 2 * std::min(round_trip, round_trip_max * timeout);
  role_ = Candidate{{}, round_trip >= timeout ? next_asked : Instant{}};
  if (is_copied_) campaigning()->copies.insert(options_.id);
  vote_answers_.add(options_.id, is_copied_, now_);
  leader_ = NodeId{};
  reset_election_timer();
  // Nodes that lost their leader together may split the votes: the first retries come sooner than a
  // full timeout. Each waits longer than the last, for disks may be slow.
  timeout_min_ = std::min(2 * timeout_min_, options_.timing.election_timeout);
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

/// Where a round trip takes longer than an election timeout, random timers no longer keep two
/// candidates apart. So of two with equal logs, the smaller id refuses the other's pre-vote.
bool Core::goes_first(NodeId rival, EntryId rival_last) const {
  const Candidate* const own = candidacy();
  return own != nullptr && now_ < own->goes_first_until && options_.id < rival &&
         rival_last == log_.last();
}

// A candidate's own vote counts once it is on disk, like every other vote.
void Core::count_votes() {
  Candidate* const candidate = campaigning();
  if (candidate == nullptr) return;
  if (durable_hard_.term == hard_.term && durable_hard_.vote == options_.id) {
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
  RAFT_ASSERT(durable_hard_.term == hard_.term && durable_hard_.vote == options_.id);
  note(NoteKind::became_leader, {}, log_.last_index());
  leader_ = options_.id;
  leader_lost_ = false;
  is_copied_ = false;  // The election has shown that its log is complete.
  vote_answers_.clear();
  timeout_min_ = options_.timing.election_timeout;
  Leader leader(options_.tuning);
  start_clock(leader, campaigning()->estimates);
  leader.term_start = log_.last_index().next();
  role_ = std::move(leader);
  for (const Member& member : membership().membership->members) {
    if (member.id != options_.id) add_peer(member.id).first_answer_due = first_answer_due();
  }
  append_as_leader(Noop{});
}

/// Whether it refuses votes because a leader was heard within an election timeout (thesis 4.2.3).
bool Core::is_sticky() const {
  if (!options_.check_quorum) return false;
  if (is_leader()) return true;
  if (leader_lost_) return false;
  return leader_ && now_ - last_leader_contact_ < options_.timing.election_timeout;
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
/// An older copy of the same directory may vote, but its vote counts for less: see copies.hpp.
std::optional<NoteKind> Core::reason_to_refuse(EntryId candidate_last, bool forced,
                                               InstanceId voter) const {
  if (voter != options_.instance) return NoteKind::vote_refused_no_member;
  if (candidate_last < log_.last()) return NoteKind::vote_refused_stale_log;
  if (candidate_last < hard_.erased.last) return NoteKind::vote_refused_stale_log;
  if (forced) return std::nullopt;
  if (now_ < promised_until_) return NoteKind::vote_refused_lease;
  if (is_sticky()) return NoteKind::vote_refused_sticky;
  return std::nullopt;
}

void Core::on(const Message& message, const PreVoteRequest& request) {
  tell_if_removed(message.from);
  std::optional<NoteKind> refusal = reason_to_refuse(request.last, false, request.voter);
  if (request.campaign <= hard_.term || goes_first(message.from, request.last)) {
    refusal = NoteKind::vote_refused_already_voted;
  }
  if (refusal) note(*refusal, message.from);
  // The candidate's log is older than this one, so it may vote for this node.
  const bool waits = !leader_at_hand() && !std::holds_alternative<Candidate>(role_);
  if (refusal == NoteKind::vote_refused_stale_log && waits) {
    has_refused_stale_log_ = true;
    campaign_soon();
  }
  claim(message.from, PreVoteReply{request.campaign, !refusal, is_copied_});
}

void Core::on(const Message& message, const PreVoteReply& reply) {
  vote_answers_.add(message.from, reply.is_copied, now_);
  auto* candidate = std::get_if<PreCandidate>(&role_);
  if (candidate == nullptr || reply.campaign != hard_.term.next()) return;
  if (reply.is_copied) candidate->copies.insert(message.from);
  candidate->votes.emplace(message.from, reply.granted);
  count_pre_votes();
}

void Core::on(const Message& message, const VoteRequest& request) {
  tell_if_removed(message.from);
  // A candidate asks once in a term, so a second request under its id may come from another data
  // directory. If it is a duplicate instead, a refusal could overtake the vote.
  if (hard_.vote == message.from) return note(NoteKind::vote_refused_already_voted, message.from);
  std::optional<NoteKind> refusal = reason_to_refuse(request.last, request.forced, request.voter);
  if (hard_.vote) refusal = NoteKind::vote_refused_already_voted;
  if (refusal) {
    if (refusal == NoteKind::vote_refused_stale_log) has_refused_stale_log_ = true;
    note(*refusal, message.from);
    claim(message.from, VoteReply{false, {}, is_copied_});
    return;
  }
  note(NoteKind::vote_granted, message.from);
  hard_.vote = message.from;
  role_ = Follower{};
  timeout_min_ = options_.timing.election_timeout;  // Time for the candidate to win.
  reset_election_timer();
  claim(message.from, VoteReply{true, estimate_for(request.last), is_copied_});
}

/// Drops a vote that has not left yet. A new connection may lead to another data directory than the
/// one that has asked.
void Core::withhold_vote(NodeId candidate) {
  const auto is_vote = [candidate](const Message& message) {
    return message.to == candidate && std::holds_alternative<VoteReply>(message.body);
  };
  std::erase_if(claims_, is_vote);
  std::erase_if(ready_.send, is_vote);
}

void Core::on(const Message& message, const VoteReply& reply) {
  vote_answers_.add(message.from, reply.is_copied, now_);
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
    const auto peer = leader.peers.find(id);
    return peer != leader.peers.end() && is_in_contact(peer->second);
  };
  // A leader that is being removed is a voter of no half, so it does not count itself.
  if (is_quorum(is_heard)) return;
  note(NoteKind::stepped_down_without_quorum);
  become_follower(hard_.term, NodeId{});
}

}  // namespace raft::core
