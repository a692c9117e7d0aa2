// Pure functions that parse durations, sizes, booleans and words from user input. They ignore case
// and surrounding whitespace, and return nothing if the text is invalid, ambiguous or out of range.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/types.hpp>

namespace kv::input {

/// Parses a duration: either seconds ("60", "0.5") or numbers with units from largest to smallest
/// ("500ms", "1h30m", "1.5 days"). Rejects "1M", which might mean a month. Rounds up to a
/// nanosecond.
std::optional<raft::Duration> duration(std::string_view text);

/// Parses a byte count, such as "100", "64MiB", "1.5 GB", "512Mi" or "1g". kB, MB, GB and TB are
/// powers of 1000; all other units are powers of 1024. Rounds up to a byte.
std::optional<std::uint64_t> size(std::string_view text);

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
