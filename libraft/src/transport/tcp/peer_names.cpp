#include "transport/tcp/peer_names.hpp"

#include <fnmatch.h>

#include <algorithm>
#include <sstream>
#include <utility>

#include <libraft/settings.hpp>

namespace raft::net {
namespace {

constexpr std::string_view learning_line = "members keep the names with which they were first met";

std::string_view without_number(std::string_view name) {
  const std::size_t space = name.rfind(' ');
  const bool has_number = space != name.npos && parse_number(name.substr(space + 1)).has_value();
  return has_number ? name.substr(0, space + 1) : name;
}

}  // namespace

bool is_peer_name(const std::string& name, const std::string& own,
                  const std::vector<std::string>& patterns) {
  const auto matches = [&](const std::string& pattern) {
    return pattern == name || ::fnmatch(pattern.c_str(), name.c_str(), 0) == 0;
  };
  return without_number(name) == without_number(own) || std::ranges::any_of(patterns, matches);
}

KnownNames::KnownNames(std::string_view text, IsMember is_member, Store store)
    : is_member_(std::move(is_member)), store_(std::move(store)) {
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    const std::size_t space = line.find(' ');
    const auto node = parse_number(std::string_view(line).substr(0, space));
    if (node && space != line.npos) names_[NodeId{*node}] = line.substr(space + 1);
    if (line == learning_line) learns_ = true;
  }
}

std::string KnownNames::first_text(bool has_cluster) {
  return has_cluster ? std::string(learning_line) + "\n" : "";
}

void KnownNames::meet(const Hello& hello, const std::string& name) {
  if (!learns_ || names_.contains(hello.node) || !is_member_(hello)) return;
  names_[hello.node] = name;
  store_(text());
}

bool KnownNames::knows(NodeId node, const std::string& name) const {
  const auto found = names_.find(node);
  return found != names_.end() && found->second == name;
}

std::string KnownNames::text() const {
  std::string text = first_text(learns_);
  for (const auto& [node, name] : names_) text += to_string(node) + " " + name + "\n";
  return text;
}

}  // namespace raft::net
