// An idle group sleeps: its timers stand still, and the heartbeats of its nodes stand in for its
// own.
#include <utility>

#include "core/quorum.hpp"
#include "replica/replica.hpp"

namespace raft::replica {

/// Nothing is under way that needs ticks.
bool Replica::is_quiet(Instant now) const {
  const Index last = core_.log().last_index();
  return core_.commit() == last && reached_ == last && !core_.waits_for_disk() &&
         callers_.only_wait() && callers_.all(Awaited::comparison).empty() &&
         callers_.all(Awaited::ruling).empty() && !stopping_ &&
         (is_address_told_ || self_.address.empty()) && machine_.state().is_idle() &&
         files_queue_.is_idle() && snapshots_.is_idle() && compaction_.is_idle() &&
         sender_.is_idle() && receiver_.is_idle() && !preference_.outranks_leader() &&
         !needs_to_wake(now);
}

/// The host asks a sleeping replica this once a second.
bool Replica::needs_to_wake(Instant now) const {
  return shortage() || machine_.has_trouble() || !comparisons_.is_idle(now);
}

bool Replica::is_gone(const core::Progress& peer, Instant now) const {
  return now - peer.last_heard >= options_.timing.election_timeout;
}

/// Each peer has the whole log and sends node heartbeats, or is gone and will speak up when it is
/// back.
bool Replica::may_peers_sleep(Instant now) const {
  const core::Leader& leader = *core_.leader_state();
  const Membership& membership = *core_.membership().membership;
  if (leader.transfer || membership.is_joint() || membership.version.library < 2) return false;
  // Its answers would be dropped, and the first read after the sleep would wait for a heartbeat.
  if (leader.reads.under_way()) return false;
  if (versions_.agreed(membership) != membership.version) return false;
  for (const auto& [id, peer] : leader.peers) {
    const Member* const member = membership.find(id);
    if (member == nullptr) return false;
    if (is_gone(peer, now)) {
      if (connected_.contains(id) && peer.match < core_.commit()) return false;
      continue;
    }
    // Answers that come during the sleep are dropped, and its silence goes on afterwards.
    if (now - peer.last_heard >= 2 * options_.timing.heartbeat) return false;
    const std::optional<LastHeartbeat> heard = ports_.driver.last_heartbeat(id);
    if (!heard || heard->is_silent || peer.commit_known < core_.commit()) return false;
    if (!versions_.priority_of(id)) return false;  // Its versions are still to be asked for.
    if (member->promote && member->role == Role::learner) return false;
  }
  return core::has_quorum(
      membership, [&](NodeId id) { return id == self_.id || !is_gone(leader.peers.at(id), now); });
}

/// At the end of a turn, when the core has nothing left to do.
void Replica::sleep_if_idle() {
  if (failure_ || asleep_since_) return;
  const Instant now = looked_at_clock_;
  if (!core_.is_leader()) {
    const std::optional<SleepRequest> asked = std::exchange(sleep_asked_, std::nullopt);
    const NodeId leader = core_.leader_at_hand();
    if (!asked || asked->term != core_.term() || !leader) return;
    const std::optional<LastHeartbeat> heard = ports_.driver.last_heartbeat(leader);
    const bool knows_leader = heard && !heard->is_silent && versions_.priority_of(leader);
    if (asked->last == core_.commit() && knows_leader && is_quiet(now)) {
      asleep_since_ = now;
    } else {
      ports_.transport.send(group(), ServiceMessage{self_.id, leader, WakeRequest{}});
    }
    return;
  }
  const Index last = core_.log().last_index();
  if (std::exchange(last_when_busy_, last) != last) busy_at_ = now;
  if (now - busy_at_ < 2 * options_.timing.election_timeout || !ports_.driver.shares_heartbeats())
    return;
  if (!is_quiet(now) || !may_peers_sleep(now)) return;
  asleep_since_ = now;
  const SleepRequest request{core_.term(), core_.commit()};
  for (const auto& [id, peer] : core_.leader_state()->peers) {
    if (connected_.contains(id) && !is_gone(peer, now))
      ports_.transport.send(group(), ServiceMessage{self_.id, id, request});
  }
}

/// The timers go on from where they stood: on a follower, as of the last heartbeat of the leader's
/// node.
void Replica::wake_up(NodeId by) {
  const std::optional<Instant> since = std::exchange(asleep_since_, std::nullopt);
  if (!since) return;
  const Instant now = busy_at_ = looked_at_clock_ = ports_.driver.now();
  if (const core::Leader* leader = core_.leader_state()) {
    core_.stood_still(now - *since);
    for (const auto& [id, peer] : leader->peers) to_wake_.push_back(id);
  } else {
    const std::optional<LastHeartbeat> heard = ports_.driver.last_heartbeat(core_.leader());
    core_.stood_still(std::max(heard ? heard->silent_since : now, *since) - *since);
    if (heard) leader_clock_.heard(core_.term(), heard->clock, heard->at);
    to_wake_.push_back(core_.leader());
  }
  std::erase(to_wake_, by);
  wake();
}

/// Also after a failure, of which sleeping peers would never learn otherwise.
void Replica::wake_peers() {
  for (const NodeId peer : std::exchange(to_wake_, {})) {
    if (ports_.transport.version_with(peer) < 2) continue;
    ports_.transport.send(group(), ServiceMessage{self_.id, peer, WakeRequest{}});
  }
}

}  // namespace raft::replica
