// Mount points: those that are mounted, and those that should be.
#pragma once

#include <string>

#include <libraft/error.hpp>

namespace raft::node {

/// Whether something is mounted on this folder, which is no link. Bind mounts count too.
bool is_mount_point(const std::string& folder);

/// Errors: stopped if the absolute path, which need not exist, lies below a mount point
/// that `fstab` lists and that is not mounted. The detail names the line.
Result<void> check_mounted(const std::string& path, const std::string& fstab = "/etc/fstab");

}  // namespace raft::node
