#include "kvserver/input/lines.hpp"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <system_error>

#include <libraft/settings.hpp>

namespace kv::input {

std::string_view without_bom(std::string_view text) {
  constexpr std::string_view bom = "\xef\xbb\xbf";
  return text.starts_with(bom) ? text.substr(bom.size()) : text;
}

raft::Result<std::string> read_text(const std::string& file) {
  constexpr auto unusable = raft::Errc::invalid_argument;
  std::string bytes(file_bytes_max + 1, '\0');
  std::ifstream stream(file, std::ios::binary);
  stream.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  if (!stream.is_open() || stream.bad()) {
    return raft::Error{unusable, std::generic_category().message(errno)};
  }
  bytes.resize(static_cast<std::size_t>(stream.gcount()));
  if (bytes.size() > file_bytes_max) {
    return raft::Error{unusable, "it is larger than " + raft::format_size(file_bytes_max)};
  }
  if (bytes.find('\0') != std::string::npos) {
    return raft::Error{unusable, "it is UTF-16 or no text; save it as UTF-8"};
  }
  return std::string(without_bom(bytes));
}

std::vector<std::string> lines_of(std::string_view text) {
  std::vector<std::string> lines;
  for (std::string_view rest = text; !rest.empty();) {
    lines.emplace_back(rest.substr(0, rest.find_first_of("\r\n")));
    rest.remove_prefix(lines.back().size());
    rest.remove_prefix(rest.starts_with("\r\n") ? 2 : std::min<std::size_t>(rest.size(), 1));
  }
  return lines;
}

raft::Result<std::vector<std::string>> read_lines(const std::string& file) {
  const auto text = read_text(file);
  if (!text) return text.error();
  return lines_of(*text);
}

}  // namespace kv::input
