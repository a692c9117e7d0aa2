// Reads small text files, with any style of line ending and an optional byte order mark.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/error.hpp>

namespace kv::input {

inline constexpr std::size_t file_bytes_max = std::size_t{1} << 20;

/// Removes a leading UTF-8 byte order mark, if there is one.
std::string_view without_bom(std::string_view text);

/// Returns the text of a file. Fails with invalid_argument if the file is unreadable, too large or
/// not UTF-8 text. The error message includes neither the file's name nor its content.
raft::Result<std::string> read_text(const std::string& file);

/// Lines may end with LF, CR LF or CR.
std::vector<std::string> lines_of(std::string_view text);

raft::Result<std::vector<std::string>> read_lines(const std::string& file);

}  // namespace kv::input
