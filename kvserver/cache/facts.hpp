// The state of a node and its cache at one moment.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include <libraft/status.hpp>
#include "kvserver/kv/records.hpp"

namespace kv {

/// The input data for the status, health and metrics responses.
struct Facts {
  raft::Status status;
  raft::TransportStatus transport;
  raft::NodeIdentity identity;
  State state;
  std::uint64_t data_bytes_max = 0;  ///< The data limit that this node sets when it leads.
  std::uint64_t hits = 0;            ///< Reads on this node that found their key.
  std::uint64_t misses = 0;          ///< Reads on this node that did not find their key.
  std::uint64_t watchers = 0;
  std::uint64_t watch_overflows = 0;
  /// The free space on the log's disk or the store's disk, whichever has less.
  std::optional<std::uint64_t> free_bytes{};
  raft::Duration uptime{0};
  bool draining = false;
  /// The node is replaying its log after a start, so the store's totals are still too low.
  bool is_replaying = false;
  bool is_current = false;  ///< A linearizable read has just succeeded on this node.
  bool lacks_room = false;  ///< An evictable key was recently refused for lack of space.

  /// Whether writes that add data are refused because of the data size limit (--max-data).
  bool is_full() const { return state.full != 0 || lacks_room; }
};

/// Returns the members that are unresponsive, even if their connections are open. A leader uses the
/// time since its last contact with each peer. A follower also uses the results of probing the
/// other members.
inline std::vector<raft::NodeId> silent_members(const raft::Status& status) {
  std::vector<raft::NodeId> silent;
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.since_contact > std::chrono::seconds(3)) silent.push_back(peer.id);
  }
  if (status.role == raft::RoleNow::leader) return silent;
  for (const raft::MemberVersion& member : status.member_versions) {
    if (member.is_silent) silent.push_back(member.id);
  }
  return silent;
}

}  // namespace kv
