// Decides when a leader may write another snapshot for a peer whose earlier transfers have failed.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "core/core.hpp"

namespace raft::replica {

/// The core repeats a failed offer every few seconds, which costs nothing while the file exists.
/// But a durable machine copies its whole store for each offer, so those copies need longer pauses.
class RetryPace {
 public:
  /// This node has written a part of a snapshot, or all. That work began at `begun`, and takes
  /// `least` at the highest rate at which files grow.
  void wrote(Duration least, Instant begun, Instant now) {
    least_cost_ = least;
    cost_ = std::max(least, now - begun);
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
    // The earlier copies may have failed for lack of space on the leader's own disk.
    const bool has_more_room = free_bytes - free_bytes / 8 > attempts.most_free_bytes;
    const bool is_newly_needed = peer.is_needed && !attempts.was_needed;
    const bool is_due = attempts.count == 0 || now >= written_at_ + pause(attempts) ||
                        is_last_chance(attempts, peer, now);
    if (!is_due && !has_got_space && !has_more_room && !is_newly_needed) return false;
    attempts.begun = now;
    attempts.was_needed = peer.is_needed;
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
    bool was_needed = false;
    Instant begun{};  ///< When the last copy for this peer began.
    std::uint64_t most_free_bytes = 0;
  };

  /// A full peer reports when it has space, so it is tried only in case the state has shrunk.
  Duration pause(const Attempts& attempts) const {
    const Duration least = std::chrono::minutes(attempts.was_full ? 1 : 0);
    return std::min<Duration>(std::max(least_cost_, least) * (1 << (2 * attempts.count)),
                              std::chrono::hours(1));
  }

  /// Whether the core's next request would come after the longest pause. That pause follows the
  /// peer's own last copy, so that copies for another peer cannot postpone it for ever.
  bool is_last_chance(const Attempts& attempts, const core::Progress& peer, Instant now) const {
    using namespace std::chrono_literals;
    if (peer.is_full && !peer.is_needed) return false;
    const Duration longest = peer.is_needed ? 30s : std::max<Duration>(2min, 20 * cost_);
    const Instant next_request = now + core::snapshot_pause_max + 2s;  // It awaits a heartbeat.
    return next_request >= std::min(attempts.begun + cost_, written_at_) + longest;
  }

  Duration least_cost_{0};
  Duration cost_{0};  ///< How long the last copy took.
  Instant written_at_{};
  std::pair<Term, Index> era_;
  std::map<NodeId, Attempts> attempts_;
};

}  // namespace raft::replica
