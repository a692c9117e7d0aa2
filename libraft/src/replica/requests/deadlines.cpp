#include "replica/requests/deadlines.hpp"

#include <chrono>
#include <string>
#include <utility>

namespace raft::replica {
namespace {

// A machine that works off its timers in batches looks like one that never removes its deadline.
// So the warning comes early, and the pause only after more calls than any batches should need.
constexpr std::uint64_t repeats_before_warning = 500;
constexpr std::uint64_t repeats_before_pause = 50'000;
constexpr Duration stuck_deadline_pause = std::chrono::seconds(1);
/// The host looks at a sleeping replica once a second.
constexpr Duration wake_before_deadline = std::chrono::seconds(2);

}  // namespace

void Deadlines::look(Instant now) {
  const Duration gap = now - std::exchange(looked_at_, now);
  const std::optional<LogTime> deadline = context_.machine.next_deadline();
  if (!deadline) warn_of_unreachable_version();
  // A deadline that returns to the same time after this is a new one.
  if (!deadline || !is_due(*deadline, now)) return logged_.deadline.reset();
  if (core_.leader_state()->transfer) return;
  // A leader that was suspended goes on without a new term. Reads must then wait for this entry, as
  // for the first one of a term, unless a full disk may keep it from being committed.
  const bool has_stood_still = gap > context_.options.timing.election_timeout;
  if (!has_stood_still && !may_log(*deadline, now)) return;
  core_.record_time(now);
  if (has_stood_still && core_.has_space() && !context_.shortage()) core_.hold_reads();
  logged_ = {core_.log().last(), deadline, now, logged_.repeats};
}

bool Deadlines::is_near(Instant now) const {
  const std::optional<LogTime> deadline = context_.machine.next_deadline();
  return deadline && is_due(*deadline, now + wake_before_deadline);
}

void Deadlines::warn_of_unreachable_version() {
  const std::uint32_t named = context_.machine.deadline_version();
  if (named <= context_.options.machine_version || std::exchange(has_warned_of_version_, true))
    return;
  RAFT_LOG(context_.ports.log, warning,
           "the state machine's deadline needs version " + std::to_string(named) +
               ", so on_time() is never called; raise GroupOptions::machine_version");
}

bool Deadlines::is_due(LogTime deadline, Instant now) const {
  return core_.is_leader() && deadline <= core::log_time(core_, now);
}

/// One entry is under way at a time, and a deadline that stays where it was gets one a tick.
bool Deadlines::may_log(LogTime deadline, Instant now) {
  if (logged_.entry.term != core_.term()) {
    logged_ = {};
    return context_.applied >= core_.leader_state()->term_start;
  }
  if (context_.applied < logged_.entry.index) return false;
  if (deadline > logged_.deadline) {
    logged_.repeats = 0;
    return true;
  }
  const Duration pause =
      logged_.repeats < repeats_before_pause ? context_.options.timing.tick : stuck_deadline_pause;
  if (now - logged_.at < pause) return false;
  if (++logged_.repeats == repeats_before_warning && !std::exchange(has_warned_, true)) {
    RAFT_LOG(context_.ports.log, warning,
             "the state machine's deadline does not advance after " +
                 std::to_string(repeats_before_warning) +
                 " calls of on_time(), which must remove what is due, or take larger batches");
  }
  return true;
}

}  // namespace raft::replica
