// Puts an idle group to sleep: the replica's timers pause, and node-level heartbeats replace the
// group's own.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "replica/context.hpp"
#include "replica/versions.hpp"

namespace raft::replica {

class Sleep {
 public:
  /// Returns true if the replica has no work in progress that needs ticks.
  using IsQuiet = std::function<bool(Instant)>;

  Sleep(Context& context, const Versions& versions, IsQuiet is_quiet)
      : context_(context), versions_(versions), is_quiet_(std::move(is_quiet)) {}

  /// Returns when the replica fell asleep, or nothing if it is awake.
  const std::optional<Instant>& since() const { return context_.clock.paused_since(); }

  /// Whether the peer was unresponsive when this leader fell asleep. Any message from such a peer
  /// must wake the leader.
  bool has_given_up(NodeId peer) const;

  /// Whether this sleeping leader must wake to check if a slow member has recovered. Members report
  /// their health only while awake. True if a member's last report showed slow syncs or applies,
  /// and the leader has slept long enough for that report to expire.
  bool has_outdated_health(Instant now) const;

  /// Wakes this replica. A leader then wakes its peers, and a follower its leader. The peer `by` is
  /// left out, because it is already awake.
  void wake_up(NodeId by = {});
  /// Notes a request, which keeps the group awake for a while. Returns the current time.
  Instant request_arrived() { return busy_at_ = context_.clock.now(); }
  void received(NodeId from, const SleepRequest& request);
  /// Discards the leader's pending SleepRequest. Called when a later message makes it obsolete.
  void forget_request() { sleep_asked_.reset(); }

  /// Sends the pending WakeRequests. The replica calls this first in each event loop iteration.
  void wake_peers();
  /// Called at the end of each event loop iteration, when the core has nothing left to do.
  void sleep_if_idle();

 private:
  bool may_peers_sleep(Instant now) const;

  Context& context_;
  core::Core& core_ = context_.core;
  const Versions& versions_;
  const IsQuiet is_quiet_;

  /// The leader's request to sleep, if one has arrived in this event loop iteration.
  std::optional<SleepRequest> sleep_asked_;
  std::vector<NodeId> to_wake_;
  /// When the group was last active: a request arrived, the log grew, a peer applied an entry, or
  /// the replica woke up.
  Instant busy_at_{};
  /// The last log index plus all peers' applied indexes. A change of this sum reveals activity.
  std::uint64_t work_when_busy_ = 0;
};

/// Whether a leader has not heard from the peer for an election timeout.
inline bool is_gone(const core::Progress& peer, const Timing& timing, Instant now) {
  return now - peer.contact.last_heard() >= timing.election_timeout;
}

}  // namespace raft::replica
