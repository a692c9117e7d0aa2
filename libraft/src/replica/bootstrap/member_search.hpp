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

/// The connected nodes, each with its handshake message.
using Directories = std::map<NodeId, Hello>;

/// Finds members whose addresses changed while this node was down. This node dials the configured
/// addresses, and both sides exchange their current addresses in the handshake. The search
/// continues even if the group has a leader, because a disconnected member may be unable to
/// reconnect by itself: all addresses that it has stored may be outdated.
class MemberSearch {
 public:
  MemberSearch(const Founding& founding, const std::string& own_address);

  /// Sets the seed addresses through which this node joined before it restarted. The node dials
  /// them while it knows neither a leader nor a committed membership that includes it. If its
  /// address has changed, this is its only way to reconnect: the members know only the old one.
  void joined_through(std::vector<std::string> seeds) { join_seeds_ = std::move(seeds); }
  /// Returns the address to dial now, if any. The owner calls this on each tick.
  std::optional<std::string> next(const core::Core& core, const Directories& connected,
                                  Instant now);

 private:
  std::vector<std::string> seeds_;
  std::vector<std::string> join_seeds_;
  std::size_t turn_ = 0;
  Instant not_before_{};
};

}  // namespace raft::replica
