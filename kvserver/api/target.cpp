#include "kvserver/api/target.hpp"

#include <algorithm>
#include <boost/beast/core/string.hpp>
#include <charconv>

#include "kvserver/input/characters.hpp"

namespace kv {
namespace {

constexpr std::size_t parameters_max = 128;

raft::Error unfit(std::string detail) { return {raft::Errc::invalid_argument, std::move(detail)}; }

}  // namespace

std::optional<std::string> percent_decode(std::string_view text, Plus plus) {
  std::string decoded(text);
  const bool is_plain = text.find('%') == text.npos;
  if (is_plain && (plus == Plus::plus || text.find('+') == text.npos)) return decoded;
  decoded.clear();
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '%') {
      if (text.size() - at < 3) return std::nullopt;
      unsigned char byte = 0;
      const char* const end = text.data() + at + 3;
      if (std::from_chars(end - 2, end, byte, 16).ptr != end) return std::nullopt;
      decoded.push_back(static_cast<char>(byte));
      at += 2;
    } else {
      decoded.push_back(text[at] == '+' && plus == Plus::space ? ' ' : text[at]);
    }
  }
  return decoded;
}

raft::Result<Query> Query::parse(std::string_view text) {
  Query query;
  while (!text.empty()) {
    const std::string_view pair = text.substr(0, text.find('&'));
    text.remove_prefix(std::min(text.size(), pair.size() + 1));
    if (pair.empty()) continue;
    const std::size_t equals = std::min(pair.find('='), pair.size());
    auto name = percent_decode(pair.substr(0, equals), Plus::space);
    auto value = percent_decode(pair.substr(std::min(pair.size(), equals + 1)), Plus::space);
    if (!name || !value) {
      return unfit("a % is not followed by two hexadecimal digits in " + printable(pair) +
                   "; a percent sign itself is %25");
    }
    // A request line of 16 KiB could name thousands; walking them for each would be quadratic.
    if (query.all_.size() == parameters_max) {
      return unfit("a query has at most " + std::to_string(parameters_max) +
                   " parameters; an & inside a value is %26");
    }
    query.all_.emplace_back(std::move(*name), std::move(*value));
  }
  return query;
}

const std::string* Query::find(std::string_view name) const {
  for (const auto& [candidate, value] : all_) {
    if (candidate == name) return &value;
  }
  return nullptr;
}

std::optional<Target> split_target(std::string_view target) {
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (!boost::beast::iequals(target.substr(0, scheme.size()), scheme)) continue;
    target.remove_prefix(scheme.size());
    const std::size_t authority = std::min(target.find_first_of("/?"), target.size());
    if (authority == 0) return std::nullopt;
    target.remove_prefix(authority);
    if (target.empty()) target = "/";
    break;
  }
  // A fragment is never sent; whoever sends one means something else than we would do.
  if (target.empty() || target.front() != '/' || target.find('#') != target.npos) {
    return std::nullopt;
  }
  const std::size_t question = std::min(target.find('?'), target.size());
  return Target{target.substr(0, question), target.substr(std::min(target.size(), question + 1))};
}

std::string printable(std::string_view bytes, std::size_t length_max) {
  std::string text = input::escaped(bytes.substr(0, length_max), input::Kept::ascii);
  if (bytes.size() > length_max) text += "...";
  return text;
}

}  // namespace kv
