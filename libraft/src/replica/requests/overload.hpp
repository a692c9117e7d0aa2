// Load shedding: detects commands that the leader could not apply before their deadline.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include <libraft/types.hpp>

namespace raft::replica {

/// Predicts whether a new command would miss its deadline, so that the leader can reject it early.
/// The time per command is estimated from the state machine's apply jobs (batches of commands).
///
/// The estimate comes from recent jobs that took at least long_time(). To avoid needless
/// rejections, it errs on the low side and excludes a job's fixed cost, such as a sync.
class Overload {
 public:
  explicit Overload(Duration election_timeout) : election_timeout_(election_timeout) {}

  void applied(std::size_t commands, Duration took, Instant now);
  /// Whether a new command is unlikely to be applied within `time_left`. `backlog` is the number of
  /// unapplied entries. `waited` is how long the oldest of them has been waiting for the state
  /// machine.
  bool is_too_late(std::uint64_t backlog, Duration waited, Duration time_left, Instant now) const;

 private:
  struct LongJob {
    Duration each{0};  ///< The time per command, excluding the job's fixed cost.
    Duration took{0};
  };

  Duration long_time() const { return election_timeout_ / 5; }
  /// Whether the state machine had been idle for over an election timeout when new work arrived at
  /// time `work`. If so, the caller discards the cost estimate, because the new commands may have a
  /// different cost.
  bool was_idle_before(Instant work) const { return work - applied_at_ > election_timeout_; }

  const Duration election_timeout_;
  Duration single_{0};  ///< The duration of the last apply job that had a single command.
  /// The last two long apply jobs. The estimate uses the cheaper one, so that a single stall does
  /// not look like overload.
  std::array<LongJob, 2> last_{};
  Instant applied_at_{};
};

}  // namespace raft::replica
