// The wording of the errors that several parts of a node report.
#pragma once

#include <string>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/types.hpp>

namespace raft::replica {

/// The refusal of a node with another data directory than the member of its id.
std::string id_is_taken(const Member& by);

/// Says that `node` was removed. Group 0 is the only one of most clusters, and is not named.
std::string was_removed(const std::string& node, GroupId group);

/// The error for each attempt to start or create a deleted group.
Error was_deleted(GroupId group);

}  // namespace raft::replica
