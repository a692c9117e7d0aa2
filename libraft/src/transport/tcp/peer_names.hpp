// Decides whose certificate, among those that the CA has signed, is that of a peer.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/types.hpp>
#include "protocol/hello.hpp"

namespace raft::net {

/// Whether `name` equals `own`, apart from a number after a space at the end, as in "node 2". Or
/// whether it matches one of the patterns, as a file name does in the shell.
bool is_peer_name(const std::string& name, const std::string& own,
                  const std::vector<std::string>& patterns);

/// The names with which members have first been met. A cluster that ran before names were checked
/// keeps its members by these, whatever they are called.
class KnownNames {
 public:
  /// Whether a hello names a member of some group, and that member's data directory.
  using IsMember = std::function<bool(const Hello&)>;
  /// Stores text().
  using Store = std::function<void(const std::string&)>;

  /// Knows no name, and learns none.
  KnownNames() = default;
  /// `text` is what was stored last, or first_text().
  KnownNames(std::string_view text, IsMember is_member, Store store);
  /// The text for a data directory that has none. Only one that has a cluster already learns names.
  static std::string first_text(bool has_cluster);

  /// Remembers the name if the hello is the first of its member.
  void meet(const Hello& hello, const std::string& name);
  bool knows(NodeId node, const std::string& name) const;

 private:
  std::string text() const;

  bool learns_ = false;
  std::map<NodeId, std::string> names_;
  IsMember is_member_;
  Store store_;
};

}  // namespace raft::net
