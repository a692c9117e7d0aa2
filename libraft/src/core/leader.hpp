// The state that a node has only while it leads.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include <libraft/types.hpp>
#include "core/group_commit.hpp"
#include "core/lease.hpp"
#include "core/policy/log_clock.hpp"
#include "core/policy/spares.hpp"
#include "core/progress.hpp"
#include "core/read_queue.hpp"
#include "core/tuning.hpp"

namespace raft::core {

/// A leadership that is being handed over.
struct Transfer {
  NodeId target;
  Instant deadline;
  bool sent = false;  ///< TimeoutNow has left.
};

struct Leader {
  explicit Leader(const Tuning& tuning)
      : group_commit(tuning.gathered_bytes_max), deferred(tuning.append_bytes_max) {}

  /// Returns null unless the node is a peer.
  Progress* find(NodeId id);
  const Progress* find(NodeId id) const;
  bool serves_reads(Index commit) const;
  /// The target of the pending transfer, once TimeoutNow has left. Otherwise 0.
  NodeId asked_to_campaign() const {
    return transfer && transfer->sent ? transfer->target : NodeId{};
  }

  std::map<NodeId, Progress> peers;  ///< All other members, and removed ones not yet told.
  GroupCommit group_commit;
  ReadQueue reads;
  Lease lease;
  std::optional<Transfer> transfer;
  Index term_start;      ///< Of this term's no-op: nothing is served before it committed.
  Index reads_held_for;  ///< No read is served before this entry is committed: see hold_reads().
  std::deque<std::pair<Index, std::size_t>> uncommitted;  ///< Commands of this term, with sizes.
  std::size_t uncommitted_bytes = 0;

  // What the policies keep for this term.
  TermClock clock;
  DeferredBytes deferred;
  bool has_backlog = false;  ///< As of the last turn_ended().
  NodeId unwilling;          ///< The last transfer was to this node, in vain: others come first.
  bool is_change_forced = false;  ///< The last change that this leader accepted had `force`.
  Instant waking_until{};         ///< Until then an answer may be to a message from before a sleep.
  bool has_heard_of_copy = false;  ///< In this term. Until then, quorums need no rule for copies.
};

}  // namespace raft::core
