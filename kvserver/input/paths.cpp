#include "kvserver/input/paths.hpp"

#include <filesystem>
#include <system_error>

namespace kv::input {

std::string shown_path(const std::string& path) {
  const std::string first = path.substr(0, path.find('/', path.find_first_not_of('/')));
  std::error_code ignored;
  const bool is_path = path.size() < 16 || std::filesystem::exists(first, ignored);
  return is_path ? path : "(not shown, since it may be a secret)";
}

}  // namespace kv::input
