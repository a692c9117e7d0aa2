// Finds the messages that a node ignores: those that a non-member sends although only members may,
// and those of members that contradict this node's log. Raft's safety does not depend on it,
// because to ignore a message is like losing it. It limits the harm of strangers and of disks that
// lost data.
//
// Core reports suspect senders in Ready::accusations, and the replica decides what follows.
#pragma once

#include "core/leader.hpp"
#include "core/log.hpp"
#include "protocol/message.hpp"

namespace raft::core {

/// What the receiver of a message knows.
struct ReceiverView {
  const Log& log;
  const HardState& hard;
  const Leader* leading;  ///< Null unless the receiver leads.
  NodeId leader;          ///< The leader of its term; 0: not known.
  bool has_leader_now;    ///< A leader is alive, so no stranger is accepted in its place.
  bool was_named;         ///< See OwnMembership::was_named().
};

/// The membership in force names the node, or the committed one does, or it is about to leave.
bool is_known(NodeId id, const Log& log, Index commit, const Leader* leading);

/// Whether the sender may send this message. See Core::receive() for `is_proven`.
bool is_believed(const Message& message, bool is_proven, const ReceiverView& view);

/// Whether a follower can have sent this answer to the leader, whose log ends at `last`.
bool is_possible(const PeerMark& mark, Index match, const Leader& leader, Index last);

/// Whether this log has committed another entry at the index of `entry`.
bool differs_from_committed(EntryId entry, const Log& log, Index commit);

}  // namespace raft::core
