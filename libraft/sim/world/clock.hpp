// The clock of one simulated node.
#pragma once

#include <algorithm>
#include <cstdint>

#include <libraft/types.hpp>

namespace raft::sim {

/// Runs at its own rate from its own origin, and never goes back.
class Clock {
 public:
  /// `permille` of true time; 1000 is right.
  Clock(Duration origin, std::int64_t permille) : reading_(origin), permille_(permille) {}

  Instant at(Duration truth) const {
    return Instant(reading_ + (truth - since_) / 1000 * permille_);
  }
  /// The true duration of an interval of this clock.
  Duration in_truth(Duration own) const { return own * 1000 / permille_; }
  /// Runs at the true rate from now on; its offset stays.
  void run_right(Duration truth) { set_rate(truth, 1000); }
  void set_rate(Duration truth, std::int64_t permille) {
    jump(truth, Duration{0});
    permille_ = permille;
    fastest_ = std::max(fastest_, permille);
  }
  /// The highest rate that it has had.
  std::int64_t fastest() const { return fastest_; }
  std::int64_t permille() const { return permille_; }
  void jump(Duration truth, Duration by) {
    reading_ = at(truth).time_since_epoch() + by;
    since_ = truth;
  }

 private:
  Duration reading_;
  Duration since_{0};
  std::int64_t permille_;
  std::int64_t fastest_ = permille_;
};

}  // namespace raft::sim
