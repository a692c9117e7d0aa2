// The first message of each side on a connection between nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft {

/// What a connection is for.
enum class Purpose : std::uint8_t {
  control = 1,    ///< Messages of all groups; one connection per pair of nodes.
  bulk = 2,       ///< Snapshot bytes; dialled by the receiver of the snapshot.
  introduce = 3,  ///< Ask which node answers, or ask to join: open to nodes of any cluster.
};

/// The state of a node in one group, by which its peer judges it.
struct Standing {
  GroupId group;
  Index named_at;  ///< Of the newest membership entry naming this very instance; 0: none.
  Term term;       ///< The current one, which may be newer than on disk.
  Index durable;   ///< Last index of the log on disk.

  bool operator==(const Standing&) const = default;
};

/// As many as fit a hello of 1 KiB together with an address of 256 bytes.
inline constexpr std::size_t standings_max = 20;

struct Hello {
  std::uint16_t version_min = 1;  ///< Wire versions that the sender speaks.
  std::uint16_t version_max = 1;
  Purpose purpose = Purpose::control;
  ClusterId cluster;  ///< 0: none yet.
  NodeId node;
  NodeId target;  ///< The node that the sender expects at the other end; 0: any.
  InstanceId instance;
  BootNumber boot;
  std::string address;              ///< What others dial to reach the sender.
  std::vector<Standing> standings;  ///< Of its lowest groups, standings_max at most.
  /// A dialler's: the number of this connection, drawn at random. In an introduction it asks
  /// whether the connection of that number is the other node's, whose answer repeats it if so. 0:
  /// none.
  std::uint64_t dial = 0;

  bool operator==(const Hello&) const = default;
};

enum class Refusal : std::uint8_t {
  version = 1,    ///< No common wire version, or the node is too old for a group.
  wrong_cluster,  ///< The two nodes belong to different clusters.
  wrong_node,     ///< `target` is another node than this one.
  id_taken,       ///< The id is known with another instance: a wiped disk or a second machine.
  rolled_back,    ///< This instance was seen with more than it now has: a restored old backup.
  removed,        ///< The committed membership no longer names this node.
  self,           ///< A node dialled itself.
  too_many,       ///< No room for another connection.
};

/// A longer detail is cut on the wire.
inline constexpr std::size_t refusal_detail_bytes_max = 512;

/// Why a hello was refused, and what a person should do.
struct Refused {
  Refusal reason = Refusal::version;
  GroupId group;       ///< Whose membership says `removed`, `id_taken` or `version`; 0 otherwise.
  Index membership;    ///< The index of that membership; 0 otherwise.
  std::string detail;  ///< One line.
  /// With wrong_cluster: cluster_exists if both nodes have a cluster. Since version 5.
  Cause cause = Cause::none;

  bool operator==(const Refused&) const = default;
};

/// `removed` and `id_taken` are about one group. All other refusals are about the whole node.
constexpr bool concerns(const Refused& refused, GroupId group) {
  const bool is_of_a_group =
      refused.reason == Refusal::removed || refused.reason == Refusal::id_taken;
  return !is_of_a_group || refused.group == group;
}

const char* to_string(Purpose);
const char* to_string(Refusal);

}  // namespace raft
