#include "replica/sleep/node_heartbeats.hpp"

#include <algorithm>
#include <utility>

namespace raft::replica {

void NodeHeartbeats::serve(const Timing& timing) {
  period_ = std::min(period_, timing.heartbeat);
  timeout_ = std::min(timeout_, timing.election_timeout);
  tick_ = std::min(tick_, timing.tick);
}

std::size_t NodeHeartbeats::ticks_per_period() const {
  return static_cast<std::size_t>(std::max<Duration::rep>(period_ / tick_ - 1, 1));
}

void NodeHeartbeats::received(NodeId from, Duration clock, Instant now) {
  discount_suspension(now);
  heard_[from] = {clock, now, now};
}

std::optional<LastHeartbeat> NodeHeartbeats::last(NodeId peer, Instant now) {
  discount_suspension(now);
  const auto found = heard_.find(peer);
  return found == heard_.end() ? std::nullopt : std::optional(found->second);
}

bool NodeHeartbeats::is_due(Instant now) {
  if (now < due_) return false;
  due_ = now + period_;
  return true;
}

bool NodeHeartbeats::is_inflow_due(Instant now) {
  if (now < inflow_due_) return false;
  inflow_due_ = now + period_;
  return true;
}

void NodeHeartbeats::bytes_arrived(NodeId from, Instant at) {
  const auto found = heard_.find(from);
  if (found == heard_.end()) return;
  found->second.silent_since = std::max(found->second.silent_since, at);
}

bool NodeHeartbeats::has_peer_fallen_silent(Instant now) {
  discount_suspension(now);
  bool has_fallen = false;
  for (auto& [peer, heard] : heard_) {
    if (now - heard.silent_since >= timeout_ && !std::exchange(heard.is_silent, true))
      has_fallen = true;
  }
  return has_fallen;
}

/// Keeps a suspension of this process from making its peers look dead, by moving each peer's
/// `silent_since` forward. Heartbeats sent during the suspension may not have been read yet.
void NodeHeartbeats::discount_suspension(Instant now) {
  const Duration gap = now - std::exchange(looked_, now).value_or(now);
  if (gap / 2 <= period_) return;
  for (auto& [peer, heard] : heard_) heard.silent_since += gap - 2 * period_;
}

}  // namespace raft::replica
