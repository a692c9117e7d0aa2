// Small text files as editors save them.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/error.hpp>

namespace kv::input {

inline constexpr std::size_t file_bytes_max = std::size_t{1} << 20;

/// Without the byte order mark of UTF-8, if it begins with one.
std::string_view without_bom(std::string_view text);

/// The lines of a file, whether they end with LF, CR LF or CR. Errors: invalid_argument, saying why
/// it cannot be read, is too large or is no UTF-8 text, but neither its name nor its content.
raft::Result<std::vector<std::string>> read_lines(const std::string& file);

}  // namespace kv::input
