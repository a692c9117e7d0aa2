// Handles a replica that was erased and starts again with the same instance id. The erasure leaves
// a tombstone with the current term, the vote, and the last log entry's term and index. Elections
// use that last entry in place of the erased log. See
// docs/internals/decisions/0037-an-erased-replica-keeps-its-promises.md.
#include <algorithm>

#include "core/core.hpp"
#include "protocol/features.hpp"

namespace raft::core {

/// Forces an election if the leader may wrongly believe that this replica has the entry at index
/// `lacking`. That happens if the replica acknowledged the entry in this term, and then erased its
/// log. The current leader would never resend the entry, but a new leader probes each follower's
/// log again. Returns whether a new term was started.
bool Core::ends_term_of_erasure(const Message& message, Index lacking) {
  const Erasure& erased = hard_.erased;
  if (message.term != erased.term || lacking > erased.last.index) return false;
  become_follower(hard_.term.next(), NodeId{});
  answer_stale_term(message);
  return true;
}

/// Returns the entry that a rejoining replica must commit to count as caught up. Returns null
/// unless this replica is catching up after an erasure or an empty start.
EntryId* Core::awaited() {
  if (hard_.erased) return &hard_.erased.awaited;
  return first_contact_ ? &*first_contact_ : nullptr;
}

/// Tracks whether a replica that started with an empty log has become a member. Called for each
/// committed membership.
///
/// While catching up, the replica may replay old entries that added and removed it. To make it
/// ignore them, this sets the tombstone `hard_.erased`, as if the replica had been erased. That
/// needs a cluster version with Feature::erasure.
void Core::follow_return(const LoggedMembership& committed) {
  const auto is_named_by = [this](const LoggedMembership& logged) {
    return logged.membership->names(options_.id, options_.instance);
  };
  if (first_contact_) {
    if (has(committed.membership->version, Feature::erasure))
      hard_.erased = {hard_.term, {}, *first_contact_};
    if (hard_.erased || is_named_by(committed)) first_contact_.reset();
  }
  // Clear the tombstone set above once the replica has proved to be a member. Do it now, because
  // `committed` may remove the replica, and the tombstone would hide that removal. Both must hold:
  // - `committed` is a new change, not replayed history. It follows the log's base and
  //   `erased.awaited`, the leader's last entry when it first contacted this replica.
  // - The membership just before `committed` includes this replica.
  const Erasure& erased = hard_.erased;
  if (!erased || erased.last != EntryId{} || erased.awaited == EntryId{}) return;
  if (committed.index <= std::max(erased.awaited.index, log_.base().last.index)) return;
  const LoggedMembership& before = log_.membership_at(committed.index.prev());
  if (!is_named_by(before)) return;
  hard_.erased = {};
  named_by_ = before.index;
}

/// Makes an erased replica a member again once it has caught up. Before that, it may still be
/// replaying its own earlier addition and removal.
///
/// The replica has caught up when its last committed entry is at least as new as both:
/// - `erased.last`, the last entry of the erased log.
/// - `erased.awaited`, the leader's last entry when it first contacted the erased replica. The
///   entry that adds the replica again is at or before this one.
void Core::return_if_caught_up() {
  const EntryId committed{*log_.term_at(hard_.commit), hard_.commit};
  if (committed < std::max(hard_.erased.last, hard_.erased.awaited)) return;
  // Keep waiting if the leader has sent only a snapshot, since its last entry is not known yet.
  if (hard_.erased.awaited == EntryId{} && hard_.commit == log_.base().last.index) return;
  const LoggedMembership& current = log_.membership_at(hard_.commit);
  if (!current.membership->names(options_.id, options_.instance)) return;
  hard_.erased = {};
  named_by_ = current.index;
}

}  // namespace raft::core
