#include <libraft/detail/pem.hpp>

#include <openssl/err.h>
#include <openssl/pem.h>

#include <cstddef>
#include <filesystem>
#include <fstream>
#include <memory>
#include <system_error>

namespace raft::detail {
namespace {

std::size_t blocks_that_load(const std::string& file) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_file(file.c_str(), "r"), &BIO_free);
  std::size_t count = 0;
  char* name = nullptr;
  char* header = nullptr;
  unsigned char* data = nullptr;
  for (long bytes = 0; input && PEM_read_bio(input.get(), &name, &header, &data, &bytes) == 1;) {
    OPENSSL_free(name);
    OPENSSL_free(header);
    OPENSSL_clear_free(data, static_cast<std::size_t>(bytes));
    ++count;
  }
  ERR_clear_error();
  return count;
}

}  // namespace

std::string skipped_certificate(const std::string& file) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return {};
  std::ifstream lines(file, std::ios::binary);
  std::size_t blocks = 0;
  for (std::string line; std::getline(lines, line);) {
    // Binary data counts as a block. A block that is commented out does not.
    if (line.find('\0') != line.npos || line.find("-----BEGIN ") < line.find('#')) ++blocks;
  }
  if (blocks_that_load(file) >= blocks) return {};
  return "a certificate in " + file +
         " is ignored; each must be PEM in UTF-8, not DER or UTF-16, with no byte order mark, "
         "blanks or other text before -----BEGIN, and with no line that ends in CR alone";
}

}  // namespace raft::detail
