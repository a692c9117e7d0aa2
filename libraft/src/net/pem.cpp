#include <libraft/detail/pem.hpp>

#include <filesystem>
#include <fstream>
#include <string_view>
#include <system_error>

namespace raft::detail {
namespace {

// OpenSSL accepts a byte order mark only in the first line that it reads for a block.
std::string_view why_skipped(std::string_view line, bool is_first_line) {
  using namespace std::string_view_literals;
  constexpr std::string_view byte_order_mark = "\xef\xbb\xbf";
  const auto has = [line](std::string_view part) { return line.find(part) != line.npos; };
  if (has("-\0B\0E\0G\0I\0N"sv)) return "it is UTF-16; save it as UTF-8";
  if (has("\x30\x82")) return "it is DER; convert it to PEM with openssl";
  if (!has("-----BEGIN ")) return {};
  if (has("\r-----END ")) return "its lines end with CR alone";
  if (is_first_line && line.starts_with(byte_order_mark)) line.remove_prefix(3);
  const std::string_view before = line.substr(0, line.find("-----BEGIN "));
  if (before.empty()) return {};
  if (before.ends_with(byte_order_mark)) return "a byte order mark precedes it";
  if (before.find_first_not_of(" \t") == before.npos) return "its lines are indented";
  const bool is_commented_out = before.find_first_not_of("# \t") == before.npos;
  return is_commented_out ? "" : "other text precedes -----BEGIN on its line";
}

}  // namespace

std::string skipped_certificate(const std::string& file) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return {};
  std::ifstream lines(file, std::ios::binary);
  bool is_first_line = true;
  for (std::string line; std::getline(lines, line);) {
    const std::string_view why = why_skipped(line, is_first_line);
    if (!why.empty()) return "a certificate in " + file + " is ignored, since " + std::string(why);
    is_first_line = line.starts_with("-----END ");
  }
  return {};
}

}  // namespace raft::detail
