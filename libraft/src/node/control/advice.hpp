// What raftctl advises: commands to copy into a shell, and recipes of the manual.
#pragma once

#include <string>

#include <libraft/membership.hpp>
#include <libraft/types.hpp>

namespace raft::control {

/// Stands for the data directory of another node, which this node does not know.
inline constexpr const char* other_directory = "DIRECTORY";

/// Advice names a recipe wherever the right step depends on other nodes or groups.
namespace recipe {
inline constexpr const char* replace = R"("Replace a lost disk" in operating.md)";
inline constexpr const char* recover = R"("Recover from a lost majority" in operating.md)";
inline constexpr const char* restore = R"("Back up and restore" in operating.md)";
inline constexpr const char* second_cluster = R"("End a second cluster" in operating.md)";
inline constexpr const char* fatal_command = R"("Get past a fatal command" in operating.md)";
inline constexpr const char* move_group = R"("Moving a shard" in groups.md)";
}  // namespace recipe

/// Returns the command that lets node `id` join the group through the other `members`.
std::string join_command(const std::string& id, ClusterId cluster, GroupId group,
                         const Membership& members);

}  // namespace raft::control
