#include "core/policy/snapshot_attempts.hpp"

#include <algorithm>

namespace raft::core {
namespace {

/// The pause after failed snapshots doubles up to 32 election timeouts, or snapshot_pause_max.
constexpr std::uint32_t doublings_max = 5;

/// For so many election timeouts a silent peer may be on its way back, 10 s by default. No longer
/// are entries kept for it.
constexpr int absence_max = 20;

}  // namespace

bool SnapshotAttempts::may_begin(bool is_needed, Instant now) {
  if (is_needed && !is_needed_) paused_until_.reset();
  return !paused_until_ || now >= *paused_until_;
}

void SnapshotAttempts::begin(bool is_needed, Index base) {
  is_needed_ = is_needed;
  kept_behind_ = base;
}

void SnapshotAttempts::offered(Index last) {
  was_offered_ = true;
  kept_behind_ = last;
}

// A peer without disk space or with a slow link would fail again: each pause is longer.
void SnapshotAttempts::failed(Instant now, Duration election_timeout) {
  const std::uint32_t doublings = std::min(failures_++, doublings_max);
  paused_until_ = now + std::min(election_timeout * (1u << doublings), snapshot_pause_max);
}

void SnapshotAttempts::forget_failures() {
  failures_ = 0;
  paused_until_.reset();
  was_offered_ = false;
}

void SnapshotAttempts::release_entries(Index match) {
  if (kept_behind_) kept_behind_ = std::max(*kept_behind_, match);
}

bool SnapshotAttempts::holds_entries(Duration silence, Duration election_timeout) const {
  return kept_behind_ && silence <= absence_max * election_timeout;
}

}  // namespace raft::core
