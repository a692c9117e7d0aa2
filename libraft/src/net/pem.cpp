#include <libraft/detail/pem.hpp>

#include <cstddef>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "net/tls.hpp"

namespace raft::detail {

std::string skipped_certificate(const std::string& file) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return {};
  std::ifstream lines(file, std::ios::binary);
  std::size_t blocks = 0;
  for (std::string line; std::getline(lines, line);) {
    // Binary data counts as a block. A block that is commented out does not.
    if (line.find('\0') != line.npos || line.find("-----BEGIN ") < line.find('#')) ++blocks;
  }
  if (net::pem_blocks_that_load(file) >= blocks) return {};
  return "a certificate in " + file +
         " is ignored; each must be PEM in UTF-8, not DER or UTF-16, with no byte order mark, "
         "blanks or other text before -----BEGIN, and with no line that ends in CR alone";
}

}  // namespace raft::detail
