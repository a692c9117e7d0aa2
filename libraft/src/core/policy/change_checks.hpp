// Checks whether a membership change would leave the group unable to make progress. Safety does not
// depend on it, and a forced change skips it.
#pragma once

#include <optional>

#include "core/leader.hpp"
#include "core/policy/leader_view.hpp"
#include "core/reasons.hpp"

namespace raft::core {

/// Returns why the leader refuses to append the membership `next`, or nullopt if it may.
std::optional<Objection> objection_to_change(const Membership& next, const LeaderView& view);

/// Whether the leader `own` stays in the joint membership, because it would give up its vote to
/// voters that cannot elect a successor.
bool waits_for_successor(const Leader& leader, NodeId own, const LoggedMembership& joint);

}  // namespace raft::core
