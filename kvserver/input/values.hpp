// Pure functions that parse booleans, words and lists from user input. They ignore case and
// surrounding whitespace. <libraft/settings.hpp> has those for durations and sizes.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kv::input {

/// Parses "true", "yes", "on" or "1" as true, and "false", "no", "off" or "0" as false.
std::optional<bool> boolean(std::string_view text);

/// Returns the text trimmed and in lower case, for comparison with keywords.
std::string word(std::string_view text);

/// Splits at commas and line ends, and trims each part. Allows a trailing comma, and always returns
/// at least one part.
std::vector<std::string_view> list(std::string_view text);

std::string_view trim(std::string_view text);
/// Returns `text` without surrounding whitespace and without enclosing single or double quotes.
std::string_view unquote(std::string_view text);

}  // namespace kv::input
