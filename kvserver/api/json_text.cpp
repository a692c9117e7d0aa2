#include "kvserver/api/json_text.hpp"

#include <algorithm>
#include <array>
#include <boost/json/parser.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/serializer.hpp>
#include <charconv>
#include <cmath>

#include <libraft/settings.hpp>
#include "kvserver/api/target.hpp"
#include "kvserver/http/problem.hpp"
#include "kvserver/input/base64.hpp"
#include "kvserver/input/characters.hpp"
#include "kvserver/input/lines.hpp"
#include "kvserver/input/values.hpp"
#include "kvserver/store/command.hpp"

namespace kv {
namespace {

namespace json = boost::json;
using raft::Bytes;
using raft::BytesView;

void append_string(std::string& text, BytesView bytes) {
  json::serializer serializer;
  serializer.reset(json::string_view(bytes.data(), bytes.size()));
  std::array<char, 4096> part;
  while (!serializer.done()) {
    const json::string_view written = serializer.read(part.data(), part.size());
    text.append(written.data(), written.size());
  }
}

}  // namespace

void append_bytes(std::string& text, std::string_view name, BytesView bytes) {
  text.append("\"").append(name);
  if (input::is_utf8(bytes)) return append_string(text.append("\":"), bytes);
  input::append_base64(text.append("_base64\":\""), bytes);
  text.push_back('"');
}

void append_number(std::string& text, std::string_view name, std::uint64_t number) {
  text.append(",\"").append(name).append("\":").append(std::to_string(number));
}

const json::value* member_of(const json::object& object, std::string_view name) {
  const json::value* const value = object.if_contains({name.data(), name.size()});
  return value != nullptr && !value->is_null() ? value : nullptr;
}

// The quote that closes the one at `at`, or the end of the body.
std::size_t end_of_string(std::string_view body, std::size_t at) {
  while ((at = body.find('"', at + 1)) != body.npos) {
    const std::size_t backslashes = at - 1 - body.find_last_not_of('\\', at - 1);
    if (backslashes % 2 == 0) return at;
  }
  return body.size();
}

// Outside of strings.
struct Signs {
  std::size_t commas = 0;
  std::size_t colons = 0;
};

Signs count_signs(std::string_view body) {
  Signs signs;
  for (std::size_t at = 0; at < body.size(); ++at) {
    if (body[at] == ',') ++signs.commas;
    if (body[at] == ':') ++signs.colons;
    if (body[at] == '"') at = end_of_string(body, at);
  }
  return signs;
}

// Of all objects in it.
std::size_t count_fields(const json::value& value) {
  std::size_t count = 0;
  if (const json::array* const array = value.if_array()) {
    for (const json::value& element : *array) count += count_fields(element);
  } else if (const json::object* const object = value.if_object()) {
    for (const auto& field : *object) count += 1 + count_fields(field.value());
  }
  return count;
}

json::value parse_body(std::string_view body, json::storage_ptr memory, std::string_view advice) {
  // More values than a request can have would only cost time: the names of an object may be chosen
  // so that each is compared with all others.
  constexpr std::size_t commas_max = 8 * operations_max;
  const Signs signs = count_signs(body);
  if (signs.commas > commas_max) {
    throw bad_request("the body has too many values: more than " + std::to_string(commas_max) +
                      std::string(advice));
  }
  const std::string_view text = input::without_bom(body);
  boost::system::error_code error;
  json::parse_options options;
  options.max_depth = 4;
  json::parser parser({}, options);
  parser.reset(std::move(memory));
  const std::size_t read = parser.write(text.data(), text.size(), error);
  if (error == json::error::too_deep)
    throw bad_request("the body is nested deeper than any request");
  if (error) {
    throw bad_request("the body is no JSON in UTF-8: " + error.message() + " at byte " +
                      std::to_string(body.size() - text.size() + read));
  }
  json::value value = parser.release();
  // The parser keeps the last of two fields with one name.
  if (count_fields(value) != signs.colons) throw bad_request("an object has a field twice");
  return value;
}

const json::object& object_with(const json::value& value,
                                std::initializer_list<std::string_view> names) {
  if (!value.is_object()) throw bad_request("a JSON object is expected");
  for (const auto& member : value.get_object()) {
    const std::string_view key(member.key().data(), member.key().size());
    if (std::find(names.begin(), names.end(), key) == names.end()) {
      throw bad_request("unknown field " + printable(key));
    }
  }
  return value.get_object();
}

std::string scalar_text(const json::value& value) {
  if (const json::string* const text = value.if_string()) return {text->data(), text->size()};
  if (!value.is_double()) return json::serialize(value);
  // Beyond 2^53 a double may be another number than the one that was written.
  const double number = value.get_double();
  if (std::abs(number) >= 0x1p53) return {};
  std::array<char, 400> digits;  // Enough for the smallest one.
  return {digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), number,
                                       std::chars_format::fixed)
                             .ptr};
}

std::optional<std::uint64_t> whole_number(const json::object& object, std::string_view name) {
  const json::value* const value = member_of(object, name);
  return value != nullptr ? raft::parse_number(input::trim(scalar_text(*value))) : std::nullopt;
}

}  // namespace kv
