// The input of the policies that judge the whole group.
#pragma once

#include <map>
#include <optional>
#include <span>

#include <libraft/membership.hpp>
#include "core/log.hpp"
#include "core/progress.hpp"

namespace raft::core {

/// What a leader knows of itself and its peers at one moment.
struct LeaderView {
  NodeId id;
  const std::map<NodeId, Progress>& peers;
  const Log& log;
  const Membership& membership;  ///< The one in force.
  Index commit;
  Instant now;
  Instant elected;
  Duration election_timeout;
  Health own{};
  std::optional<Instant> full_since{};
  std::optional<Instant> writing_since{};  ///< When the oldest unfinished log write began.
  /// When the oldest unapplied entry was passed to the state machine.
  std::optional<Instant> applying_since{};
  NodeId unwilling{};  ///< The target of the last leadership transfer, if that transfer failed.
  std::span<const NodeId> avoided{};
  bool hand_over_when_slow = true;
  /// The state machine is working through entries of this term. It does not hang, however long they
  /// wait, and the next leader would get the same load.
  bool is_under_load = false;
};

}  // namespace raft::core
