// Connects the core to the folder policy: the inputs that only feed a policy, and the actions that
// a policy asks for. The decisions are made there, and no rule of the paper is here.
#include <algorithm>
#include <utility>

#include "core/core.hpp"
#include "core/policy/availability.hpp"
#include "core/policy/trust.hpp"

namespace raft::core {

LeaderView Core::leader_view() const {
  const Leader& leader = *leader_state();
  return {.id = options_.id,
          .peers = leader.peers,
          .log = log_,
          .membership = *membership().membership,
          .commit = hard_.commit,
          .now = now_,
          .elected = leader.clock.started(),
          .election_timeout = options_.timing.election_timeout,
          .own = health(),
          .full_since = own_health_.full_since(),
          .writing_since = writes_.writing_since(),
          .applying_since = applies_.applying_since(),
          .unwilling = leader.unwilling,
          .avoided = avoided_,
          .hand_over_when_slow = options_.hand_over_when_slow,
          .is_under_load = leader.has_backlog && applied_index() >= leader.term_start};
}

/// Tells the policies that a message has come from the leader of this term.
void Core::heard_from_leader(const Message& message, const LeaderMark& mark) {
  if (contact_.is_lost() && leader_ == message.from) note(NoteKind::leader_found, message.from);
  contact_.heard(mark.session, message.clock, now_);
  timer_.restore_timeouts();
  deferral_.leader_heard();
  copy_.leader_heard(mark);
  succession_.another_leads();
  if (mark.time) log_clock_.heard(hard_.term, *mark.time, now_);
}

// --- copies ---

// A leader was elected by votes of this life, so its log is complete.
void Core::set_copied(bool is_copied) { copy_.set(is_copied && !is_leader()); }

std::vector<NodeId> Core::election_waits_for_copies() const {
  if (leader_at_hand()) return {};
  const Duration longest_round = 3 * options_.timing.election_timeout;
  return copy_.blocking_copies(*membership().membership, now_ - longest_round);
}

// --- health and succession ---

void Core::disk_is_full(bool is_full, Instant now) {
  now_ = std::max(now_, now);
  own_health_.disk_is_full(is_full, now_);
}

bool Core::has_space() const {
  return !is_leader() || majority_has_space(*membership().membership, leader_state()->peers,
                                            options_.id, own_health_.is_full());
}

Health Core::health() const {
  return own_health_.report(writes_, applies_, is_copied(), now_, options_.timing.election_timeout);
}

// The driver can judge the links to a new membership only after the append that has brought it, and
// by then the answer to that append is queued.
void Core::decline_leadership(bool declines) {
  if (declines == own_health_.declines()) return;
  own_health_.decline(declines);
  writes_.renew_health(health(), ready_);
}

void Core::excuse_machine(Instant now) {
  if (is_leader()) applies_.excuse_machine(now);
}

void Core::turn_ended(bool has_backlog) {
  if (Leader* const leader = leading()) leader->has_backlog = has_backlog;
}

void Core::hand_over_if_troubled() {
  Leader& leader = *leading();
  if (leader.transfer) return;
  const Succession::Advice advice = succession_.advise(leader_view());
  if (advice.tests_disks && hard_.commit == log_.last_index()) append_as_leader(Noop{});
  if (!advice.handover) return;
  const NodeId successor = advice.handover->to;
  note(NoteKind::bad_disk_hands_over, successor);
  ready_.handover = advice.handover;
  leader.transfer = Transfer{successor, now_ + options_.timing.election_timeout};
}

// --- the log's clock ---

void Core::set_date(Duration date, Instant now) {
  now_ = std::max(now_, now);
  log_clock_.set_date(date, now, log_, hard_);
  dirty_ = dirty_ || new_dated_time(date, now);
}

std::optional<DatedTime> Core::new_dated_time(Duration date, Instant now) const {
  return log_clock_.new_dated_time(date, now, log_, hard_);
}

// --- slow links ---

void Core::peer_is_sending(NodeId id, Duration clock, Instant at, Instant now) {
  now_ = std::max(now_, now);
  const Duration timeout = options_.timing.election_timeout;
  if (Leader* const leader = leading()) {
    Progress* const peer = leader->find(id);
    if (peer != nullptr) peer->contact.is_sending({clock, at}, leader->waking_until, now_, timeout);
    return;
  }
  if (id != leader_ || contact_.is_lost()) return;
  const Duration gained = contact_.is_sending({clock, at}, now_, timeout);
  if (gained == Duration{0}) return;
  timer_.postpone(gained);
  reassure_leader(now_);
}

void Core::await_first_answers(Instant now) {
  now_ = std::max(now_, now);
  const Instant due = first_answer_due_after_sleep(now_, options_.timing.election_timeout);
  if (Leader* const leader = leading()) {
    leader->waking_until = due;
    for (auto& [id, peer] : leader->peers) peer.contact.await_first_answer(due);
  } else {
    // Give the leader a grace period too. It sent no messages while the group was asleep, and that
    // silence must not count as a leader failure.
    contact_.await_next_message(due);
  }
}

void Core::reassure_leader(Instant now) {
  now_ = std::max(now_, now);
  if (is_leader() || !leader_at_hand()) return;
  if (!contact_.answer_if_due(now_, options_.timing.heartbeat)) return;
  dirty_ = true;
  claim(leader_, HeartbeatReply{echo({contact_.session(), ReadRound{}, Index{}})});
}

void Core::stood_still(Duration duration) {
  timer_.postpone(duration);
  contact_.stood_still(duration);
  writes_.stood_still(duration);
  applies_.stood_still(duration);
  if (Leader* const leader = leading()) {
    for (auto& [id, peer] : leader->peers) peer.contact.stood_still(duration);
  }
}

// --- spares ---

/// Sends what was deferred, and lets all peers compete for the next majority. Called at each tick,
/// so that a peer that falls silent holds up writes and reads for no longer than that.
void Core::recall_spares() {
  leading()->deferred.recalled();
  for (auto& [id, peer] : leading()->peers) recall(id, peer);
}

void Core::recall(NodeId id, Progress& peer) {
  dirty_ = dirty_ || peer.spare.for_appends || peer.spare.for_reads;
  if (std::exchange(peer.spare.for_appends, false)) send_appends_to(id, peer);
  if (std::exchange(peer.spare.for_reads, false) && leading()->reads.under_way()) {
    send_heartbeat(id, peer);
  }
}

void Core::peer_has_clients(NodeId id, Instant now) {
  now_ = std::max(now_, now);
  Progress* const peer = is_leader() ? leading()->find(id) : nullptr;
  if (peer == nullptr) return;
  peer->spare.has_clients_until = now_ + options_.timing.election_timeout;
  recall(id, *peer);
}

// --- trust ---

/// Whether the leader's entry differs from the one committed here. Then one of the two nodes has
/// lost data from its disk, most likely the leader, elected by others that lost it too. So the
/// leader is told first and fails, and this node stays in service. If the leader continues
/// nevertheless, this node reports its own log as contradicted.
///
/// The rejection names index 0, which is the same in all logs: it denies the leader's whole log.
bool Core::denies(const Message& message, const LeaderMark& mark, EntryId entry) {
  if (!differs_from_committed(entry, log_, hard_.commit)) return false;
  if (std::exchange(denied_in_, hard_.term) == hard_.term) {
    accuse(NoteKind::log_contradicted, message.from, entry.index);
    return true;
  }
  note(NoteKind::leader_denied, message.from, entry.index);
  const EntryId committed{*log_.term_at(hard_.commit), hard_.commit};
  claim(message.from, AppendRejected{echo(mark), Index{}, committed});
  return true;
}

/// Whether the request names an entry that differs from the one committed here. See denies().
bool Core::contradicts_commit(const Message& message, const AppendRequest& request) {
  if (denies(message, request.mark, request.prev)) return true;
  if (request.prev.index >= hard_.commit) return false;
  note(NoteKind::append_below_commit, message.from, request.prev.index);
  return std::ranges::any_of(request.entries, [&](const EntryPtr& entry) {
    return denies(message, request.mark, entry->id());
  });
}

// --- erasure ---

/// Forces an election if the leader may wrongly believe that this replica has the entry at index
/// `lacking`. The current leader would never resend the entry, but a new leader probes each
/// follower's log again. Returns whether a new term was started.
bool Core::ends_term_of_erasure(const Message& message, Index lacking) {
  if (!may_count_on_erased_entry(message.term, lacking, hard_.erased)) return false;
  become_follower(hard_.term.next(), NodeId{});
  answer_stale_term(message);
  return true;
}

}  // namespace raft::core
