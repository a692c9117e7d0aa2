#include "kvserver/input/characters.hpp"

#include <boost/locale/utf.hpp>
#include <iomanip>
#include <sstream>

namespace kv::input {

Character take_character(std::string_view& text) {
  namespace utf = boost::locale::utf;
  const char* end = text.data();
  const std::uint32_t code = utf::utf_traits<char>::decode(end, text.data() + text.size());
  Character character{text.substr(0, 1), std::nullopt};
  const std::string_view bytes = text.substr(0, static_cast<std::size_t>(end - text.data()));
  if (utf::is_valid_codepoint(code)) character = {bytes, code};
  text.remove_prefix(character.bytes.size());
  return character;
}

bool is_utf8(std::string_view bytes) {
  namespace utf = boost::locale::utf;
  for (const auto* at = bytes.begin(); at != bytes.end();) {
    if (!utf::is_valid_codepoint(utf::utf_traits<char>::decode(at, bytes.end()))) return false;
  }
  return true;
}

bool is_control(std::uint32_t code) {
  return code < 0x20 || (code >= 0x7f && code < 0xa0) || (code >= 0x202a && code <= 0x202e) ||
         (code >= 0x2066 && code <= 0x2069);
}

std::string hexadecimal(std::uint32_t number, int digits) {
  std::ostringstream text;
  text << std::hex << std::setfill('0') << std::setw(digits) << number;
  return text.str();
}

std::string escaped(std::string_view bytes, Kept kept) {
  std::string text;
  while (!bytes.empty()) {
    const auto [character, code] = take_character(bytes);
    const std::size_t named = std::string_view("\n\t\\").find(character);
    const bool is_named = kept != Kept::ascii && named != std::string_view::npos;
    const bool is_shown = code && !is_control(*code) && (kept != Kept::ascii || *code < 0x80);
    if (is_named && kept == Kept::unicode) {
      text += {'\\', "nt\\"[named]};
    } else if (is_named || is_shown) {
      text += character;
    } else {
      for (const char byte : character) {
        text += "\\x" + hexadecimal(static_cast<unsigned char>(byte), 2);
      }
    }
  }
  return text;
}

}  // namespace kv::input
