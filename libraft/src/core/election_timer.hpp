// The randomised election timeout (thesis 3.4).
#pragma once

#include <cstdint>

#include <libraft/types.hpp>
#include "core/random.hpp"

namespace raft::core {

/// Says when a node that hears no leader campaigns, and until when a promised lease forbids that.
class ElectionTimer {
 public:
  ElectionTimer(Duration election_timeout, std::uint64_t seed, Instant promised_until)
      : random_(seed),
        election_timeout_(election_timeout),
        timeout_min_(election_timeout),
        promised_until_(promised_until) {}

  /// Starts a new random timeout.
  void reset(Instant now);
  /// Starts a timeout of some tens of milliseconds.
  void reset_soon(Instant now);
  /// Brings the deadline forward to some tens of milliseconds from now, or to the end of a promise.
  void hasten(Instant now);
  void expire_at(Instant deadline) { deadline_ = deadline; }
  void postpone(Duration duration) { deadline_ += duration; }

  /// Makes the next timeouts a quarter as long, because the leader's connection broke.
  void shorten_timeouts() { timeout_min_ = election_timeout_ / 4; }
  /// Doubles shortened timeouts.
  void lengthen_timeouts();
  void restore_timeouts() { timeout_min_ = election_timeout_; }

  /// Records a lease that this node has promised to a leader (thesis 6.4.1).
  void promise(Instant until);

  /// A leader does not use the deadline.
  Instant deadline() const { return deadline_; }
  /// No vote is granted before, because a lease was promised.
  Instant promised_until() const { return promised_until_; }

 private:
  Duration draw(Duration low, Duration high);

  Random random_;
  Duration election_timeout_;
  Duration timeout_min_;  ///< Election timeouts are drawn from [timeout_min_, 2 timeout_min_).
  Instant deadline_{};
  Instant promised_until_;
};

}  // namespace raft::core
