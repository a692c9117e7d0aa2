#include "core/policy/health.hpp"

#include <algorithm>

#include "core/apply_queue.hpp"
#include "core/write_queue.hpp"

namespace raft::core {

void OwnHealth::disk_is_full(bool is_full, Instant now) {
  if (is_full == full_since_.has_value()) return;
  full_since_ = is_full ? std::optional(now) : std::nullopt;
}

Health OwnHealth::report(const WriteQueue& writes, const ApplyQueue& applies, bool is_copied,
                         Instant now, Duration election_timeout) const {
  using State = Health::State;
  const State state = applies.lacks_machine()  ? State::healing
                      : applies.is_restoring() ? State::restoring
                                               : State::serving;
  return {state,
          applies.applied_index(),
          writes.pace().at(now, writes.writing_since(), election_timeout),
          applies.pace().at(now, applies.applying_since(), election_timeout),
          declines_,
          is_copied};
}

void PeerReport::update(const PeerMark& mark) {
  health = mark.health;
  is_full = mark.is_full;
  if (!hides_decline(mark.health)) has_declined = mark.health.declines;
  commit = std::max(commit, mark.commit);
}

}  // namespace raft::core
