// Membership changes: joint consensus for every change of voters, learners, departures (thesis 4).
#include <algorithm>

#include "core/core.hpp"
#include "core/describe.hpp"
#include "core/membership_change.hpp"
#include "core/policy/change_checks.hpp"
#include "core/policy/promotion.hpp"
#include "util/assert.hpp"

namespace raft::core {

Result<EntryId> Core::change_membership(const MembershipChange& change, Instant now) {
  now_ = std::max(now_, now);
  Leader* leader = leading();
  if (leader == nullptr) return Errc::not_leader;
  if (leader->transfer) return Errc::transferring;
  // Thesis 4.1 with Ongaro's correction of 2015: first an entry of this term must be committed.
  if (hard_.commit < leader->term_start) {
    return Error{Errc::transferring,
                 "the leader is new and has not committed an entry of its term yet"};
  }
  if (!change_is_possible()) return change_under_way(change_waits_for(*this));
  const LoggedMembership current = membership();
  if (change.expected_index && *change.expected_index != current.index) {
    return Error{Errc::conflict, "the membership in force was set at " + to_string(current.index)};
  }
  Result<Membership> next = enter(*current.membership, change);
  if (!next) return next.error();
  if (*next == *current.membership) {
    // The entry that set it may have been compacted; then the term of the base stands for its own.
    return EntryId{log_.term_at(current.index).value_or(log_.base().last.term), current.index};
  }
  if (!change.force) {
    if (const auto objection = objection_to_change(*next, leader_view()))
      return refusal_for(*objection);
  }
  leader->is_change_forced = change.force;
  return append_membership(*std::move(next));
}

// A change like any other, so that no member can be added beside it.
bool Core::raise_version(ClusterVersion version, Instant now) {
  now_ = std::max(now_, now);
  const Leader* leader = leader_state();
  if (leader == nullptr || leader->transfer || hard_.commit < leader->term_start) return false;
  if (!change_is_possible()) return false;
  Membership next = *membership().membership;
  RAFT_ASSERT(version.covers(next.version), "the version of a cluster never falls");
  next.version = version;
  append_membership(std::move(next));
  return true;
}

/// One change at a time: the last one must be committed and complete.
bool Core::change_is_possible() const {
  return membership().index <= hard_.commit && !membership().membership->is_joint();
}

EntryId Core::append_membership(Membership next) {
  append_as_leader(std::make_shared<const Membership>(std::move(next)));
  membership_in_force_changed();
  return log_.last();
}

// A membership is in force as soon as it is appended, and until it is rolled back (thesis 4.1).
void Core::membership_in_force_changed() {
  const LoggedMembership& current = membership();
  note(NoteKind::membership_appended, {}, current.index);
  ready_.needs_other_peers = true;
  Leader* leader = leading();
  if (leader == nullptr) return;
  for (const Member& member : current.membership->members) {
    if (member.id == options_.id) continue;
    const auto found = leader->peers.find(member.id);
    if (found == leader->peers.end() || found->second.departing) add_peer(member.id);
  }
  for (auto& [id, peer] : leader->peers) {
    if (current.membership->find(id) != nullptr || peer.departing) continue;
    peer.departing =
        Progress::Departing{current.index, now_ + 10 * options_.timing.election_timeout};
  }
  if (leader->transfer && !current.membership->is_voter(leader->transfer->target)) abort_transfer();
  recall_spares();
  // With fewer voters, entries may be committed without further acknowledgements.
  advance_commit();
  confirm_read_round();
}

Progress& Core::add_peer(NodeId id) {
  Leader& leader = *leading();
  Inflight inflight(options_.tuning.inflight_bytes_max, options_.tuning.inflight_appends_max,
                    options_.timing.election_timeout / 4);
  return leader.peers
      .insert_or_assign(
          id, Progress({next_session_++}, log_.last_index().next(), std::move(inflight), now_))
      .first->second;
}

void Core::membership_committed(const LoggedMembership& current) {
  note(NoteKind::membership_committed, {}, current.index);
  ready_.needs_other_peers = true;
  const Membership& membership = *current.membership;
  own_membership_.membership_committed(current, log_, hard_);
  if (membership.is_joint() || membership.is_voter(options_.id)) return;
  if (current.index != this->membership().index) return;  // A later one is in force.
  if (is_leader()) {
    // Thesis 4.2.2: it led until its removal was committed, without counting itself. Its best
    // successor is asked to campaign at once instead of after an election timeout.
    note(NoteKind::stepped_down_removed, {}, current.index);
    for (auto& [id, peer] : leading()->peers) send_heartbeat(id, peer);
    // A second candidate beside the target of a transfer could split the votes.
    const NodeId asked = leading()->asked_to_campaign();
    const NodeId successor = asked ? asked : best_successor(leader_view());
    if (successor) claim(successor, TimeoutNow{});
  }
  if (is_leader() || removed()) become_follower(hard_.term, is_leader() ? NodeId{} : leader_);
}

// The leader ends a joint membership once that is committed, also one that it inherited.
void Core::leave_joint_if_due() {
  const Leader* leader = leader_state();
  if (leader == nullptr || hard_.commit < leader->term_start) return;
  const LoggedMembership& current = membership();
  if (!current.membership->is_joint() || current.index > hard_.commit) return;
  // The target of a transfer would lose its election to an entry that it lacks.
  if (leader->asked_to_campaign() || waits_for_successor(*leader, options_.id, current)) return;
  note(NoteKind::joint_left, {}, current.index);
  append_membership(leave(*current.membership));
}

// Thesis 4.2.1: rounds of replication, each up to what the log held when it began. A round that
// takes less than an election timeout shows that the newcomer would not hold up commits for longer.
void Core::update_catch_up(NodeId id, Progress& peer) {
  const Member* member = membership().membership->find(id);
  if (member == nullptr || member->role != Role::learner || !member->promote) {
    peer.catch_up.reset();
    return;
  }
  if (!peer.catch_up) peer.catch_up = Progress::CatchUp{log_.last_index(), now_};
  Progress::CatchUp& rounds = *peer.catch_up;
  if (peer.match < rounds.target) return;
  rounds.caught_up = now_ - rounds.since < options_.timing.election_timeout;
  rounds.target = log_.last_index();
  rounds.since = now_;
  note(NoteKind::learner_round, id, peer.match);
}

void Core::promote_learners() {
  const Leader* leader = leader_state();
  if (leader == nullptr || leader->transfer || hard_.commit < leader->term_start) return;
  if (!change_is_possible()) return;
  MembershipChange change;
  change.promote = learners_to_promote(leader_view());
  if (change.promote.empty()) return;
  Result<Membership> next = enter(*membership().membership, change);
  RAFT_ASSERT(next.has_value());
  for (NodeId id : change.promote) note(NoteKind::learner_promoted, id);
  append_membership(*std::move(next));
}

// A removed member stays a peer until it knows of its removal, or for a limited time.
void Core::release_departing() {
  Leader* leader = leading();
  if (leader == nullptr) return;
  std::erase_if(leader->peers, [&](const auto& item) {
    const auto& [id, peer] = item;
    if (!peer.departing) return false;
    const bool knows = peer.report.commit >= peer.departing->membership;
    if (!knows && now_ < peer.departing->deadline) return false;
    note(NoteKind::departing_released, id);
    ready_.needs_other_peers = true;
    return true;
  });
}

/// A node that never campaigns hears of its removal only where it asks: for the vote of no
/// directory.
void Core::ask_whether_removed() {
  if (!own_membership_.was_named() || removed() || membership().membership->is_voter(options_.id))
    return;
  for (const Member& member : membership().membership->members) {
    if (member.id == options_.id) continue;
    claim(member.id, PreVoteRequest{hard_.term.next(), log_.last(), InstanceId{}});
  }
}

// A removed node may not know that it was removed (thesis 4.2.3). It is told when it campaigns, and
// when it connects, for a removed learner never campaigns. New members ignore the message.
void Core::tell_if_removed(NodeId sender) {
  const LoggedMembership& current = membership();
  if (current.index > hard_.commit || current.membership->members.empty()) return;
  if (current.membership->find(sender) != nullptr) return;
  claim(sender, Removed{current.index});
}

void Core::on(const Message& message, const Removed& news) {
  if (!own_membership_.accept_removal(news.membership, log_, hard_.commit)) return;
  note(NoteKind::removed, message.from, news.membership);
  become_follower(hard_.term, NodeId{});
}

}  // namespace raft::core
