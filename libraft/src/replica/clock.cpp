#include "replica/clock.hpp"

#include <utility>

namespace raft::replica {

Instant ReplicaClock::now() {
  const Instant now = driver_.now();
  if (paused_since_) return now;
  const Duration gap = now - std::exchange(last_reading_, now);
  if (gap > usual_gap_) core_.stood_still(gap - usual_gap_);
  return now;
}

Instant ReplicaClock::resume() {
  paused_since_.reset();
  last_reading_ = driver_.now();
  return last_reading_;
}

}  // namespace raft::replica
