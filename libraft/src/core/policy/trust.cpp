#include "core/policy/trust.hpp"

#include <algorithm>
#include <variant>

namespace raft::core {
namespace {

bool claims_to_lead(const MessageBody& body) {
  return std::holds_alternative<AppendRequest>(body) || std::holds_alternative<Heartbeat>(body) ||
         std::holds_alternative<SnapshotOffer>(body);
}

/// Thesis 3.10: a leader asks a voter to campaign at once, and no other node.
bool may_be_asked_to_campaign(NodeId id, const Log& log, Index commit) {
  return log.membership().membership->is_voter(id) ||
         log.membership_at(commit).membership->is_voter(id);
}

}  // namespace

bool is_known(NodeId id, const Log& log, Index commit, const Leader* leading) {
  return log.membership().membership->find(id) != nullptr ||
         log.membership_at(commit).membership->find(id) != nullptr ||
         (leading != nullptr && leading->peers.contains(id));
}

/// This node's membership may be out of date (thesis 4.2.2). So any node may ask for votes, and one
/// outside the membership may lead if this node voted for it or hears no other leader. All other
/// messages answer requests, which go to members only.
bool is_believed(const Message& message, bool is_proven, const ReceiverView& view) {
  const HardState& hard = view.hard;
  const auto knows_sender = [&] {
    return is_known(message.from, view.log, hard.commit, view.leading);
  };
  if (std::holds_alternative<PreVoteRequest>(message.body)) return true;
  if (std::holds_alternative<Removed>(message.body)) {
    return !view.was_named || (is_proven && knows_sender());
  }
  if (const auto* vote = std::get_if<VoteRequest>(&message.body)) {
    return !vote->forced || may_be_asked_to_campaign(message.from, view.log, hard.commit);
  }
  if (message.term < hard.term || message.from == view.leader) return true;
  if (message.term == hard.term && message.from == hard.vote) return true;
  if (!claims_to_lead(message.body)) return knows_sender();
  return (is_proven && knows_sender()) || !view.has_leader_now;
}

/// A follower has committed and acknowledged only entries of its leader's log (thesis 3.6.3), and
/// answers only read rounds that have begun.
bool is_possible(const PeerMark& mark, Index match, const Leader& leader, Index last) {
  return std::max(mark.commit, match) <= last && mark.round <= leader.reads.newest();
}

bool differs_from_committed(EntryId entry, const Log& log, Index commit) {
  if (entry.index > commit) return false;
  const std::optional<Term> own = log.term_at(entry.index);
  return own && *own != entry.term;
}

}  // namespace raft::core
