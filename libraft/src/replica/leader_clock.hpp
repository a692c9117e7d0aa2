// Converts a follower's deadlines to the leader's clock, so that the leader can refuse expired
// requests.
#pragma once

#include <chrono>

#include <libraft/types.hpp>
#include "protocol/message.hpp"
#include "protocol/service.hpp"

namespace raft::replica {

/// Estimates the leader's clock as the timestamp of its last message plus the time since that
/// message arrived. Network delay can only make this estimate too low. So a deadline converted to
/// the leader's clock is never too late, provided both clocks run at the same rate.
class LeaderClock {
 public:
  /// Updates the clock estimate from the timestamp of a message from the current leader.
  void heard(const Message& message, Instant now) { heard(message.term, message.clock, now); }
  void heard(Term term, Duration clock, Instant now) {
    if (clock == Duration{0} || (term == term_ && clock < clock_)) return;
    term_ = term;
    clock_ = clock;
    heard_at_ = now;
  }

  /// Converts a request's deadline to the leader's clock. Uses `far_future` if that clock is
  /// unknown or the deadline is over a year away. In every case the request also expires when
  /// `term` ends. This keeps a delayed request from being executed in a later term, after newer
  /// requests.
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

/// Whether a forwarded request has expired. Called by the leader of `term`. A deadline from another
/// term counts as expired, because it cannot be compared with `now`. Even if this node led that
/// term too, a reboot may have reset its clock since.
inline bool has_expired(const Expiry& expiry, Term term, Instant now) {
  return expiry.term != Term{} && (expiry.term != term || now.time_since_epoch() >= expiry.at);
}

}  // namespace raft::replica
