// How long a disk takes for a write, or a state machine for its entries, over time.
#pragma once

#include <array>
#include <cstddef>
#include <optional>

#include <libraft/types.hpp>

namespace raft::core {

/// Estimates the latency of an operation, which is a log write or the application of some entries.
/// The estimate is the greatest of three values:
///  - The median of the last three operations, capped at an election timeout. It outlasts idle
///    times, for groups with few writes. It is taken per entry and without queueing time, so that a
///    replay of the log does not raise it.
///  - The mean over the last two election timeouts, weighted by each operation's duration. Repeated
///    long stalls raise it although most operations are quick, and a single stall fades.
///  - The age of the oldest unfinished operation.
class Pace {
 public:
  /// The median expires after this many idle election timeouts, so that an idle member does not
  /// count as slow for ever.
  static constexpr int median_counts_for = 60;

  /// Records a finished operation that has applied `entries` entries. A write counts as one entry.
  void ended(Instant begun, Instant now, Duration election_timeout, std::size_t entries = 1);
  /// Returns the present estimate, or 0 if there has been no work. `pending` is when the oldest
  /// unfinished operation began.
  Duration at(Instant now, std::optional<Instant> pending, Duration election_timeout) const;

 private:
  /// The last three durations, newest first. The initial values make the median equal to the
  /// shortest duration until there are three.
  std::array<Duration, 3> last_{Duration{0}, Duration::max(), Duration{0}};
  Duration mean_{0};  ///< As of `ended_`.
  Instant ended_{};
};

}  // namespace raft::core
