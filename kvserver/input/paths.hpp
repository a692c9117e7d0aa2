// Keeps a key or token out of messages when the user has given it in place of its file's path.
#pragma once

#include <string>

namespace kv::input {

/// Returns `path` if it has fewer than 16 bytes, or begins with a folder or file that exists.
/// Otherwise returns a placeholder. The root does not count, since base64 may begin with a slash.
std::string shown_path(const std::string& path);

}  // namespace kv::input
