// Keeps a secret that was given in place of a path out of the error about that path.
#include <algorithm>
#include <filesystem>

#include "commands.hpp"

namespace raft::ctl {
namespace {

/// Whether the text is long, has no extension, and is hexadecimal or has the many capitals of
/// base64.
bool looks_random(const std::string& text) {
  const auto capitals = std::ranges::count_if(text, [](char c) { return c >= 'A' && c <= 'Z'; });
  return text.size() >= 16 && text.find('.', text.size() - 8) == text.npos &&
         (capitals >= 5 || text.find_first_not_of("0123456789abcdefABCDEF") == text.npos);
}

bool may_be_secret(const std::string& path) {
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored)) return false;
  const auto has = [&](const char* part) { return path.find(part) != path.npos; };
  if (has("-----") || has("://") || (has("@") && path.find(':') < path.rfind('@'))) return true;
  return looks_random(path) && !std::filesystem::exists(path.substr(0, path.find('/', 1)), ignored);
}

}  // namespace

// An error may have quoted, shortened or resolved the path, so any piece of the path counts.
std::string without_secret(const std::string& error, const std::string& path, const char* name) {
  if (!may_be_secret(path)) return error;
  const std::size_t piece = std::min<std::size_t>(8, path.size());
  for (std::size_t at = 0; at + piece <= path.size(); ++at) {
    if (error.find(path.substr(at, piece)) == error.npos) continue;
    return std::string("cannot open ") + name + " " + control::not_shown;
  }
  return error;
}

}  // namespace raft::ctl
