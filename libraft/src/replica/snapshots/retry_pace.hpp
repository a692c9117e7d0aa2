// Decides when a leader may write another snapshot for a peer whose earlier transfers have failed.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "core/core.hpp"

namespace raft::replica {

/// Limits how often the leader writes a new snapshot for a peer whose transfers keep failing. The
/// core retries every few seconds, which is cheap if the snapshot file can be reused. A durable
/// state machine must copy its whole store for each retry, so it needs a longer backoff.
class RetryPace {
 public:
  /// Records the cost of writing a snapshot, even a partial one. Writing began at `begun`. `least`
  /// is how long it would have taken at the maximum write rate.
  void wrote(Duration least, Instant begun, Instant now) {
    least_cost_ = least;
    cost_ = std::max(least, now - begun);
    written_at_ = now;
  }

  /// Whether the leader may write a snapshot for this peer now. If so, counts the attempt.
  /// `free_bytes` is the free space on the leader's disk.
  bool admit(const core::Core& core, NodeId id, const core::Progress& peer,
             std::uint64_t free_bytes, Instant now) {
    // The count of attempts is reset when the term or membership changes, or the peer makes
    // progress.
    const std::pair era(core.term(), core.membership().index);
    if (std::exchange(era_, era) != era) attempts_.clear();
    Attempts& attempts = attempts_[id];
    if (attempts.match != peer.match) attempts = {peer.match};
    const bool has_got_space =
        std::exchange(attempts.was_full, peer.report.is_full) && !peer.report.is_full;
    // Skip the backoff if the leader now has much more free disk space, because the earlier
    // snapshots may have failed for lack of it.
    const bool has_more_room = free_bytes - free_bytes / 8 > attempts.most_free_bytes;
    const bool is_newly_needed = peer.snapshot.is_needed() && !attempts.was_needed;
    const bool is_due = attempts.count == 0 || now >= written_at_ + pause(attempts) ||
                        is_last_chance(attempts, peer, now);
    if (!is_due && !has_got_space && !has_more_room && !is_newly_needed) return false;
    attempts.begun = now;
    attempts.was_needed = peer.snapshot.is_needed();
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
    Instant begun{};  ///< When the last snapshot for this peer was started.
    std::uint64_t most_free_bytes = 0;
  };

  /// Returns the backoff before the next snapshot, which quadruples with each attempt. If the
  /// peer's disk was full, the backoff is at least a minute, since another snapshot of the same
  /// size would not fit either. admit() skips the backoff once the peer reports free space.
  Duration pause(const Attempts& attempts) const {
    const Duration least = std::chrono::minutes(attempts.was_full ? 1 : 0);
    return std::min<Duration>(std::max(least_cost_, least) * (1 << (2 * attempts.count)),
                              std::chrono::hours(1));
  }

  /// A peer should wait at most `longest` for its next snapshot. But a snapshot can start only when
  /// the Raft core requests one. Returns true if the core's next request could come too late. The
  /// caller then cuts the backoff short and serves the current request.
  ///
  /// The wait counts from this peer's own last snapshot, so that snapshots for other peers cannot
  /// extend it for ever.
  bool is_last_chance(const Attempts& attempts, const core::Progress& peer, Instant now) const {
    using namespace std::chrono_literals;
    if (peer.report.is_full && !peer.snapshot.is_needed()) return false;
    const Duration longest = peer.snapshot.is_needed() ? 30s : std::max<Duration>(2min, 20 * cost_);
    // The latest time of the core's next request. The extra 2 s allow for the core delaying that
    // request until a heartbeat.
    const Instant next_request = now + core::snapshot_pause_max + 2s;
    return next_request >= std::min(attempts.begun + cost_, written_at_) + longest;
  }

  Duration least_cost_{0};
  Duration cost_{0};  ///< How long writing the last snapshot took.
  Instant written_at_{};
  std::pair<Term, Index> era_;
  std::map<NodeId, Attempts> attempts_;
};

}  // namespace raft::replica
