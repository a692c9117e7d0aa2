// The way out that the errors about a node's lost or damaged files name.
#pragma once

namespace raft::util {

/// A node cannot know whether its copy is the last, so the advice begins with the other members.
inline constexpr const char* rejoin_advice =
    "if the other members have a leader, remove this member from the cluster, move its data away "
    "and let the node join again";

}  // namespace raft::util
