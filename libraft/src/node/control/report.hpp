// The text of `raftctl status`: the members, each trouble, and the next command for it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <libraft/status.hpp>

namespace raft::control {

/// What a node knows at one moment.
struct NodeView {
  NodeIdentity identity{};
  TransportStatus transport{};
  std::vector<Status> groups{};
  /// The node's executor has not answered, so the other fields show an earlier time.
  bool is_stalled = false;
  std::int64_t unix_seconds = 0;
  std::vector<GroupId> stopped_groups{};  ///< They have data on this node, but do not run.
};

struct Report {
  std::string text{};  ///< Lines without control bytes.
  /// The first trouble that keeps this node from serving properly. Empty: there is none, although
  /// other members may have some.
  std::string own_trouble{};
};

/// Reports on the groups of `view`. The advice uses `directory`, and names the group if
/// `names_groups` is set.
Report report_on(const NodeView& view, const std::string& directory, bool names_groups);

/// Returns this node's first trouble, and the voters that the report shows as AWAY. Empty: there
/// are none. The groups that have removed this node do not count.
std::vector<std::string> health_problems(NodeView view);

}  // namespace raft::control
