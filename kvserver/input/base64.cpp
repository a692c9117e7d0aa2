#include "kvserver/input/base64.hpp"

#include <openssl/evp.h>

#include <algorithm>

namespace kv::input {
namespace {

unsigned char* bytes_at(std::string& text, std::size_t at) {
  return reinterpret_cast<unsigned char*>(text.data() + at);
}

}  // namespace

void append_base64(std::string& text, std::string_view bytes) {
  const std::size_t at = text.size();
  text.resize(at + (bytes.size() + 2) / 3 * 4 + 1);  // OpenSSL ends it with a zero.
  ::EVP_EncodeBlock(bytes_at(text, at), reinterpret_cast<const unsigned char*>(bytes.data()),
                    static_cast<int>(bytes.size()));
  text.pop_back();
}

std::optional<std::string> from_base64(std::string_view given) {
  std::string text(given.substr(0, given.find_last_not_of('=') + 1));
  const std::size_t padding = given.size() - text.size();
  const bool is_padded_well = padding == 0 || (padding <= 2 && given.size() % 4 == 0);
  if (!is_padded_well || text.size() % 4 == 1 || text.find('=') != text.npos) return std::nullopt;
  std::replace(text.begin(), text.end(), '-', '+');
  std::replace(text.begin(), text.end(), '_', '/');
  // OpenSSL takes whole groups of four only. It skips blanks at both ends, which shows in its
  // count.
  const std::size_t size = text.size() * 6 / 8;
  text.append((4 - text.size() % 4) % 4, 'A');
  std::string bytes(text.size() / 4 * 3, '\0');
  const int count =
      ::EVP_DecodeBlock(bytes_at(bytes, 0), bytes_at(text, 0), static_cast<int>(text.size()));
  if (count != static_cast<int>(bytes.size())) return std::nullopt;
  bytes.resize(size);
  return bytes;
}

}  // namespace kv::input
