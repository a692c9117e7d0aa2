#include "kvserver/input/paths.hpp"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <cctype>
#include <filesystem>
#include <system_error>

#include <libraft/detail/secrets.hpp>

namespace kv::input {

std::string shown_path(const std::string& path, std::string_view setting) {
  const std::string first = path.substr(0, path.find('/', path.find_first_not_of('/')));
  std::error_code ignored;
  const bool is_path = path.size() < 16 || std::filesystem::exists(first, ignored);
  return is_path ? path : raft::detail::hidden_secret(setting);
}

std::string quoted_for_shell(const std::string& word) {
  const bool is_plain = !word.empty() && std::ranges::all_of(word, [](unsigned char byte) {
    return std::isalnum(byte) != 0 ||
           std::string_view("-_=/.,:@+%").find(static_cast<char>(byte)) != std::string_view::npos;
  });
  return is_plain ? word : "'" + boost::replace_all_copy(word, "'", "'\\''") + "'";
}

}  // namespace kv::input
