#include "kvserver/api/json_text.hpp"

#include <algorithm>
#include <boost/archive/iterators/base64_from_binary.hpp>
#include <boost/archive/iterators/binary_from_base64.hpp>
#include <boost/archive/iterators/transform_width.hpp>
#include <boost/json/parse.hpp>
#include <boost/locale/utf.hpp>

#include "kvserver/api/target.hpp"
#include "kvserver/http/problem.hpp"

namespace kv {
namespace {

namespace json = boost::json;
namespace iterators = boost::archive::iterators;
using raft::Bytes;
using raft::BytesView;

bool is_utf8(BytesView bytes) {
  namespace utf = boost::locale::utf;
  for (auto at = bytes.begin(); at != bytes.end();) {
    if (!utf::is_valid_codepoint(utf::utf_traits<char>::decode(at, bytes.end()))) return false;
  }
  return true;
}

// Boost pads its input with zeros, and leaves the "=" to us.
std::string base64(BytesView bytes) {
  using Encoder =
      iterators::base64_from_binary<iterators::transform_width<BytesView::const_iterator, 6, 8>>;
  std::string text(Encoder(bytes.begin()), Encoder(bytes.end()));
  text.append((4 - text.size() % 4) % 4, '=');
  return text;
}

std::optional<Bytes> from_base64(BytesView text) {
  using Decoder =
      iterators::transform_width<iterators::binary_from_base64<BytesView::const_iterator>, 8, 6>;
  const std::size_t padding = text.size() - std::min(text.size(), text.find_last_not_of('=') + 1);
  if (text.size() % 4 != 0 || padding > 2) return std::nullopt;
  text.remove_suffix(padding);
  Bytes bytes;
  try {
    // Without its padding the text ends in the middle of a byte, which is none.
    Decoder at(text.begin());
    for (std::size_t left = text.size() * 6 / 8; left > 0; --left) bytes.push_back(*at++);
  } catch (const iterators::dataflow_exception&) {
    return std::nullopt;
  }
  return bytes;
}

}  // namespace

void add_bytes(json::object& object, const std::string& name, BytesView bytes) {
  if (is_utf8(bytes)) {
    object[name] = json::string_view(bytes.data(), bytes.size());
  } else {
    object[name + "_base64"] = base64(bytes);
  }
}

std::optional<Bytes> take_bytes(const json::object& object, const std::string& name) {
  const json::value* const text = object.if_contains(name);
  const json::value* const encoded = object.if_contains(name + "_base64");
  const json::value* const value = text != nullptr ? text : encoded;
  if (value == nullptr || !value->is_string() || (text != nullptr && encoded != nullptr)) {
    return std::nullopt;
  }
  const BytesView bytes(value->get_string().data(), value->get_string().size());
  return text != nullptr ? Bytes(bytes) : from_base64(bytes);
}

// The quote that closes the one at `at`, or the end of the body.
std::size_t end_of_string(std::string_view body, std::size_t at) {
  while ((at = body.find('"', at + 1)) != body.npos) {
    const std::size_t backslashes = at - 1 - body.find_last_not_of('\\', at - 1);
    if (backslashes % 2 == 0) return at;
  }
  return body.size();
}

// Outside of strings. More than a request can have would only cost time: the names of an object may
// be chosen so that each is compared with all others.
std::size_t count_commas(std::string_view body) {
  std::size_t count = 0;
  for (std::size_t at = 0; at < body.size(); ++at) {
    if (body[at] == ',') ++count;
    if (body[at] == '"') at = end_of_string(body, at);
  }
  return count;
}

json::value parse_body(std::string_view body) {
  constexpr std::size_t commas_max = 8 * operations_max;
  if (count_commas(body) > commas_max) throw bad_request("the body has too many values");
  boost::system::error_code error;
  json::parse_options options;
  options.max_depth = 4;
  json::value value = json::parse({body.data(), body.size()}, error, {}, options);
  if (error) throw bad_request("the body is no JSON: " + error.message());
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

std::optional<std::uint64_t> whole_number(const json::object& object, std::string_view name) {
  const json::value* const value = object.if_contains({name.data(), name.size()});
  if (value == nullptr || value->is_double()) return std::nullopt;
  boost::system::error_code error;
  const auto number = value->to_number<std::uint64_t>(error);
  if (error) return std::nullopt;
  return number;
}

}  // namespace kv
