// How a replica on a copied data directory catches up, so that it counts again. See copies.hpp.
//
// Following a leader is not enough, because that leader may have been deposed with the vote that
// the copy has forgotten. So a leader that hears of a copy appends an entry, the barrier. Once that
// is committed without the copy's help, no later leader had been elected when the copy started. The
// leader's log up to the barrier then has all that the original can have acknowledged.
#include "core/core.hpp"

namespace raft::core {

// A leader was elected by votes of this life, so its log is complete.
void Core::set_copied(bool is_copied) { is_copied_ = is_copied && !is_leader(); }

std::vector<NodeId> Core::election_waits_for_copies() const {
  if (leader_at_hand()) return {};
  const Duration longest_round = 3 * options_.timing.election_timeout;
  return vote_answers_.blocking_copies(*membership().membership, now_ - longest_round);
}

void Core::heard_of_copy(Progress& peer) {
  Leader& leader = *leading();
  leader.has_heard_of_copy = true;
  if (peer.copy_barrier != Index{} || leader.transfer) return;
  append_as_leader(Noop{});
  peer.copy_barrier = log_.last_index();
}

/// On a leader: whether the peer's answers count only if all voters agree.
bool Core::is_unconfirmed_copy(NodeId id) const {
  const Leader& leader = *leader_state();
  if (!leader.has_heard_of_copy) return false;
  const auto found = leader.peers.find(id);
  if (found == leader.peers.end() || !found->second.health.is_copied) return false;
  const Index barrier = found->second.copy_barrier;
  return barrier == Index{} || barrier > hard_.commit;
}

}  // namespace raft::core
