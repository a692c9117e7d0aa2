// The timers of a replica stand still while its group is idle, and the heartbeats of the nodes
// stand in for the group's own. They also stand still while the process is suspended.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "replica/context.hpp"
#include "replica/members/versions.hpp"

namespace raft::replica {

class Sleep {
 public:
  /// Whether nothing is under way in the replica that needs ticks.
  using IsQuiet = std::function<bool(Instant)>;

  Sleep(Context& context, const Versions& versions, IsQuiet is_quiet)
      : context_(context), versions_(versions), is_quiet_(std::move(is_quiet)) {}

  /// Returns the present time. Every call of the core takes its time from here.
  Instant now();
  /// What now() has returned last while the replica was awake.
  Instant last_look() const { return looked_at_clock_; }
  /// Returns when the replica fell asleep, or nothing if it is awake.
  const std::optional<Instant>& since() const { return asleep_since_; }

  /// Whether this leader fell asleep without the peer, which must wake it when it is back.
  bool has_given_up(NodeId peer) const;

  /// Whether this leader fell asleep with a member that was slow, and has slept until that member
  /// has forgotten it. Members report their health only while the group is awake.
  bool has_outdated_health(Instant now) const;

  /// `by` is a peer that is awake already, and so needs no waking.
  void wake_up(NodeId by = {});
  /// A request keeps the group awake for a while. Returns now().
  Instant request_arrived() { return busy_at_ = now(); }
  void received(NodeId from, const SleepRequest& request);
  /// Cancels the leader's request to sleep, because another message has followed it.
  void forget_request() { sleep_asked_.reset(); }

  /// The replica calls this at the beginning of a turn.
  void wake_peers();
  /// The replica calls this at the end of a turn, when the core has nothing left to do.
  void sleep_if_idle();

 private:
  bool may_peers_sleep(Instant now) const;

  Context& context_;
  core::Core& core_ = context_.core;
  const Versions& versions_;
  const IsQuiet is_quiet_;

  Instant looked_at_clock_ = core_.now();
  std::optional<Instant> asleep_since_;
  std::optional<SleepRequest> sleep_asked_;  ///< The leader's request in this turn.
  std::vector<NodeId> to_wake_;
  Instant busy_at_{};                 ///< The last request, entry, apply on a peer, or waking.
  std::uint64_t work_when_busy_ = 0;  ///< The sum of the last index and the peers' applied ones.
};

/// Whether a leader has not heard the peer for an election timeout.
inline bool is_gone(const core::Progress& peer, const Timing& timing, Instant now) {
  return now - peer.last_heard >= timing.election_timeout;
}

}  // namespace raft::replica
