#include "kvserver/kvctl/output.hpp"

#include <unistd.h>

#include <algorithm>
#include <boost/beast/core/detail/base64.hpp>
#include <boost/json/src.hpp>  // Compiles Boost.JSON here, so its library need not be linked.
#include <boost/locale/utf.hpp>
#include <cstdio>
#include <cstring>
#include <iomanip>
#include <optional>
#include <sstream>

#include "kvserver/kvctl/failure.hpp"

namespace kvctl {
namespace {

struct Character {
  std::string_view bytes;
  std::optional<std::uint32_t> code;  // Absent if the byte is not valid UTF-8.
};

Character take_character(std::string_view& text) {
  namespace utf = boost::locale::utf;
  const char* end = text.data();
  const std::uint32_t code = utf::utf_traits<char>::decode(end, text.data() + text.size());
  Character character{text.substr(0, 1), std::nullopt};
  const std::string_view bytes = text.substr(0, static_cast<std::size_t>(end - text.data()));
  if (code != utf::illegal && code != utf::incomplete) character = {bytes, code};
  text.remove_prefix(character.bytes.size());
  return character;
}

// Whether `code` is a Unicode control character. This includes U+202A-202E and U+2066-2069, which
// change the direction of the text.
bool is_control(std::uint32_t code) {
  return code < 0x20 || (code >= 0x7f && code < 0xa0) || (code >= 0x202a && code <= 0x202e) ||
         (code >= 0x2066 && code <= 0x2069);
}

std::string hexadecimal(std::uint32_t number, int digits) {
  std::ostringstream text;
  text << std::hex << std::setfill('0') << std::setw(digits) << number;
  return text.str();
}

std::size_t width_of(std::string_view text) {
  std::size_t width = 0;
  for (; !text.empty(); ++width) take_character(text);
  return width;
}

}  // namespace

std::string escaped(std::string_view bytes, bool keeps_lines) {
  std::string text;
  while (!bytes.empty()) {
    const Character character = take_character(bytes);
    const std::size_t named = std::string_view("\n\t\\").find(character.bytes);
    if (named != std::string_view::npos && !keeps_lines) {
      text += {'\\', "nt\\"[named]};
    } else if (named != std::string_view::npos ||
               (character.code && !is_control(*character.code))) {
      text += character.bytes;
    } else {
      for (const char byte : character.bytes) {
        text += "\\x" + hexadecimal(static_cast<unsigned char>(byte), 2);
      }
    }
  }
  return text;
}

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
  namespace base64 = boost::beast::detail::base64;
  for (std::string_view rest = bytes; !rest.empty();) {
    if (take_character(rest).code) continue;
    std::string text(base64::encoded_size(bytes.size()), '\0');
    base64::encode(text.data(), bytes.data(), bytes.size());
    object[name + "_base64"] = text;
    return;
  }
  object[name] = bytes;
}

void print(std::string_view text) {
  if (std::fwrite(text.data(), 1, text.size(), stdout) != text.size() || std::fflush(stdout) != 0) {
    throw Failure(Exit::file, std::string("cannot write the output: ") + std::strerror(errno));
  }
}

void print_value(const std::string& bytes) {
  if (::isatty(STDOUT_FILENO) == 0) return print(bytes);
  print(escaped(bytes, true) + (bytes.ends_with('\n') ? "" : "\n"));
}

// Prints `value` as JSON with all control characters escaped. Boost.JSON itself escapes only those
// below U+0020.
void print_json(const boost::json::value& value) {
  const std::string json = boost::json::serialize(value);
  std::string text;
  text.reserve(json.size() + 1);  // The line of one value can have 24 MiB.
  for (std::string_view rest = json; !rest.empty();) {
    const Character character = take_character(rest);
    if (character.code && is_control(*character.code)) {
      text += "\\u" + hexadecimal(*character.code, 4);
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
