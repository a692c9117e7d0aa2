// Converts a follower's deadlines to the leader's clock, so that it can refuse late requests.
#pragma once

#include <chrono>

#include <libraft/types.hpp>
#include "protocol/message.hpp"
#include "protocol/service.hpp"

namespace raft::replica {

/// The leader's clock shows at least what its last message says, plus the time since that arrived.
/// So a translated deadline is never later than the true one, however long messages take, as far as
/// both clocks run at the same rate.
class LeaderClock {
 public:
  /// A message of the present leader has arrived.
  void heard(const Message& message, Instant now) { heard(message.term, message.clock, now); }
  void heard(Term term, Duration clock, Instant now) {
    if (clock == Duration{0} || (term == term_ && clock < clock_)) return;
    term_ = term;
    clock_ = clock;
    heard_at_ = now;
  }

  /// Binds the request to `term`, even if the deadline is far away or the leader's clock is
  /// unknown. In a later term, the request could be reordered with one that was sent after it.
  Expiry expiry_of(Instant deadline, Term term) const {
    constexpr Duration far_future = std::chrono::years(140);
    if (term != term_ || deadline > heard_at_ + std::chrono::years(1)) return {term, far_future};
    return {term, deadline > heard_at_ ? clock_ + (deadline - heard_at_) : clock_};
  }

 private:
  Term term_;
  Duration clock_{0};
  Instant heard_at_{};
};

/// The leader of `term` calls this. A deadline from another term cannot be compared, since the host
/// may have rebooted in between.
inline bool has_expired(const Expiry& expiry, Term term, Instant now) {
  return expiry.term != Term{} && (expiry.term != term || now.time_since_epoch() >= expiry.at);
}

}  // namespace raft::replica
