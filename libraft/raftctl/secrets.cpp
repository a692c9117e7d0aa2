// Keeps a secret that was given in place of a path out of the error about that path.
#include <algorithm>
#include <filesystem>

#include <libraft/settings.hpp>
#include "commands.hpp"

namespace raft::ctl {
namespace {

bool may_be_secret(const std::string& path) {
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored)) return false;
  return without_secrets(path) != path;
}

}  // namespace

// An error may have quoted, shortened or resolved the path, so any piece of the path counts.
std::string without_secret(const std::string& error, const std::string& path, const char* name) {
  if (!may_be_secret(path)) return error;
  const std::size_t piece = std::min<std::size_t>(8, path.size());
  for (std::size_t at = 0; at + piece <= path.size(); ++at) {
    if (error.find(path.substr(at, piece)) == error.npos) continue;
    return std::string("cannot open ") + name + " " + hidden_secret();
  }
  return error;
}

}  // namespace raft::ctl
