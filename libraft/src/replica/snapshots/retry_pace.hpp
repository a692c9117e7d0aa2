// When a leader may write another snapshot for a peer that the earlier ones have not helped.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "core/core.hpp"
#include "storage/file_system.hpp"

namespace raft::replica {

/// The core repeats a failed offer every few seconds, which costs nothing while the file exists.
/// But a durable machine copies its whole store for each offer, so those copies get ever rarer.
class RetryPace {
 public:
  /// This node has written so many bytes of a snapshot, finished or not.
  void wrote(std::uint64_t bytes, Instant now) {
    cost_ = storage::time_to_grow(bytes);
    written_at_ = now;
  }

  /// Whether a snapshot may be written for this peer of the leader now. If so, counts the attempt.
  /// `free_bytes` is the space on the leader's own disk.
  bool admit(const core::Core& core, NodeId id, const core::Progress& peer,
             std::uint64_t free_bytes, Instant now) {
    // A new term or membership begins the count again, and so does any progress of the peer.
    const std::pair era(core.term(), core.membership().index);
    if (std::exchange(era_, era) != era) attempts_.clear();
    Attempts& attempts = attempts_[id];
    if (attempts.match != peer.match) attempts = {peer.match};
    const bool has_got_space = std::exchange(attempts.was_full, peer.is_full) && !peer.is_full;
    // The earlier files may not have fitted here.
    const bool has_more_room = free_bytes - free_bytes / 8 > attempts.most_free_bytes;
    const bool is_due = attempts.count == 0 || now >= written_at_ + pause(attempts);
    if (!is_due && !has_got_space && !has_more_room) return false;
    attempts.most_free_bytes = std::max(attempts.most_free_bytes, free_bytes);
    attempts.count = std::min(attempts.count + 1, count_max);
    return true;
  }

 private:
  static constexpr int count_max = 6;

  struct Attempts {
    Index match;
    int count = 0;
    bool was_full = false;
    std::uint64_t most_free_bytes = 0;
  };

  /// A full peer reports when it has space, so it is tried only in case the state has shrunk.
  Duration pause(const Attempts& attempts) const {
    const Duration least = std::chrono::minutes(attempts.was_full ? 1 : 0);
    return std::min<Duration>(std::max(cost_, least) * (1 << (2 * attempts.count)),
                              std::chrono::hours(1));
  }

  Duration cost_{0};
  Instant written_at_{};
  std::pair<Term, Index> era_;
  std::map<NodeId, Attempts> attempts_;
};

}  // namespace raft::replica
