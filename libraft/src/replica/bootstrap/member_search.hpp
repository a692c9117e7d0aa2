// Looks for members that are not connected, at the addresses in a group's options.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <libraft/options.hpp>
#include "core/core.hpp"
#include "protocol/hello.hpp"

namespace raft::replica {

/// The nodes that are connected, with the hello of each.
using Directories = std::map<NodeId, Hello>;

/// Members may have moved while this node was down. An introduction tells both nodes each other's
/// address. The search goes on when there is a leader, since the missing member may only know old
/// addresses.
class MemberSearch {
 public:
  MemberSearch(const Founding& founding, const std::string& own_address);

  /// The members that have answered a request to join before a restart. They are asked until a
  /// leader is heard, since the node may have moved before it has learned the membership.
  void joined_through(std::vector<std::string> seeds) { join_seeds_ = std::move(seeds); }
  /// The address to introduce this node to now, if any. To be called on each tick.
  std::optional<std::string> next(const core::Core& core, const Directories& connected,
                                  Instant now);

 private:
  std::vector<std::string> seeds_;
  std::vector<std::string> join_seeds_;
  std::size_t turn_ = 0;
  Instant not_before_{};
};

}  // namespace raft::replica
