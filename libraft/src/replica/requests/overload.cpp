#include "replica/requests/overload.hpp"

#include <algorithm>

namespace raft::replica {
namespace {

/// With fewer unapplied entries than this, no command is rejected for its estimated cost. This lets
/// small batches form even if the estimate is too high. Measuring those batches then corrects it.
constexpr std::uint64_t backlog_always_admitted = 4;
/// Limits extrapolation from a short sample. The cost per command is estimated from the last two
/// long apply jobs. If they took time T in total, the estimate is ignored for a command whose
/// deadline is more than `extrapolation_max * T` away.
constexpr int extrapolation_max = 8;

}  // namespace

void Overload::applied(std::size_t commands, Duration took, Instant now) {
  if (commands == 0) return;
  if (was_idle_before(now - took)) last_ = {};
  applied_at_ = now;
  const auto count = static_cast<Duration::rep>(commands);
  if (count == 1) single_ = took;
  if (count > 1 && took >= long_time()) {
    last_ = {LongJob{std::max(took - single_, Duration{0}) / (count - 1), took}, last_[0]};
  }
  for (LongJob& job : last_) job.each = std::min(job.each, took / count);
}

bool Overload::is_too_late(std::uint64_t backlog, Duration waited, Duration time_left,
                           Instant now) const {
  if (waited >= std::max(time_left, long_time())) return true;
  const Duration each = std::min(last_[0].each, last_[1].each);
  if (each == Duration{0} || backlog < backlog_always_admitted) return false;
  if (was_idle_before(now - waited)) return false;
  if (last_[0].took + last_[1].took < time_left / extrapolation_max) return false;
  // The backlog may use three quarters of the time left. The rest is a margin for replication, and
  // for commands that cost more than the mean.
  return static_cast<Duration::rep>(backlog) >= time_left / 4 * 3 / each;
}

}  // namespace raft::replica
