// Writes kvctl's results and notes. A failed write to the standard output throws a Failure.
#pragma once

#include <boost/json/object.hpp>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kvserver/input/characters.hpp"

namespace kvctl {

using kv::input::escaped;
using Row = std::vector<std::string>;

// Formats a byte count, for example as "1.5 MiB".
std::string size_text(std::uint64_t bytes);

// Adds `bytes` to `object` as the field `name`. If `bytes` is not UTF-8, adds it in base64 as the
// field `name` + "_base64" instead, as the server does.
void add_bytes(boost::json::object& object, const std::string& name, const std::string& bytes);

void print(std::string_view text);
void print_value(const std::string& bytes);  // Escapes the bytes only if stdout is a terminal.
void print_json(const boost::json::value& value);
void print_table(std::vector<Row> rows);

// Writes a line to stderr, so that it does not affect scripts that parse stdout.
void print_note(std::string_view line);

// A line on stderr that each show() overwrites and the destructor erases. Only a terminal gets it.
class ProgressLine {
 public:
  ProgressLine();
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;
  ~ProgressLine();

  void show(std::string_view text) const;
  // Returns true at most five times a second, for a caller whose text changes more often.
  bool is_due();

 private:
  bool is_shown_;
  std::chrono::steady_clock::time_point due_;
};

}  // namespace kvctl
