// One heartbeat for each pair of nodes, which stands in for those of all groups that sleep.
#pragma once

#include <map>
#include <optional>

#include <libraft/options.hpp>
#include "replica/ports.hpp"

namespace raft::replica {

class NodeHeartbeats {
 public:
  /// Keeps the shortest heartbeat and election timeout of all groups.
  void serve(const Timing& timing);

  /// The ticks that fit between two heartbeats with one to spare; at least 1.
  std::size_t ticks_per_period() const;

  void received(NodeId from, Duration clock, Instant now);
  /// Arriving bytes count as contact, since the peer's next heartbeat may be queued after them.
  void bytes_arrived(NodeId from, Instant at);
  /// The connection has ended, or was replaced.
  void forget(NodeId peer) { heard_.erase(peer); }
  /// The peer's last heartbeat on its present connection.
  std::optional<LastHeartbeat> last(NodeId peer, Instant now);

  /// Whether it is time to send this node's heartbeats.
  bool is_due(Instant now);
  /// Whether it is time to tell the groups whose bytes have arrived.
  bool is_inflow_due(Instant now);
  /// Whether a peer has been silent for an election timeout. Each silence is reported once.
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
