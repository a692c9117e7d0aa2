// Whether a leader's state machine can still apply one more command before its deadline.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include <libraft/types.hpp>

namespace raft::replica {

/// Estimates the time per command from the state machine's jobs (batches of applies). In doubt it
/// admits a command: only recent long jobs count, and a job's fixed cost, such as a sync, is not
/// charged to its commands.
class Overload {
 public:
  explicit Overload(Duration election_timeout) : election_timeout_(election_timeout) {}

  void applied(std::size_t commands, Duration took, Instant now);
  /// `backlog` is the number of unapplied entries. `waited` is the time for which the oldest of
  /// them has been waiting for the state machine.
  bool is_too_late(std::uint64_t backlog, Duration waited, Duration time_left, Instant now) const;

 private:
  struct LongJob {
    Duration each{0};  ///< The cost of one more command.
    Duration took{0};
  };

  Duration long_time() const { return election_timeout_ / 5; }
  /// The commands that follow an idle time may be of another kind, so the cost is forgotten then.
  bool was_idle_before(Instant work) const { return work - applied_at_ > election_timeout_; }

  const Duration election_timeout_;
  Duration single_{0};  ///< What the last job of one command took.
  /// The last two long jobs. The cheaper one counts, so that one pause is not taken for overload.
  std::array<LongJob, 2> last_{};
  Instant applied_at_{};
};

}  // namespace raft::replica
