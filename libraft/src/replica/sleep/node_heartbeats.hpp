// Tracks node-level heartbeats. One heartbeat between two nodes replaces the Raft heartbeats of all
// their idle (sleeping) groups.
#pragma once

#include <map>
#include <optional>

#include <libraft/options.hpp>
#include "replica/ports.hpp"

namespace raft::replica {

class NodeHeartbeats {
 public:
  /// Registers a group's timing. The shortest intervals of all registered groups apply.
  void serve(const Timing& timing);

  /// Visiting every group on every tick is costly, so a node with many groups visits each only once
  /// in N ticks. Returns the largest allowed N: the heartbeat interval in ticks, minus one as a
  /// margin. The result is at least 1.
  std::size_t ticks_per_period() const;

  void received(NodeId from, Duration clock, Instant now);
  /// Records any incoming bytes as a sign that the peer is alive. Its next heartbeat may be queued
  /// behind a large message.
  void bytes_arrived(NodeId from, Instant at);
  /// Call this when the connection to the peer has closed or was replaced.
  void forget(NodeId peer) { heard_.erase(peer); }
  /// The peer's last heartbeat on its present connection.
  std::optional<LastHeartbeat> last(NodeId peer, Instant now);

  /// Whether it is time to send this node's heartbeats.
  bool is_due(Instant now);
  /// Whether it is time to tell the groups about recent incoming traffic from their peers.
  bool is_inflow_due(Instant now);
  /// Whether a peer has been silent for an election timeout. Returns true only once for each period
  /// of silence.
  bool has_peer_fallen_silent(Instant now);

 private:
  void discount_suspension(Instant now);

  Duration period_ = Duration::max();
  Duration tick_ = Duration::max();
  Duration timeout_ = Duration::max();
  Instant due_{};
  Instant inflow_due_{};
  std::optional<Instant> looked_;
  std::map<NodeId, LastHeartbeat> heard_;
};

}  // namespace raft::replica
