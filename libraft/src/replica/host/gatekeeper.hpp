// Decides by a peer's hello whether this node talks to it.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <libraft/types.hpp>
#include "protocol/hello.hpp"
#include "storage/identity.hpp"

namespace raft::replica {

class Replica;

/// Whether the data directory that sent the hello is a member of the group, or may be one by an
/// entry that this replica lacks.
bool may_be_member(const Hello& hello, const Replica& group);

/// Remembers, until the process ends, the highest boot number of each instance: a peer with a lower
/// one was restored from an old copy and may have lost votes or entries. Instances that are members
/// nowhere may be forgotten, so that strangers cannot fill the memory.
class Gatekeeper {
 public:
  static constexpr std::size_t strangers_max = 1024;

  /// Absent: accepted. `groups` are this node's replicas. A hello that is not proven to come from
  /// the node that it names never speaks against one that is.
  std::optional<Refused> judge(const Hello& hello, const storage::Identity& own,
                               const std::vector<const Replica*>& groups, bool is_proven = true);
  /// Notes the boot number of an accepted hello.
  void remember(const Hello& hello, const std::vector<const Replica*>& groups, bool is_proven);
  /// The node's next hello counts as the first of its life.
  void forget(NodeId node);

 private:
  struct Seen {
    BootNumber boot;
    BootNumber unproven;  ///< The highest that was only claimed.
  };
  using Directory = std::pair<NodeId, InstanceId>;

  std::map<Directory, Seen> seen_;
};

}  // namespace raft::replica
