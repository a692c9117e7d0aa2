// How long a disk takes for a write, or a state machine for its entries, over time.
#pragma once

#include <array>
#include <cstddef>
#include <optional>

#include <libraft/types.hpp>

namespace raft::core {

/// The greatest of three times:
///  - the median of the last three pieces of work, which is kept while there is none, for groups
///    with few writes. It counts up to an election timeout. It leaves out how long a piece waited,
///    and takes the share of one entry, so that a replay of the log leaves no trace in it;
///  - the mean of the last two election timeouts, in which each piece weighs as much as it has
///    lasted. So long pauses show although most pieces are quick, and a single one fades;
///  - the age of the oldest piece that has not ended.
class Pace {
 public:
  /// In election timeouts without work. An idle member does not count as slow for ever.
  static constexpr int median_counts_for = 60;

  /// `entries`: how many entries have shared the piece's time. A write counts as one.
  void ended(Instant begun, Instant now, Duration election_timeout, std::size_t entries = 1);
  /// Returns the present pace, or 0 if there has been no work. `pending` is when the oldest
  /// unfinished piece began.
  Duration at(Instant now, std::optional<Instant> pending, Duration election_timeout) const;

 private:
  /// The last three durations, newest first. The initial values make the median equal to the
  /// shortest piece until there are three.
  std::array<Duration, 3> last_{Duration{0}, Duration::max(), Duration{0}};
  Duration mean_{0};  ///< As of `ended_`.
  Instant ended_{};
};

}  // namespace raft::core
