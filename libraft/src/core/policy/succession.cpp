#include "core/policy/succession.hpp"

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "core/quorum.hpp"

namespace raft::core {
namespace {

/// How long a leader's disk must be full before it transfers leadership. Nodes check their disk
/// space only once a second, so a peer that shares the full disk needs this time to notice.
constexpr Duration full_before_handover = std::chrono::seconds(2);

/// For how many election timeouts a leader must be slow before it transfers leadership. Each such
/// transfer doubles the wait, up to `slow_doublings_max` times.
constexpr int slow_before_handover = 4;
/// The doubled wait is reset after this many election timeouts without a doubling.
constexpr int handovers_forgotten_after = 240;

constexpr int slow_doublings_max = 4;

bool is_silent(const Progress& peer, const LeaderView& view) {
  return peer.contact.is_silent(view.now, view.election_timeout);
}

/// Whether the peer acknowledges its appends in time.
bool writes_promptly(const Progress& peer, const LeaderView& view) {
  return peer.state == Progress::State::replicate &&
         peer.inflight.is_prompt(view.election_timeout, view.now);
}

Duration lag_of(const Health& health) { return health.sync_time + health.apply_delay; }

/// Whether the peers that satisfy `is_so` make a majority without the leader.
template <class Predicate>
bool others_suffice(const LeaderView& view, Predicate is_so) {
  return has_quorum(view.membership, [&](NodeId id) {
    const auto peer = view.peers.find(id);
    return peer != view.peers.end() && is_so(peer->second);
  });
}

template <class Predicate>
NodeId best_of(const LeaderView& view, Predicate is_better_off) {
  NodeId best;
  std::tuple<bool, bool, bool, bool, bool, Duration::rep, Index> best_rank;
  for (const auto& [id, peer] : view.peers) {
    const Member* member = view.membership.find(id);
    if (member == nullptr || !view.membership.is_voter(id)) continue;
    // Skip a voter that is being removed, unless the leader's state is damaged. A damaged leader
    // cannot send snapshots, so the new voters may need the outgoing voter to lead and send them.
    const bool stays = member->role == Role::voter;
    if (!stays && view.own.state != Health::State::healing) continue;
    if (is_silent(peer, view) || !peer.report.health.can_lead() || !is_better_off(peer)) continue;
    const Duration::rep lags = lag_of(peer.report.health) / (view.election_timeout / 5);
    const std::tuple rank(lags == 0, !peer.report.is_full && writes_promptly(peer, view),
                          id != view.unwilling, stays, std::ranges::count(view.avoided, id) == 0,
                          -lags, peer.match);
    if (!best || rank > best_rank) {
      best = id;
      best_rank = rank;
    }
  }
  return best;
}

/// Whether the peer's disk is much faster than the leader's. Only a peer that is receiving entries
/// qualifies. An idle peer's sync time may look good even if it shares the leader's slow disk.
bool has_quicker_disk(const Progress& peer, const LeaderView& view) {
  return peer.report.health.sync_time > Duration{0} && peer.state == Progress::State::replicate &&
         !is_silent(peer, view) &&
         is_much_slower(view.own.sync_time, peer.report.health.sync_time, view.election_timeout);
}

bool is_machine_stuck(const LeaderView& view) {
  return view.now - view.applying_since.value_or(view.now) >= view.election_timeout;
}

bool has_quicker_machine(const Progress& peer, const LeaderView& view) {
  const Health& own = view.own;
  // If the leader is stuck applying an entry, require the peer to have applied that entry already.
  // Otherwise the peer may get stuck on it too.
  const Index proof = is_machine_stuck(view) ? own.applied.next() : own.applied;
  return peer.report.health.state == Health::State::serving && !peer.report.health.declines &&
         peer.report.health.applied >= proof && !is_silent(peer, view) &&
         is_much_slower(own.apply_delay, peer.report.health.apply_delay, view.election_timeout);
}

bool has_quicker_machines(const LeaderView& view) {
  // One voter with a faster state machine is enough. Only the leader, not a majority, must apply a
  // command before it is answered.
  return std::ranges::any_of(view.peers, [&](const auto& item) {
    return view.membership.is_voter(item.first) && has_quicker_machine(item.second, view);
  });
}

/// Whether transferring leadership to `peer` would relieve the leader's `trouble`. If the leader
/// has no usable state, any peer qualifies.
bool is_remedy(const Progress& peer, Trouble trouble, const LeaderView& view) {
  if (trouble == Trouble::no_machine) return true;
  if (peer.report.is_full && !view.full_since) return false;
  if (is_much_slower(lag_of(peer.report.health), lag_of(view.own), view.election_timeout)) {
    return false;
  }
  switch (trouble) {
    case Trouble::slow_disk:
      return has_quicker_disk(peer, view);
    case Trouble::stuck_machine:
      // A peer with a long apply delay is no better. It may merely have finished the same backlog a
      // little sooner than the leader.
      if (peer.report.health.apply_delay >= view.election_timeout) return false;
      [[fallthrough]];
    case Trouble::slow_machine:
      return has_quicker_machine(peer, view) && 2 * lag_of(peer.report.health) <= lag_of(view.own);
    case Trouble::full_disk:
      return !peer.report.is_full && writes_promptly(peer, view);
    default:
      return writes_promptly(peer, view);
  }
}

/// Whether enough followers to form a majority have written while the leader's disk hangs. Each
/// must have answered an append that was sent at least half an election timeout after the hang
/// began. Earlier appends prove nothing, because the followers may share the leader's disk.
bool are_disks_tested(const LeaderView& view, Instant hangs_since) {
  const Instant tested = hangs_since + view.election_timeout / 2;
  return others_suffice(view,
                        [&](const Progress& peer) { return peer.inflight.answered() >= tested; });
}

/// Whether the leader's disk hangs while a majority of the voters can still write. Without such a
/// majority, a leadership transfer is useless, because commits would still wait for the hanging
/// disk.
bool is_disk_stuck_alone(const LeaderView& view) {
  const Instant since = view.writing_since.value_or(view.now);
  return view.now - since >= view.election_timeout && are_disks_tested(view, since) &&
         others_suffice(view, [&](const Progress& peer) {
           return !peer.report.is_full && writes_promptly(peer, view);
         });
}

}  // namespace

bool is_much_slower(Duration own, Duration other, Duration election_timeout) {
  return own >= election_timeout / 5 && own / 4 >= other;
}

NodeId best_successor(const LeaderView& view) {
  return best_of(view, [](const Progress&) { return true; });
}

std::optional<Objection::Kind> objection_to(NodeId target, const LeaderView& view) {
  const Progress& peer = view.peers.at(target);
  if (is_silent(peer, view)) return Objection::Kind::target_silent;
  if (!peer.report.health.has_machine()) return Objection::Kind::target_stateless;
  if (peer.report.health.declines) return Objection::Kind::target_declines;
  if (view.own.can_lead() &&
      is_much_slower(lag_of(peer.report.health), lag_of(view.own), view.election_timeout)) {
    return Objection::Kind::target_slow;
  }
  return std::nullopt;
}

Succession::Advice Succession::advise(const LeaderView& view) {
  const Instant now = view.now;
  if (now - doubled_at_ > handovers_forgotten_after * view.election_timeout) doublings_ = 0;
  // This node leads still or again, and no other has led since its handover.
  const bool has_failed = std::exchange(has_left_for_space_, false);
  if (has_failed) double_wait(now);
  const Duration wait = view.election_timeout * (1 << doublings_);
  if (has_failed) full_again_at_ = now + wait;
  const bool is_full = now - view.full_since.value_or(now) >= full_before_handover;
  const std::optional<Trouble> slowness = lasting_slowness(view);
  const bool is_late = now - view.applying_since.value_or(now) >= wait;
  const std::pair<bool, Trouble> troubles[] = {
      {!view.own.can_lead(), Trouble::no_machine},
      {is_full && now >= full_again_at_, Trouble::full_disk},
      {is_disk_stuck_alone(view), Trouble::stuck_disk},
      {is_late && !view.is_under_load, Trouble::stuck_machine},
      {slowness.has_value(), slowness.value_or(Trouble::slow_disk)}};
  for (const auto& found : troubles) {
    const Trouble trouble = found.second;
    if (!found.first || (trouble >= Trouble::stuck_disk && !view.hand_over_when_slow)) continue;
    const NodeId to =
        best_of(view, [&](const Progress& peer) { return is_remedy(peer, trouble, view); });
    if (!to) continue;
    if (trouble >= Trouble::stuck_machine) double_wait(now);
    has_left_for_space_ = trouble == Trouble::full_disk;
    slow_for_ = {};
    return {Handover{to, trouble, view.own}};
  }
  const Instant since = view.writing_since.value_or(now);
  return {std::nullopt, view.hand_over_when_slow && now - since >= view.election_timeout / 2 &&
                            !are_disks_tested(view, since)};
}

void Succession::double_wait(Instant now) {
  doublings_ = std::min(doublings_ + 1, slow_doublings_max);
  doubled_at_ = now;
}

std::optional<Trouble> Succession::lasting_slowness(const LeaderView& view) {
  const Instant now = view.now;
  const Duration timeout = view.election_timeout;
  const bool has_slow_disk =
      others_suffice(view, [&](const Progress& peer) { return has_quicker_disk(peer, view); });
  const bool is_slow = has_slow_disk || has_quicker_machines(view);
  const Duration needed = timeout * (slow_before_handover << doublings_);
  // `slow_for_` grows while the leader is slow and shrinks otherwise. Ignore a gap of an election
  // timeout or more between calls: the group was quiescent, the process was suspended, or another
  // node was the leader.
  const Duration passed = now - std::exchange(advised_at_, now);
  if (passed < timeout) slow_for_ += is_slow ? passed : -passed;
  slow_for_ = std::clamp(slow_for_, Duration{0}, needed);
  if (!is_slow || slow_for_ < needed) return std::nullopt;
  // The latency estimate stays high for a while after the slowness has ended. So also require that
  // a write or an apply is delayed right now.
  const auto since = has_slow_disk ? view.writing_since : view.applying_since;
  if (now - since.value_or(now) < timeout / 10) return std::nullopt;
  return has_slow_disk ? Trouble::slow_disk : Trouble::slow_machine;
}

}  // namespace raft::core
