// The date of one simulated node.
#pragma once

#include <chrono>
#include <vector>

#include <libraft/types.hpp>

namespace raft::sim {

/// A sudden change of a clock.
struct Step {
  Duration at{0};  ///< True time.
  Duration by{0};

  bool operator==(const Step&) const = default;
};

/// Runs with the node's monotonic clock, also while the node is down.
struct WallClock {
  static constexpr Duration origin =
      std::chrono::sys_days(std::chrono::year(2050) / 1 / 1).time_since_epoch();

  /// An unset date counts from 1970.
  Duration at(Instant own, Duration truth) const {
    return own.time_since_epoch() + (truth < unset_until ? Duration{0} : origin + offset);
  }

  Duration offset{0};
  Duration unset_until{0};  ///< True time.
  std::vector<Step> steps;
};

}  // namespace raft::sim
