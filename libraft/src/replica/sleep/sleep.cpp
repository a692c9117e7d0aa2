#include "replica/sleep/sleep.hpp"

#include <algorithm>
#include <utility>

#include "core/quorum.hpp"
#include "protocol/features.hpp"

namespace raft::replica {

/// Whether the leader may put the group to sleep. Each responsive peer must have the whole log. Its
/// node must also be sending the heartbeats that all groups share, which continue during sleep.
///
/// An unresponsive peer normally does not prevent sleep, because it wakes the group when it
/// returns. It does prevent sleep in three cases: it is connected but lacks committed entries; it
/// is no longer a member; or it is needed for a majority.
bool Sleep::may_peers_sleep(Instant now) const {
  const core::Leader& leader = *core_.leader_state();
  const Membership& membership = *core_.membership().membership;
  if (leader.transfer || membership.is_joint() || !has(membership.version, Feature::sleep))
    return false;
  // Stay awake until the pending ReadIndex heartbeats are answered. A sleeping leader would drop
  // the replies, and the first read after waking would have to wait for the next heartbeat.
  if (leader.reads.under_way()) return false;
  if (versions_.agreed(membership) != membership.version) return false;
  for (const auto& [id, peer] : leader.peers) {
    const Member* const member = membership.find(id);
    if (member == nullptr) return false;
    if (is_gone(peer, context_.options.timing, now)) {
      if (context_.reaches(id) && peer.match < core_.commit()) return false;
      continue;
    }
    // The leader stays awake for a peer whose reply is overdue. A sleeping leader would drop the
    // reply, and would still count the peer as silent after waking.
    if (now - peer.contact.last_heard() >= 2 * context_.options.timing.heartbeat) return false;
    const std::optional<LastHeartbeat> heard = context_.last_heartbeat(id);
    if (!heard || heard->is_silent || peer.report.commit < core_.commit()) return false;
    if (!versions_.priority_of(id)) return false;  // The peer's election priority is unknown.
    if (member->promote && member->role == Role::learner) return false;
  }
  return core::has_quorum(membership, [&](NodeId id) {
    return id == core_.id() || !is_gone(leader.peers.at(id), context_.options.timing, now);
  });
}

bool Sleep::has_given_up(NodeId peer) const {
  const core::Leader* const leader = core_.leader_state();
  if (!since() || leader == nullptr) return false;
  const auto known = leader->peers.find(peer);
  return known != leader->peers.end() && is_gone(known->second, context_.options.timing, *since());
}

bool Sleep::has_outdated_health(Instant now) const {
  const core::Leader* const leader = core_.leader_state();
  const Timing& timing = context_.options.timing;
  if (!since() || leader == nullptr ||
      now - *since() < core::Pace::median_counts_for * timing.election_timeout) {
    return false;
  }
  const auto is_slow = [&](const Health& health) {
    return core::is_much_slower(health.sync_time + health.apply_delay, {}, timing.election_timeout);
  };
  return is_slow(core_.health()) || std::ranges::any_of(leader->peers, [&](const auto& item) {
           return !is_gone(item.second, timing, *since()) && is_slow(item.second.report.health);
         });
}

void Sleep::received(NodeId from, const SleepRequest& request) {
  if (from == core_.leader()) sleep_asked_ = request;
  // If this replica has failed, wake the leader. A sleeping leader would keep treating it as a
  // healthy follower.
  if (context_.has_failed()) to_wake_.push_back(from);
}

void Sleep::sleep_if_idle() {
  if (context_.has_failed() || since()) return;
  const Instant now = context_.clock.last_reading();
  if (!core_.is_leader()) {
    const std::optional<SleepRequest> asked = std::exchange(sleep_asked_, std::nullopt);
    const NodeId leader = core_.leader_at_hand();
    if (!asked || asked->term != core_.term() || !leader) return;
    const std::optional<LastHeartbeat> heard = context_.ports.driver.last_heartbeat(leader);
    const bool knows_leader = heard && !heard->is_silent && versions_.priority_of(leader);
    if (asked->last == core_.commit() && knows_leader && is_quiet_(now)) {
      context_.clock.pause(now);
    } else {
      context_.send(leader, WakeRequest{});
    }
    return;
  }
  // Stay awake for two election timeouts after the last activity. For that long, a peer may still
  // report an apply backlog that it has already cleared. A leader that slept sooner would believe
  // in that backlog until it woke up.
  //
  // `work` detects activity: it changes when the log grows or a peer applies an entry.
  std::uint64_t work = core_.log().last_index().value;
  for (const auto& [id, peer] : core_.leader_state()->peers)
    work += peer.report.health.applied.value;
  if (std::exchange(work_when_busy_, work) != work) busy_at_ = now;
  if (now - busy_at_ < 2 * context_.options.timing.election_timeout ||
      !context_.ports.driver.shares_heartbeats())
    return;
  if (!is_quiet_(now) || !may_peers_sleep(now)) return;
  context_.clock.pause(now);
  const SleepRequest request{core_.term(), core_.commit()};
  for (const auto& [id, peer] : core_.leader_state()->peers) {
    if (context_.connected.contains(id) && !is_gone(peer, context_.options.timing, now))
      context_.send(id, request);
  }
}

/// Wakes the replica, and resumes its timers where they stopped. A follower's election timer counts
/// from the last node-level heartbeat of the leader.
void Sleep::wake_up(NodeId by) {
  const std::optional<Instant> since = context_.clock.paused_since();
  if (!since) return;
  const Instant now = busy_at_ = context_.clock.resume();
  if (const core::Leader* leader = core_.leader_state()) {
    core_.stood_still(now - *since);
    for (const auto& [id, peer] : leader->peers) to_wake_.push_back(id);
  } else {
    const std::optional<LastHeartbeat> heard = context_.ports.driver.last_heartbeat(core_.leader());
    core_.stood_still(std::max(heard ? heard->silent_since : now, *since) - *since);
    if (heard) context_.leader_clock.heard(core_.term(), heard->clock, heard->at);
    to_wake_.push_back(core_.leader());
  }
  if (by != core_.leader()) {
    core_.await_first_answers(now);
  }
  std::erase(to_wake_, by);
  context_.wake();
}

/// Sends a WakeRequest to each peer in `to_wake_`. It does so even if this replica has failed,
/// because sleeping peers would never notice the failure.
void Sleep::wake_peers() {
  for (const NodeId peer : std::exchange(to_wake_, {})) context_.send(peer, WakeRequest{});
}

}  // namespace raft::replica
