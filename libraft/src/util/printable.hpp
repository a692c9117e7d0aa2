// Text from outside, escaped for logs, terminals and error messages.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace raft::util {

/// The text with each control byte, and each byte that is no UTF-8, as "\x1b". One that would be
/// longer than `bytes_max` is cut there and ends with "...".
std::string printable(std::string_view text, std::size_t bytes_max);

/// Returns one word of a shell command. It has no control bytes, and is quoted only if necessary.
std::string shell_word(std::string_view text);

/// Two lower-case digits for each byte.
std::string hexadecimal(std::string_view bytes);

}  // namespace raft::util
