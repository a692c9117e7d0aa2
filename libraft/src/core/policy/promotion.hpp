// Chooses the learners that a leader promotes on its own. Safety does not depend on it, because a
// promotion is a change of members like any other.
#pragma once

#include <functional>
#include <vector>

#include "core/policy/leader_view.hpp"

namespace raft::core {

/// Returns the learners that are meant to vote, have caught up, and would be of use as voters.
std::vector<NodeId> learners_to_promote(const LeaderView& view);

/// Returns the learners that are not promoted because they decline to lead.
std::vector<NodeId> waiting_learners(const Membership& membership,
                                     const std::function<bool(NodeId)>& declines);

}  // namespace raft::core
