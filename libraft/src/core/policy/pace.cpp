#include "core/policy/pace.hpp"

#include <algorithm>

namespace raft::core {
namespace {

/// Weights `value` for the moving average of the latency, which spans two election timeouts.
/// Returns value * min(time / span, 1).
Duration weighed(Duration value, Duration time, Duration election_timeout) {
  const Duration span = 2 * election_timeout;
  if (time >= span) return value;
  const double share = static_cast<double>(time.count()) / static_cast<double>(span.count());
  return Duration(static_cast<Duration::rep>(static_cast<double>(value.count()) * share));
}

}  // namespace

void Pace::ended(Instant begun, Instant now, Duration election_timeout, std::size_t entries) {
  // Log writes that complete at the same instant count as one operation.
  if (begun < now && ended_ == now) return;
  const Duration busy = now - std::max(begun, ended_);
  mean_ += weighed(busy, busy, election_timeout) - weighed(mean_, now - ended_, election_timeout);
  ended_ = now;
  const Duration each = busy / static_cast<Duration::rep>(std::max(entries, std::size_t{1}));
  last_ = {std::max(each, Duration{1}), last_[0], last_[1]};
}

Duration Pace::at(Instant now, std::optional<Instant> pending, Duration election_timeout) const {
  const auto [shorter, longer] = std::minmax(last_[0], last_[1]);
  const Duration median = std::clamp(last_[2], shorter, longer);
  // The mean latency decays only during `idle`: from the end of the last operation until the start
  // of the pending one, or until now if none is pending.
  const Duration idle = std::max(pending.value_or(now), ended_) - ended_;
  const bool is_recent = idle < median_counts_for * election_timeout;
  return std::max({is_recent ? std::min(median, election_timeout) : Duration{0},
                   mean_ - weighed(mean_, idle, election_timeout), now - pending.value_or(now)});
}

}  // namespace raft::core
