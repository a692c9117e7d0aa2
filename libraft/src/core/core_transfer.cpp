// Leadership transfer (thesis 3.10), asked for by a caller or by a leader in trouble.
#include <algorithm>

#include "core/core.hpp"
#include "core/describe.hpp"

namespace raft::core {

Result<NodeId> Core::transfer_leadership(NodeId target, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  Leader* leader = leading();
  if (leader == nullptr) return Errc::not_leader;
  recall_spares();  // Also without a successor: this node may be about to stop.
  const bool is_named = bool(target);
  if (!is_named) target = best_successor(leader_view());
  if (target == options_.id) {
    if (leader->transfer) abort_transfer();
    return target;
  }
  if (target && membership().membership->find(target) == nullptr) {
    return Error{Errc::invalid_argument, "node " + to_string(target) + " is no member"};
  }
  if (!target || !membership().membership->is_voter(target) || !leader->peers.contains(target)) {
    return Error{Errc::invalid_argument, "only another voter can take leadership over"};
  }
  if (leader->transfer && leader->transfer->target == target) return target;
  if (const auto objection = objection_to(target, leader_view()); objection && is_named) {
    return refusal_for({*objection, {}, target});
  }
  note(NoteKind::transfer_started, target);
  leader->transfer = Transfer{target, now_ + options_.timing.election_timeout};
  leave_joint_if_due();  // It may have waited for the transfer that this one replaces.
  return target;
}

// Proposals are refused meanwhile, so the target catches up soon.
void Core::send_timeout_now_if_ready() {
  Leader& leader = *leading();
  if (!leader.transfer || leader.transfer->sent) return;
  const Progress& peer = leader.peers.at(leader.transfer->target);
  if (peer.match != log_.last_index()) return;
  // The other nodes grant a forced vote only to a candidate that they know as a voter.
  if (!log_.membership_at(hard_.commit).membership->is_voter(leader.transfer->target)) return;
  // A forced vote ignores lease promises, so this leader's lease ends here.
  if (options_.lease_reads && !leader.lease.is_given_up()) note(NoteKind::lease_dropped);
  leader.lease.give_up();
  note(NoteKind::transfer_sent, leader.transfer->target);
  leader.transfer->sent = true;
  claim(leader.transfer->target, TimeoutNow{});
}

void Core::abort_transfer() {
  Leader& leader = *leading();
  note(NoteKind::transfer_aborted, leader.transfer->target);
  leader.unwilling = leader.transfer->target;
  leader.transfer.reset();
  leave_joint_if_due();
}

void Core::on(const Message& message, const TimeoutNow&) {
  if (is_leader() || applies_.is_restoring() || message.from != leader_) return;
  if (own_membership_.may_campaign(log_, hard_)) campaign(true);
}

}  // namespace raft::core
