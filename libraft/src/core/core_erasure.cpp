// A replica that was erased and starts again under the same instance. Its tombstone keeps term and
// vote, and stands for the erased log in elections. See decision 37.
#include <algorithm>

#include "core/core.hpp"
#include "protocol/features.hpp"

namespace raft::core {

/// Starts a new term and returns true if the leader may believe that this replica still has the
/// erased entry `lacking`. A leader never resends what a peer has acknowledged, but the next leader
/// finds out anew what each peer has.
bool Core::ends_term_of_erasure(const Message& message, Index lacking) {
  const Erasure& erased = hard_.erased;
  if (message.term != erased.term || lacking > erased.last.index) return false;
  become_follower(hard_.term.next(), NodeId{});
  answer_stale_term(message);
  return true;
}

/// Returns the entry that a returning replica must commit to count as caught up, or null if this
/// replica is not returning.
EntryId* Core::awaited() {
  if (hard_.erased) return &hard_.erased.awaited;
  return first_contact_ ? &*first_contact_ : nullptr;
}

/// Tracks, at each committed membership, whether a returning replica is a member again. A replica
/// that starts empty may also find its own earlier addition and removal in the log. So it gets a
/// tombstone like an erased replica, as soon as the cluster version allows one.
void Core::follow_return(const LoggedMembership& committed) {
  const auto is_named_by = [this](const LoggedMembership& logged) {
    return logged.membership->names(options_.id, options_.instance);
  };
  if (first_contact_) {
    if (has(committed.membership->version, Feature::erasure))
      hard_.erased = {hard_.term, {}, *first_contact_};
    if (hard_.erased || is_named_by(committed)) first_contact_.reset();
  }
  // The replica was a member when the leader first reached it, or became one later. So any removal
  // from here on is a new one, even if it is committed in the same turn.
  const Erasure& erased = hard_.erased;
  if (!erased || erased.last != EntryId{} || erased.awaited == EntryId{}) return;
  if (committed.index <= std::max(erased.awaited.index, log_.base().last.index)) return;
  const LoggedMembership& before = log_.membership_at(committed.index.prev());
  if (!is_named_by(before)) return;
  hard_.erased = {};
  named_by_ = before.index;
}

/// An erased replica receives a log that contains its earlier addition and removal. So it counts as
/// a member only once it has committed all that the leader had at their first contact, which
/// includes the entry that adds it again.
void Core::return_if_caught_up() {
  const EntryId committed{*log_.term_at(hard_.commit), hard_.commit};
  if (committed < std::max(hard_.erased.last, hard_.erased.awaited)) return;
  // A leader that has offered a snapshot at once has not shown yet where its log ends.
  if (hard_.erased.awaited == EntryId{} && hard_.commit == log_.base().last.index) return;
  const LoggedMembership& current = log_.membership_at(hard_.commit);
  if (!current.membership->names(options_.id, options_.instance)) return;
  hard_.erased = {};
  named_by_ = current.index;
}

}  // namespace raft::core
