#include "util/printable.hpp"

namespace raft::util {
namespace {

/// The size of the UTF-8 character at the front; 0 if there is none or a control character, of
/// which terminals also obey U+0080 to U+009F.
std::size_t character_bytes(std::string_view text) {
  const auto byte = [&](std::size_t at) {
    return at < text.size() ? static_cast<unsigned char>(text[at]) : 0u;
  };
  const unsigned first = byte(0);
  if (first < 0x80) return first < 0x20 || first == 0x7f ? 0 : 1;
  // Neither overlong forms nor surrogates nor what is above U+10FFFF.
  const unsigned second_min = first == 0xc2 || first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
  const unsigned second_max = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
  const std::size_t size = first < 0xc2 || first > 0xf4 ? 0
                           : first < 0xe0               ? 2
                           : first < 0xf0               ? 3
                                                        : 4;
  if (size == 0 || byte(1) < second_min || byte(1) > second_max) return 0;
  for (std::size_t at = 2; at < size; ++at) {
    if (byte(at) < 0x80 || byte(at) > 0xbf) return 0;
  }
  return size;
}

}  // namespace

std::string printable(std::string_view text, std::size_t bytes_max) {
  std::string out;
  while (!text.empty()) {
    if (out.size() >= bytes_max) return out + "...";
    const std::size_t bytes = character_bytes(text);
    if (bytes == 0) {
      out += "\\x" + hexadecimal(text.substr(0, 1));
    } else {
      out += text.substr(0, bytes);
    }
    text.remove_prefix(bytes == 0 ? 1 : bytes);
  }
  return out;
}

std::string shell_word(std::string_view text) {
  constexpr std::string_view plain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%";
  if (!text.empty() && text.find_first_not_of(plain) == text.npos) return std::string(text);
  // Only $'...' can write a control byte, but not every shell knows that form.
  const bool needs_escapes = printable(text, text.npos) != text;
  std::string word;
  for (const char byte : text) {
    if (needs_escapes && (byte == '\\' || byte == '\'')) word += '\\';
    word += byte == '\'' && !needs_escapes ? std::string("'\\''") : std::string(1, byte);
  }
  return (needs_escapes ? "$'" : "'") + printable(word, text.npos) + "'";
}

std::string hexadecimal(std::string_view bytes) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string out;
  for (const char byte : bytes) {
    out += digits[static_cast<unsigned char>(byte) >> 4];
    out += digits[static_cast<unsigned char>(byte) & 0xf];
  }
  return out;
}

}  // namespace raft::util
