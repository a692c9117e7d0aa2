#include "core/group_commit.hpp"

#include <algorithm>
#include <utility>

namespace raft::core {

bool GroupCommit::await_machine(Index applied, Index backlog_end) {
  const Index end = std::min(backlog_end, backlog_end_.value_or(backlog_end));
  if (applied >= end || bytes_max_ == 0) return std::exchange(backlog_end_, {}).has_value();
  backlog_end_ = end;
  return false;
}

bool GroupCommit::gathers(Index written, Index committed) const {
  const bool is_under_way = committed < released_ && (written < released_ || is_majority_near_);
  return backlog_end_ || (is_under_way && waiting_bytes_ < bytes_max_);
}

bool GroupCommit::release(Index last, Index written, Index committed, Instant now) {
  // A majority that answers during a backlog has delayed nothing, so it must count as near.
  if (!backlog_end_) measure(written, committed, now);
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
