// The log line that tells the operator of a change of the voters or learners.
#pragma once

#include <optional>
#include <string>

#include <libraft/membership.hpp>

namespace raft::replica {

/// Returns the line that node `self` logs when `after` is committed, or nullopt if it logs none.
///
/// A joint membership already has the new roles, so the entry that ends it gets no second line.
/// There is also no line for a group's first membership, or for a change from before `self` joined.
std::optional<std::string> line_for_change(const Membership& before, const LoggedMembership& after,
                                           NodeId self, InstanceId instance);

}  // namespace raft::replica
