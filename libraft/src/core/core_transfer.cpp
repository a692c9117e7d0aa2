// Leadership transfer (thesis 3.10), asked for by an operator or by a leader with a bad disk.
#include <algorithm>
#include <tuple>

#include "core/core.hpp"
#include "core/quorum.hpp"
#include "util/assert.hpp"

namespace raft::core {
namespace {

/// Nodes check their disk space once a second. Where several share a full disk, a leader must not
/// hand over to a node that has not checked yet.
constexpr Duration full_before_handover = std::chrono::seconds(2);

}  // namespace

void Core::record_time(Instant now) {
  now_ = std::max(now_, now);
  if (is_leader() && !leading()->transfer) append_as_leader(Noop{});
}

void Core::begin_comparison(Instant now) {
  now_ = std::max(now_, now);
  if (is_leader() && !leading()->transfer) append_as_leader(Compare{});
}

Result<NodeId> Core::transfer_leadership(NodeId target, Instant now) {
  now_ = std::max(now_, now);
  dirty_ = true;
  Leader* leader = leading();
  if (leader == nullptr) return Errc::not_leader;
  recall_spares();  // Also without a successor: this node may be about to stop.
  if (!target) target = best_successor(true);
  if (!target) target = best_successor(false);
  if (target == options_.id) {
    if (leader->transfer) abort_transfer();
    return target;
  }
  if (!target || !membership().membership->is_voter(target) || !leader->peers.contains(target)) {
    return Error{Errc::invalid_argument, "only another voter can take leadership over"};
  }
  if (leader->transfer && leader->transfer->target == target) return target;
  note(NoteKind::transfer_started, target);
  leader->transfer = Transfer{target, now_ + options_.timing.election_timeout};
  return target;
}

/// Whether a peer's disk has space and is quick: the peer acknowledges its appends in time.
bool Core::is_disk_good(const Progress& peer) const {
  return !peer.is_full && peer.state == Progress::State::replicate &&
         peer.inflight.is_prompt(options_.timing.election_timeout, now_);
}

/// The voter that answers and has the longest log; 0 if there is none.
NodeId Core::best_successor(bool needs_good_disk) const {
  NodeId best;
  std::tuple<bool, bool, Index> best_rank;
  for (const auto& [id, peer] : leader_state()->peers) {
    const Member* member = membership().membership->find(id);
    if (member == nullptr || member->role != Role::voter) continue;
    if (now_ - peer.last_heard >= options_.timing.election_timeout) continue;
    if (needs_good_disk && !is_disk_good(peer)) continue;
    const std::tuple rank(id != leader_state()->unwilling, std::ranges::count(avoided_, id) == 0,
                          peer.match);
    if (!best || rank > best_rank) {
      best = id;
      best_rank = rank;
    }
  }
  return best;
}

// Proposals are refused meanwhile, so the target catches up soon.
void Core::send_timeout_now_if_ready() {
  Leader& leader = *leading();
  if (!leader.transfer || leader.transfer->sent) return;
  const Progress& peer = leader.peers.at(leader.transfer->target);
  if (peer.match != log_.last_index()) return;
  // The other nodes grant a forced vote only to a candidate that they know as a voter.
  if (membership().index > hard_.commit) return;
  // A forced vote ignores lease promises, so this leader's lease ends here.
  if (options_.lease_reads && !leader.lease.is_given_up()) note(NoteKind::lease_dropped);
  leader.lease.give_up();
  note(NoteKind::transfer_sent, leader.transfer->target);
  leader.transfer->sent = true;
  claim(leader.transfer->target, TimeoutNow{});
}

void Core::check_transfer() {
  const Leader& leader = *leading();
  if (leader.transfer && now_ >= leader.transfer->deadline) abort_transfer();
}

void Core::abort_transfer() {
  Leader& leader = *leading();
  note(NoteKind::transfer_aborted, leader.transfer->target);
  leader.unwilling = leader.transfer->target;
  leader.transfer.reset();
}

void Core::on(const Message& message, const TimeoutNow&) {
  if (is_leader() || restoring_ || !may_campaign() || message.from != leader_) return;
  campaign(true);
}

void Core::disk_is_full(bool is_full, Instant now) {
  now_ = std::max(now_, now);
  if (is_full == full_since_.has_value()) return;
  full_since_ = is_full ? std::optional(now_) : std::nullopt;
}

bool Core::has_space() const {
  const Leader* leader = leader_state();
  return leader == nullptr || has_quorum(*membership().membership, [&](NodeId id) {
           if (id == options_.id) return !full_since_;
           const auto peer = leader->peers.find(id);
           return peer == leader->peers.end() || !peer->second.is_full;
         });
}

/// Whether a majority writes without this disk, which hangs. What they wrote before says nothing if
/// it is a disk that the nodes share, so an empty entry tests theirs where nothing else does.
bool Core::hangs_alone() {
  if (staged_.empty()) return false;
  const Duration timeout = options_.timing.election_timeout;
  const Duration hangs = now_ - staged_.front().taken;
  if (hangs < timeout / 2) return false;
  // As long as nothing commits without this disk, another leader would wait for it as well.
  const auto has_majority = [&](const auto& is_so) {
    return has_quorum(*membership().membership, [&](NodeId id) {
      const auto peer = leading()->peers.find(id);
      return peer != leading()->peers.end() && is_so(peer->second);
    });
  };
  const Instant tested = staged_.front().taken + timeout / 2;
  if (has_majority([&](const Progress& peer) { return peer.inflight.answered() >= tested; })) {
    return hangs >= timeout &&
           has_majority([&](const Progress& peer) { return is_disk_good(peer); });
  }
  if (hard_.commit == log_.last_index()) append_as_leader(Noop{});
  return false;
}

// A leader whose disk hangs still sends heartbeats, so its followers elect no other (hashicorp/raft
// #503). It hands over by itself, unless all disks are as bad, as on one that the nodes share. So
// does one whose machine is still being restored: it led only for its log.
void Core::hand_over_if_disk_is_bad() {
  Leader& leader = *leading();
  if (leader.transfer) return;
  const bool is_full = full_since_ && now_ - *full_since_ >= full_before_handover;
  if (!is_full && !restoring_ && !hangs_alone()) return;
  const NodeId successor = best_successor(true);
  if (!successor) return;
  note(NoteKind::bad_disk_hands_over, successor);
  leader.transfer = Transfer{successor, now_ + options_.timing.election_timeout};
}

}  // namespace raft::core
