// The files that do not keep a folder of a node from being empty.
#pragma once

#include <string_view>

namespace raft::util {

/// Begins the name of a folder with the files of a replaced node.
inline constexpr const char* set_aside_prefix = "replaced-";

/// Whether a file or folder of this name holds none of the node's data. A disk keeps these when it
/// gets a new node: the files of its file system and its quotas, the reserve for a full disk, and
/// what a replacement has set aside.
constexpr bool is_ignored_file(std::string_view name) {
  return name == "reserve" || name == "lost+found" || name.starts_with('.') ||
         name.starts_with("aquota.") || name.starts_with(set_aside_prefix);
}

}  // namespace raft::util
