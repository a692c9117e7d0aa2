// Durations, sizes, booleans and words as people write them, wherever they do. Pure functions.
// Each ignores case and surrounding blanks. Absent: the text is none, is ambiguous, or is too
// large.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/types.hpp>

namespace kv::input {

/// Seconds, as "60" or "0.5"; or numbers with descending units, as "500ms", "1h30m", "1.5 days".
/// "1M" might mean a month and is refused. Rounds up to a nanosecond.
std::optional<raft::Duration> duration(std::string_view text);

/// Bytes, as "100", "64MiB", "1.5 GB", "512Mi", "1g". kB, MB, GB and TB are powers of 1000; all
/// other units are powers of 1024. Rounds up to a byte.
std::optional<std::uint64_t> size(std::string_view text);

/// true, yes, on or 1; false, no, off or 0.
std::optional<bool> boolean(std::string_view text);

/// In lower case, to be compared with the words that are known.
std::string word(std::string_view text);

/// The parts between commas or line ends, trimmed; one at least. The last may have a comma too.
std::vector<std::string_view> list(std::string_view text);

std::string_view trim(std::string_view text);
/// Trimmed, and without a pair of single or double quotes around it.
std::string_view unquote(std::string_view text);

}  // namespace kv::input
