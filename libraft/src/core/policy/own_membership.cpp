#include "core/policy/own_membership.hpp"

#include <algorithm>

#include "protocol/features.hpp"

namespace raft::core {

OwnMembership::OwnMembership(NodeId id, InstanceId instance, const Log& log, const HardState& hard)
    : id_(id), instance_(instance) {
  if (hard.erased) return;
  if (log.last_index() == Index{}) first_contact_.emplace();
  if (!log.names(id, instance, hard.commit)) return;
  const LoggedMembership& committed = log.membership_at(hard.commit);
  named_by_ = committed.index;
  if (!is_named_by(committed)) removed_by_ = committed.index;
}

bool OwnMembership::is_named_by(const LoggedMembership& logged) const {
  return logged.membership->names(id_, instance_);
}

void OwnMembership::membership_committed(const LoggedMembership& committed, const Log& log,
                                         HardState& hard) {
  follow_return(committed, log, hard);
  if (is_named_by(committed)) {
    if (!named_by_ && !hard.erased) named_by_ = committed.index;
    if (removed_by_ < committed.index) removed_by_.reset();  // It was added again.
  } else if (named_by_ && !committed.membership->is_joint()) {
    removed_by_ = committed.index;
  }
}

bool OwnMembership::accept_removal(Index index, const Log& log, Index commit) {
  const LoggedMembership& own = log.membership();
  // A node that no committed membership has named yet cannot have been removed: the entry that
  // added it was replaced, and it may be joining again.
  if (!named_by_ || is_removed(log)) return false;
  // This node's log may already hold a later membership that adds it again.
  if (index < own.index) return false;
  // At the same index this log has either the entry of the removal or one that will be replaced by
  // it. Only a committed membership that names this node disproves the removal.
  if (index == own.index && own.index <= commit && is_named_by(own)) return false;
  removed_by_ = index;
  return true;
}

// A removed node that is added again with its data serves again. This is read from the log, so that
// it is rolled back when the log is truncated.
bool OwnMembership::is_removed(const Log& log) const {
  if (!removed_by_) return false;
  const LoggedMembership& own = log.membership();
  return own.index <= *removed_by_ || !is_named_by(own);
}

/// The membership must name this very data directory: an older one may have used the same id.
///
/// A voter that is being removed or demoted keeps campaigning until that change is committed
/// (thesis 4.2.2). The remaining voters may lack its entry. They need votes from the old half of
/// the joint membership, and voters that have the entry refuse them: then only one of these can
/// win.
bool OwnMembership::may_campaign(const Log& log, const HardState& hard) const {
  const auto votes = [&](const LoggedMembership& logged) {
    return logged.membership->is_voter(id_) && is_named_by(logged);
  };
  if (is_removed(log) || log.last() < hard.erased.last) return false;
  const LoggedMembership& own = log.membership();
  if (votes(own)) return true;
  return own.index > hard.commit && votes(log.membership_at(own.index.prev()));
}

// --- the return after an erasure ---

bool may_count_on_erased_entry(Term term, Index index, const Erasure& erased) {
  return term == erased.term && index <= erased.last.index;
}

/// Returns the entry that a rejoining replica must commit to count as caught up. Returns null
/// unless this replica is catching up after an erasure or an empty start.
EntryId* OwnMembership::awaited(HardState& hard) {
  if (hard.erased) return &hard.erased.awaited;
  return first_contact_ ? &*first_contact_ : nullptr;
}

void OwnMembership::await_log_end(const Log& log, HardState& hard) {
  if (EntryId* const end = awaited(hard); end != nullptr && *end == EntryId{}) *end = log.last();
}

void OwnMembership::await_entry(EntryId entry, HardState& hard) {
  if (EntryId* const end = awaited(hard)) *end = std::max(*end, entry);
}

/// Tracks whether a replica that started with an empty log has become a member.
///
/// While catching up, the replica may replay old entries that added and removed it. To make it
/// ignore them, this sets the tombstone `hard.erased`, as if the replica had been erased. That
/// needs a cluster version with Feature::erasure.
void OwnMembership::follow_return(const LoggedMembership& committed, const Log& log,
                                  HardState& hard) {
  if (first_contact_) {
    if (has(committed.membership->version, Feature::erasure))
      hard.erased = {hard.term, {}, *first_contact_};
    if (hard.erased || is_named_by(committed)) first_contact_.reset();
  }
  // Stop ignoring membership changes once `committed` is a new change to a group that this replica
  // belongs to. `committed` may remove the replica, and that removal must take effect. So clear the
  // tombstone `hard.erased` if all of these hold:
  // - The tombstone comes from starting with an empty log, so `erased.last` is unset.
  // - `committed` is not replayed history. It comes after the log's base and after
  //   `erased.awaited`, which was the leader's last entry at its first contact with this replica.
  // - The membership just before `committed` includes this replica.
  const Erasure& erased = hard.erased;
  if (!erased || erased.last != EntryId{} || erased.awaited == EntryId{}) return;
  if (committed.index <= std::max(erased.awaited.index, log.base().last.index)) return;
  const LoggedMembership& before = log.membership_at(committed.index.prev());
  if (!is_named_by(before)) return;
  hard.erased = {};
  named_by_ = before.index;
}

/// Until it has caught up, the replica may still be replaying its own earlier addition and removal.
///
/// The replica has caught up when its last committed entry is at least as new as both:
/// - `erased.last`, the last entry of the erased log.
/// - `erased.awaited`, the leader's last entry when it first contacted the erased replica. The
///   entry that adds the replica again is at or before this one.
void OwnMembership::return_if_caught_up(const Log& log, HardState& hard) {
  const EntryId committed{*log.term_at(hard.commit), hard.commit};
  if (committed < std::max(hard.erased.last, hard.erased.awaited)) return;
  // Keep waiting if this replica has received only a snapshot. A snapshot does not say where the
  // leader's log ends, so `erased.awaited` is still unknown.
  if (hard.erased.awaited == EntryId{} && hard.commit == log.base().last.index) return;
  const LoggedMembership& current = log.membership_at(hard.commit);
  if (!is_named_by(current)) return;
  hard.erased = {};
  named_by_ = current.index;
}

}  // namespace raft::core
