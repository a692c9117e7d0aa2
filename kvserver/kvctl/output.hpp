// Writes kvctl's results and notes. A failed write to the standard output throws a Failure.
#pragma once

#include <boost/json/object.hpp>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvctl {

using Row = std::vector<std::string>;

// Replaces control characters, and bytes that are not UTF-8, by escapes such as \x1b. Only
// `keeps_lines` leaves line feeds, tabs and backslashes as they are.
std::string escaped(std::string_view bytes, bool keeps_lines = false);

// Such as "1.5 MiB".
std::string size_text(std::uint64_t bytes);

// Adds the member NAME, or NAME_base64 if the bytes are not UTF-8, as the server does.
void add_bytes(boost::json::object& object, const std::string& name, const std::string& bytes);

void print(std::string_view text);
void print_value(const std::string& bytes);  // Unchanged, except on a terminal.
void print_json(const boost::json::value& value);
void print_table(std::vector<Row> rows);

// Writes a line to the standard error, where it does not disturb a script that reads the output.
void print_note(std::string_view line);

}  // namespace kvctl
