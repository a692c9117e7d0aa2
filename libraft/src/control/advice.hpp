// Commands that raftctl prints for the operator to copy into a shell.
#pragma once

#include <string>

#include <libraft/membership.hpp>
#include <libraft/types.hpp>

namespace raft::control {

/// Stands for the data directory of another node, which this node does not know.
inline constexpr const char* other_directory = "DIRECTORY";

/// Returns the command that lets node `id` join the group through the other `members`.
std::string join_command(const std::string& id, ClusterId cluster, GroupId group,
                         const Membership& members);

}  // namespace raft::control
