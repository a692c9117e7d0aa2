#include "kvserver/input/values.hpp"

#include <algorithm>

namespace kv::input {

std::optional<bool> boolean(std::string_view text) {
  const std::string name = word(text);
  if (name == "true" || name == "yes" || name == "on" || name == "1") return true;
  if (name == "false" || name == "no" || name == "off" || name == "0") return false;
  return std::nullopt;
}

std::string word(std::string_view text) {
  std::string lower(trim(text));
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c | 0x20);
  }
  return lower;
}

std::vector<std::string_view> list(std::string_view text) {
  std::vector<std::string_view> parts;
  text = trim(text);
  do {
    const std::size_t end = std::min(text.find_first_of(",\n"), text.size());
    parts.push_back(trim(text.substr(0, end)));
    text = trim(text.substr(end));
    if (text.starts_with(',')) text = trim(text.substr(1));
  } while (!text.empty());
  return parts;
}

std::string_view trim(std::string_view text) {
  constexpr std::string_view blanks = " \t\r\n";
  const std::size_t first = text.find_first_not_of(blanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(blanks) - first + 1);
}

std::string_view unquote(std::string_view text) {
  text = trim(text);
  const bool is_quoted = text.size() >= 2 && text.front() == text.back() &&
                         (text.front() == '"' || text.front() == '\'');
  return is_quoted ? text.substr(1, text.size() - 2) : text;
}

}  // namespace kv::input
