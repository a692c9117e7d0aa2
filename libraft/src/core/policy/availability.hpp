// Judges which members a leader can count on. Safety does not depend on it: the answers only
// refuse or delay changes of members, writes and snapshots.
#pragma once

#include <map>
#include <optional>

#include "core/policy/leader_view.hpp"
#include "core/reasons.hpp"

namespace raft::core {

/// Whether a write needs free disk space. Deletes and changes of members need none.
enum class Space : bool { not_needed, needed };

/// Returns why the node is unavailable to the leader, or nullopt if it is available.
std::optional<Obstacle> why_absent(NodeId id, const LeaderView& view);
/// Returns why the member's state machine has no usable state, or nullopt if it has one.
std::optional<Obstacle> why_stateless(NodeId id, const LeaderView& view);
/// Returns the reason why the member cannot append a new entry, or nullopt if it can.
std::optional<Obstacle> why_cannot_write(NodeId id, Space space, const LeaderView& view);

/// Whether the node was short of disk space at its last report, however old that is.
bool is_short_of_space(NodeId id, const LeaderView& view);
/// Whether a majority is not short of disk space. It is asked for each write, and so needs no view.
bool majority_has_space(const Membership& membership, const std::map<NodeId, Progress>& peers,
                        NodeId leader, bool is_leader_full);

/// Whether this peer, which needs a snapshot, is a voter that writes are waiting for: the voters
/// that can write are no majority, but would be one with those that only lack a snapshot.
bool majority_needs(NodeId lagging, const LeaderView& view);

inline std::optional<Obstacle> obstacle_if(bool holds, Obstacle obstacle) {
  return holds ? std::optional(obstacle) : std::nullopt;
}

}  // namespace raft::core
