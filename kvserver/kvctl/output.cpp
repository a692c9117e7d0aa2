#include "kvserver/kvctl/output.hpp"

#include <unistd.h>

#include <algorithm>
#include <boost/json/src.hpp>  // Compiles Boost.JSON here, so its library need not be linked.
#include <cstdio>
#include <cstring>
#include <iomanip>
#include <sstream>

#include "kvserver/input/base64.hpp"
#include "kvserver/kvctl/failure.hpp"

namespace kvctl {
namespace {

using kv::input::take_character;

std::size_t width_of(std::string_view text) {
  std::size_t width = 0;
  for (; !text.empty(); ++width) take_character(text);
  return width;
}

}  // namespace

std::string size_text(std::uint64_t bytes) {
  if (bytes < 1024) return std::to_string(bytes) + " B";
  const char* unit = "KMGTPE";
  auto amount = static_cast<double>(bytes) / 1024;
  for (; amount >= 1024; ++unit) amount /= 1024;
  std::ostringstream text;
  text << std::fixed << std::setprecision(1) << amount << ' ' << *unit << "iB";
  return text.str();
}

void add_bytes(boost::json::object& object, const std::string& name, const std::string& bytes) {
  if (kv::input::is_utf8(bytes)) {
    object[name] = bytes;
    return;
  }
  std::string text;
  kv::input::append_base64(text, bytes);
  object[name + "_base64"] = text;
}

void print(std::string_view text) {
  if (std::fwrite(text.data(), 1, text.size(), stdout) != text.size() || std::fflush(stdout) != 0) {
    throw Failure(Exit::file, std::string("cannot write the output: ") + std::strerror(errno));
  }
}

void print_value(const std::string& bytes) {
  if (::isatty(STDOUT_FILENO) == 0) return print(bytes);
  print(escaped(bytes, kv::input::Kept::lines) + (bytes.ends_with('\n') ? "" : "\n"));
}

// Prints `value` as JSON with all control characters escaped. Boost.JSON itself escapes only those
// below U+0020.
void print_json(const boost::json::value& value) {
  const std::string json = boost::json::serialize(value);
  std::string text;
  text.reserve(json.size() + 1);  // The line of one value can have 24 MiB.
  for (std::string_view rest = json; !rest.empty();) {
    const kv::input::Character character = take_character(rest);
    if (character.code && kv::input::is_control(*character.code)) {
      text += "\\u" + kv::input::hexadecimal(*character.code, 4);
    } else {
      text += character.bytes;
    }
  }
  print(text.append("\n"));
}

void print_table(std::vector<Row> rows) {
  constexpr std::size_t width_max = 60;  // A longer cell does not widen its column.
  std::vector<std::size_t> widths;
  for (Row& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t at = 0; at < row.size(); ++at) {
      row[at] = escaped(row[at]);
      const std::size_t width = width_of(row[at]);
      if (width <= width_max) widths[at] = std::max(widths[at], width);
    }
  }
  std::string text;
  for (const Row& row : rows) {
    for (std::size_t at = 0; at + 1 < row.size(); ++at) {
      text.append(row[at]).append(widths[at] - std::min(widths[at], width_of(row[at])) + 2, ' ');
    }
    text.append(row.back()).append("\n");
  }
  print(text);
}

void print_note(std::string_view line) { std::fputs((escaped(line) + "\n").c_str(), stderr); }

ProgressLine::ProgressLine() : is_shown_(::isatty(STDERR_FILENO) != 0) {}

ProgressLine::~ProgressLine() {
  if (is_shown_) std::fputs("\r\033[K", stderr);
}

void ProgressLine::show(std::string_view text) const {
  if (is_shown_) std::fprintf(stderr, "\r\033[K%s", escaped(text).c_str());
}

bool ProgressLine::is_due() {
  const auto now = std::chrono::steady_clock::now();
  if (now < due_) return false;
  due_ = now + std::chrono::milliseconds(200);
  return true;
}

}  // namespace kvctl
