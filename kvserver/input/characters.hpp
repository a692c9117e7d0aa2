// Splits bytes into UTF-8 characters, and escapes those that a terminal or a log must not get.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kv::input {

struct Character {
  std::string_view bytes;
  std::optional<std::uint32_t> code;  ///< Absent if the byte is not valid UTF-8.
};

/// Removes and returns the first character of `text`, which must not be empty.
Character take_character(std::string_view& text);

bool is_utf8(std::string_view bytes);

/// Whether `code` is a Unicode control character. This includes U+202A-202E and U+2066-2069, which
/// change the direction of the text.
bool is_control(std::uint32_t code);

/// Returns `number` in lower case, with leading zeros up to `digits`.
std::string hexadecimal(std::uint32_t number, int digits);

/// The characters that escaped() leaves as they are.
enum class Kept : std::uint8_t {
  ascii,    ///< Printable ASCII, so that an error shows invisible characters.
  unicode,  ///< All but control characters. Line feeds, tabs and backslashes get C's escapes.
  lines,    ///< As `unicode`, and also line feeds, tabs and backslashes.
};

/// Replaces all other bytes by escapes such as \x1b.
std::string escaped(std::string_view bytes, Kept kept = Kept::unicode);

}  // namespace kv::input
