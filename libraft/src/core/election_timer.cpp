#include "core/election_timer.hpp"

#include <algorithm>
#include <chrono>

namespace raft::core {
namespace {

/// After its leader's connection broke a follower asks for pre-votes this often, which leaves a
/// live leader time to reconnect first.
constexpr Duration soon_min = std::chrono::milliseconds(20);
constexpr Duration soon_max = std::chrono::milliseconds(60);

std::uint64_t count(Duration duration) { return static_cast<std::uint64_t>(duration.count()); }

}  // namespace

void ElectionTimer::reset(Instant now) { deadline_ = now + draw(timeout_min_, 2 * timeout_min_); }

void ElectionTimer::reset_soon(Instant now) { deadline_ = now + draw(soon_min, soon_max); }

void ElectionTimer::hasten(Instant now) {
  const Instant soon = now + draw(soon_min, soon_max);
  deadline_ = std::min(deadline_, std::max(soon, promised_until_));
}

void ElectionTimer::lengthen_timeouts() {
  timeout_min_ = std::min(2 * timeout_min_, election_timeout_);
}

void ElectionTimer::promise(Instant until) { promised_until_ = std::max(promised_until_, until); }

Duration ElectionTimer::draw(Duration low, Duration high) {
  return Duration(static_cast<std::int64_t>(random_.between(count(low), count(high))));
}

}  // namespace raft::core
