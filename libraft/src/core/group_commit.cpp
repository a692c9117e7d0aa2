#include "core/group_commit.hpp"

namespace raft::core {

bool GroupCommit::gathers(Index written, Index committed) const {
  const bool is_under_way = committed < released_ && (written < released_ || is_majority_near_);
  return is_under_way && waiting_bytes_ < bytes_max_;
}

bool GroupCommit::release(Index last, Index written, Index committed, Instant now) {
  measure(written, committed, now);
  if (gathers(written, committed)) return false;
  if (last > released_ && !timed_) timed_ = Timed{last, now, {}};
  released_ = last;
  waiting_bytes_ = 0;
  return true;
}

/// A majority is near if it has a batch no later after this disk than that took.
void GroupCommit::measure(Index written, Index committed, Instant now) {
  if (!timed_) return;
  if (!timed_->written && written >= timed_->last) timed_->written = now;
  if (committed < timed_->last) return;
  is_majority_near_ =
      !timed_->written || now - *timed_->written <= *timed_->written - timed_->released;
  timed_.reset();
}

}  // namespace raft::core
