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

/// Members may have changed their addresses while this node was down. So it dials the configured
/// addresses, and the handshake tells each side the other's address. The search continues while
/// there is a leader, since a missing member may know only old addresses.
class MemberSearch {
 public:
  MemberSearch(const Founding& founding, const std::string& own_address);

  /// Sets the addresses through which this node had joined before its restart. It dials them until
  /// it hears a leader, since its own address may have changed before it learned the membership.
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
