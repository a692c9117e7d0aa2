#include "kvserver/input/paths.hpp"

#include <algorithm>
#include <boost/algorithm/string/case_conv.hpp>
#include <boost/algorithm/string/replace.hpp>
#include <cctype>
#include <filesystem>
#include <system_error>

#include <libraft/settings.hpp>
#include "kvserver/input/characters.hpp"

namespace kv::input {
namespace {

// Unicode's blocks of spaces and punctuation, and the byte order mark.
bool is_typographic(std::uint32_t code) {
  return (code >= 0xa0 && code < 0xc0) || (code >= 0x2000 && code < 0x2070) ||
         (code >= 0x3000 && code < 0x3005) || code == 0xfeff;
}

std::string slip_in_new_name(std::string_view name) {
  for (bool is_first = true; !name.empty(); is_first = false) {
    const auto [bytes, known] = take_character(name);
    const std::uint32_t code = known.value_or(0xfffd);  // Perhaps a letter of another encoding.
    if (is_control(code) || is_typographic(code)) {
      return "it has the character U+" + boost::to_upper_copy(hexadecimal(code, 4));
    }
    if (code == '$') return "a $ is not expanded here";
    const bool is_mark = code < 0x80 && std::isalnum(static_cast<int>(code)) == 0 && code != '_';
    if (is_mark && (name.empty() || (is_first && code != '.'))) {
      return std::string("a name in it ") + (is_first ? "begins" : "ends") + " with '" +
             std::string(bytes) + "'";
    }
  }
  return {};
}

}  // namespace

std::string shown_path(const std::string& path, std::string_view setting) {
  const std::string first = path.substr(0, path.find('/', path.find_first_not_of('/')));
  std::error_code ignored;
  const bool is_path = path.size() < 16 || std::filesystem::exists(first, ignored);
  return is_path ? path : raft::hidden_secret(setting);
}

std::string slip_in_new_path(const std::string& path) {
  std::filesystem::path walked;
  for (const std::filesystem::path& name : std::filesystem::path(path)) {
    std::error_code error;
    walked /= name;
    if (std::filesystem::exists(walked, error) || error) continue;
    if (name == "." || name == "..") continue;
    if (std::string slip = slip_in_new_name(name.native()); !slip.empty()) return slip;
  }
  return {};
}

std::string quoted_for_shell(const std::string& word) {
  const bool is_plain = !word.empty() && std::ranges::all_of(word, [](unsigned char byte) {
    return std::isalnum(byte) != 0 ||
           std::string_view("-_=/.,:@+%").find(static_cast<char>(byte)) != std::string_view::npos;
  });
  return is_plain ? word : "'" + boost::replace_all_copy(word, "'", "'\\''") + "'";
}

}  // namespace kv::input
