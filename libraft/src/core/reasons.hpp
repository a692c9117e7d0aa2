// Why the core refuses a change of members or of the leader, and why a change waits. The core
// decides with these values. describe.hpp has the sentences for operators.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include <libraft/types.hpp>

namespace raft::core {

/// Why a change cannot count on a node.
enum class Obstacle : std::uint8_t {
  no_member,
  down,
  catching_up,     ///< It is a learner that lacks committed entries.
  unacknowledged,  ///< It has acknowledged no entry to this leader.
  healing,
  needs_snapshot,
  restoring,
  stalled,  ///< It has not acknowledged an append for an election timeout.
  short_of_space,
  declines,       ///< It is stopping, or reaches no majority.
  links_unknown,  ///< It has not reported whether it declines.
};

/// Why the leader refuses a request that is valid in itself.
struct Objection {
  enum class Kind : std::uint8_t {
    // To a change of members:
    too_early,  ///< The leader is new, and has not heard from a node.
    catching_up,
    no_majority,
    no_writing_majority,
    no_sound_member,
    no_sound_voter,
    no_successor,
    // To the target of a leadership transfer:
    target_silent,
    target_stateless,
    target_declines,
    target_slow,
  };
  using Nodes = std::vector<std::pair<NodeId, Obstacle>>;

  Kind kind;
  Nodes nodes{};    ///< The nodes that cause an objection to a change.
  NodeId target{};  ///< Of a refused transfer.
};

/// What a change of members or a promotion waits for. All empty: the node knows of no wait.
struct ChangeWait {
  /// This leader keeps its vote until one of `successors` reaches both majorities.
  NodeId leader{};
  std::vector<NodeId> successors{};
  /// These stay learners until they reach a majority of the voters.
  std::vector<NodeId> learners{};
};

}  // namespace raft::core
