// Membership changes: joint consensus for every change of voters, learners, departures (thesis 4).
#include <algorithm>

#include "core/core.hpp"
#include "core/describe.hpp"
#include "core/membership_change.hpp"
#include "core/quorum.hpp"
#include "util/assert.hpp"

namespace raft::core {
namespace {

bool one_more_enlarges_majority(std::size_t voters) { return voters % 2 == 1; }

/// Whether a node reports that it reaches no majority, or will be able to report that only later.
bool may_lack_majority(const Health& health) { return health.declines || hides_decline(health); }

}  // namespace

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
  if (!change_is_possible()) return change_under_way(change_waits_for());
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
    if (const auto objection = objection_to_change(*next)) return refusal_for(*objection);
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

ChangeWait Core::change_waits_for() const {
  const Membership& current = *membership().membership;
  if (!change_is_possible()) {
    if (!current.is_joint() || membership().index > hard_.commit || !leader_at_hand()) return {};
    // A follower infers the wait: otherwise the entry that ends a joint membership follows its
    // commit at once.
    std::vector<NodeId> voters = current.voters();
    if (is_leader() ? !waits_for_successor() : std::ranges::count(voters, leader_) > 0) return {};
    return {leader_, std::move(voters)};
  }
  ChangeWait wait;
  const auto declines = [&](NodeId id) {
    if (id == options_.id) return declines_;
    if (!is_leader()) return false;
    const Progress& peer = leader_state()->peers.at(id);
    return peer.health.declines && !peer.is_silent(now_, options_.timing.election_timeout);
  };
  for (const Member& member : current.members) {
    if (member.role != Role::learner || !member.promote || !declines(member.id)) continue;
    if (!one_more_enlarges_majority(current.voters().size())) break;
    wait.learners.push_back(member.id);
  }
  return wait;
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
          id, Progress(fresh_session(), log_.last_index().next(), std::move(inflight), now_))
      .first->second;
}

void Core::memberships_committed_after(Index before) {
  // A copy, for membership_committed() may change the log.
  std::vector<LoggedMembership> committed;
  for (const LoggedMembership& logged : log_.memberships()) {
    if (logged.index > before && logged.index <= hard_.commit) committed.push_back(logged);
  }
  for (const LoggedMembership& logged : committed) membership_committed(logged);
}

void Core::membership_committed(const LoggedMembership& current) {
  note(NoteKind::membership_committed, {}, current.index);
  ready_.needs_other_peers = true;
  const Membership& membership = *current.membership;
  follow_return(current);
  if (membership.names(options_.id, options_.instance)) {
    if (!named_by_ && !hard_.erased) named_by_ = current.index;
    if (removed_by_ < current.index) removed_by_.reset();  // It was added again.
  } else if (named_by_ && !membership.is_joint()) {
    removed_by_ = current.index;
  }
  if (membership.is_joint() || membership.is_voter(options_.id)) return;
  if (current.index != this->membership().index) return;  // A later one is in force.
  if (is_leader()) {
    // Thesis 4.2.2: it led until its removal was committed, without counting itself. Its best
    // successor is asked to campaign at once instead of after an election timeout.
    note(NoteKind::stepped_down_removed, {}, current.index);
    for (auto& [id, peer] : leading()->peers) send_heartbeat(id, peer);
    // A second candidate beside the target of a transfer could split the votes.
    const NodeId successor = asked_to_campaign() ? asked_to_campaign() : best_successor(outlook());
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
  if (asked_to_campaign() || waits_for_successor()) return;
  note(NoteKind::joint_left, {}, current.index);
  append_membership(leave(*current.membership));
}

/// On a leader in a joint membership: whether it would give up its vote to voters that cannot elect
/// a successor. It sees only its own links, so it relies on their reports. The answer that
/// acknowledges the joint entry already covers both halves: see decline_leadership().
bool Core::waits_for_successor() const {
  const Leader& leader = *leader_state();
  const auto could_lead = [&](NodeId id) {
    if (id == options_.id) return true;
    const Progress& peer = leader.peers.at(id);
    return peer.match >= membership().index && !peer.has_declined;
  };
  return !leader.is_change_forced &&
         std::ranges::none_of(membership().membership->voters(), could_lead);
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
  NodeId doubtful;
  for (const Member& member : membership().membership->members) {
    if (member.role != Role::learner || !member.promote) continue;
    const auto peer = leader->peers.find(member.id);
    if (peer == leader->peers.end() || !peer->second.catch_up) continue;
    const bool can_write = !peer->second.is_silent(now_, options_.timing.election_timeout) &&
                           !why_stateless(member.id) && !why_cannot_write(member.id, Space::needed);
    if (!peer->second.catch_up->caught_up || !can_write) continue;
    if (!may_lack_majority(peer->second.health)) {
      change.promote.push_back(member.id);
    } else if (!doubtful) {
      doubtful = member.id;
    }
  }
  // A voter that reaches only the leader is of no use in an election, so it must not enlarge the
  // majority.
  if (doubtful && !one_more_enlarges_majority(membership().membership->voters().size() +
                                              change.promote.size())) {
    change.promote.push_back(doubtful);
  }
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
    const bool knows = peer.commit_known >= peer.departing->membership;
    if (!knows && now_ < peer.departing->deadline) return false;
    note(NoteKind::departing_released, id);
    ready_.needs_other_peers = true;
    return true;
  });
}

/// A node that never campaigns hears of its removal only where it asks: for the vote of no
/// directory.
void Core::ask_whether_removed() {
  if (!named_by_ || removed() || membership().membership->is_voter(options_.id)) return;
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
  const LoggedMembership& own = membership();
  // A node that no committed membership has named yet cannot have been removed: the entry that
  // added it was replaced, and it may be joining again.
  if (!named_by_ || removed()) return;
  // This node's log may already hold a later membership that adds it again.
  if (news.membership < own.index) return;
  // At the same index this log has either the entry of the removal or one that will be replaced by
  // it. Only a committed membership that names this node disproves the removal.
  const bool is_named = own.membership->names(options_.id, options_.instance);
  if (news.membership == own.index && own.index <= hard_.commit && is_named) return;
  note(NoteKind::removed, message.from, news.membership);
  removed_by_ = news.membership;
  become_follower(hard_.term, NodeId{});
}

// A removed node that is added again with its data serves again. This is read from the log, so that
// it is rolled back when the log is truncated.
bool Core::removed() const {
  const LoggedMembership& own = membership();
  return removed_by_ &&
         (own.index <= *removed_by_ || !own.membership->names(options_.id, options_.instance));
}

}  // namespace raft::core
