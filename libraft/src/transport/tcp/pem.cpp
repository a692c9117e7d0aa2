#include "transport/tcp/pem.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <system_error>
#include <vector>

namespace raft::net {
namespace {

std::vector<std::string> lines_of_pem(const std::string& file) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return {};
  std::ifstream stream(file, std::ios::binary);
  std::vector<std::string> lines;
  for (std::string line; std::getline(stream, line);) lines.push_back(line);
  return lines;
}

// A mark that is commented out does not count.
bool has_mark(std::string_view line, std::string_view mark) {
  return line.find(mark) < line.find('#');
}

// A BEGIN or END mark must be alone on its line.
const char* fault_around_mark(std::string_view line) {
  constexpr std::string_view dashes = "-----";
  line = line.substr(0, line.find_last_not_of(" \t\r") + 1);
  if (line.find('\r') != line.npos) return "its lines end in CR alone; save it with LF or CR LF";
  if (line.starts_with(' ') || line.starts_with('\t')) {
    return "its lines are indented; remove the blanks before them";
  }
  if (line.starts_with(dashes) && line.find(dashes, dashes.size()) + dashes.size() == line.size()) {
    return nullptr;
  }
  return "BEGIN or END is not alone on its line; restore lost line ends, and remove quotes, \\n "
         "and byte order marks";
}

}  // namespace

std::string fault_in_pem(const std::string& file, bool needs_key) {
  std::error_code error;
  if (std::filesystem::is_directory(file, error)) return "it is a directory";
  if (std::filesystem::file_size(file, error) == 0) return "it is empty";
  std::vector<std::string> lines = lines_of_pem(file);
  if (lines.empty()) return {};
  if (lines.front().starts_with("\xef\xbb\xbf")) lines.front().erase(0, 3);
  const auto count = [&](std::string_view mark) {
    return std::ranges::count_if(lines, [&](const auto& line) { return has_mark(line, mark); });
  };
  if (count("-----BEGIN ") == 0) {
    if (count("LS0tLS1CRUdJTi") != 0) return "it is PEM text in base64; decode it with: base64 -d";
    return "it is no PEM text; convert DER or PKCS #12 with openssl, save UTF-16 as UTF-8, and "
           "keep the BEGIN line with its hyphens";
  }
  if (count("ENCRYPTED") != 0) {
    return "the key in it has a password; remove that with: openssl pkey -in FILE -out NEW";
  }
  if (count("OPENSSH PRIVATE KEY") != 0) return "it has a key for SSH, not for TLS";
  for (const std::string& line : lines) {
    if (!has_mark(line, "-----BEGIN ") && !has_mark(line, "-----END ")) continue;
    if (const char* const fault = fault_around_mark(line)) return fault;
  }
  if (count("-----BEGIN ") > count("-----END ")) return "it is cut short before an END line";
  const bool has_key = count("PRIVATE KEY-----") != 0;
  const bool has_certificate = count("CERTIFICATE-----") != 0;
  if (needs_key && !has_key) {
    return has_certificate ? "it has a certificate, and no private key" : "it has no private key";
  }
  if (!needs_key && !has_certificate) {
    return has_key ? "it has a private key, and no certificate" : "it has no certificate";
  }
  return "the text between BEGIN and END is damaged; remove empty lines, or copy the file again";
}

std::size_t apparent_pem_blocks(const std::string& file) {
  const auto begins_block = [](const std::string& line) {
    return line.find('\0') != line.npos || has_mark(line, "-----BEGIN ");
  };
  return static_cast<std::size_t>(std::ranges::count_if(lines_of_pem(file), begins_block));
}

}  // namespace raft::net
