#include "kvserver/kvctl/object_reader.hpp"

#include <boost/json/stream_parser.hpp>
#include <string>

#include "kvserver/kvctl/input.hpp"

namespace kvctl {
namespace {

Failure invalid_json() {
  return {Exit::file, R"(expected JSON objects such as {"key":"k","value":"v"}, or an array of )"
                      "them, with strings as their keys and values, in UTF-8 and not UTF-16"};
}

Failure cut_short() { return {Exit::file, "the input is cut short"}; }

}  // namespace

std::optional<boost::json::object> ObjectReader::next() {
  for (;;) {
    const int sign = read_sign();
    if (sign == EOF && place_ == Place::outside) return std::nullopt;
    if (sign == EOF) throw cut_short();
    if (sign == '{' && place_ != Place::after_item) {
      if (place_ != Place::outside) place_ = Place::after_item;
      return read_object();
    }
    if (sign == '[' && place_ == Place::outside) {
      place_ = Place::array_start;
    } else if (sign == ',' && place_ == Place::after_item) {
      place_ = Place::after_comma;
    } else if (sign == ']' && (place_ == Place::array_start || place_ == Place::after_item)) {
      place_ = Place::outside;
    } else {
      throw invalid_json();
    }
  }
}

// The opening brace has been read. The parser gets the text up to each closing brace, so that
// nothing after the object is taken from the input.
boost::json::object ObjectReader::read_object() {
  // JSON spends up to six characters on a byte of the value. The rest is for the other fields.
  constexpr std::size_t object_bytes_max = 7 * value_bytes_max;
  constexpr std::size_t piece_bytes_max = std::size_t{64} << 10;
  boost::json::parse_options flat;
  flat.max_depth = 1;
  boost::json::stream_parser parser({}, flat);
  std::string piece = "{";
  for (std::size_t bytes = 0; !parser.done(); ++bytes) {
    if (bytes == object_bytes_max) throw Failure(Exit::file, "the object is too long");
    const int byte = read_byte();
    if (byte != EOF) piece.push_back(static_cast<char>(byte));
    if (byte != EOF && byte != '}' && piece.size() < piece_bytes_max) continue;
    boost::system::error_code error;
    parser.write(piece.data(), piece.size(), error);
    if (error) throw invalid_json();
    if (byte == EOF) throw cut_short();
    piece.clear();
  }
  return std::move(parser.release().as_object());
}

// Skips whitespace and byte order marks, of which joined files have several.
int ObjectReader::read_sign() {
  for (;;) {
    line_ = line_feeds_ + 1;
    const int byte = read_byte();
    const bool is_bom = byte == 0xef && read_byte() == 0xbb && read_byte() == 0xbf;
    if (!is_bom && byte != ' ' && byte != '\t' && byte != '\r' && byte != '\n') return byte;
  }
}

int ObjectReader::read_byte() {
  const int byte = getc_unlocked(input_);
  if (byte == EOF && std::ferror(input_) != 0) throw unreadable_input();
  if (byte == '\n') ++line_feeds_;
  return byte;
}

}  // namespace kvctl
