// Estimates the latency of log writes, or of applying entries to the state machine. Safety does not
// depend on it.
#pragma once

#include <array>
#include <cstddef>
#include <optional>

#include <libraft/types.hpp>

namespace raft::core {

/// Estimates the latency of an operation, which is a log write or the application of some entries.
/// The estimate is the greatest of three values:
///  - The median of the last three operations, capped at an election timeout. It does not decay
///    between operations, so it reveals slowness in a group that rarely writes. It is measured per
///    entry and without queueing time, so that replaying a long log does not raise it.
///  - The mean over the last two election timeouts, weighted by each operation's duration. It
///    reveals repeated long stalls among many quick operations. A single stall soon fades from it.
///  - The age of the oldest unfinished operation.
class Pace {
 public:
  /// The median latency is ignored after this many election timeouts without an operation.
  /// Otherwise an idle member could count as slow for ever.
  static constexpr int median_counts_for = 60;

  /// Records a finished operation. `entries` is the number of entries that were applied to the
  /// state machine; for a log write it is 1.
  void ended(Instant begun, Instant now, Duration election_timeout, std::size_t entries = 1);
  /// Returns the estimated latency, or 0 if there has been no work. `pending` is the start time of
  /// the oldest unfinished operation.
  Duration at(Instant now, std::optional<Instant> pending, Duration election_timeout) const;

 private:
  /// The last three durations, newest first. The initial values are chosen so that, with fewer than
  /// three samples, the median is the shortest sample.
  std::array<Duration, 3> last_{Duration{0}, Duration::max(), Duration{0}};
  Duration mean_{0};  ///< The weighted mean latency at the time `ended_`.
  Instant ended_{};
};

}  // namespace raft::core
