// The log's clock: a leader's time, its continuation after an election, and the stored date.
#include <algorithm>

#include "core/core.hpp"
#include "protocol/features.hpp"

namespace raft::core {

LogTime Core::log_time(Instant now) const {
  const Leader& leader = *leader_state();
  const Duration passed = std::max(now - leader.clock_at_start, Duration{0});
  return std::max(log_.last_time(), LogTime{leader.time_at_start.since_founding + passed});
}

/// The clock of the term of the candidate's last entry counts. An earlier term's clock may be
/// ahead, by time that an election has lost since. To make up for that time now would end the locks
/// that were taken after the loss too early. So a voter that has missed the term calls its estimate
/// dated, which can only lower the candidate's own.
TimeEstimate Core::estimate_for(EntryId candidate_last) const {
  TimeEstimate estimate = log_clock_.estimate(candidate_last.term, now_);
  if (estimate.source != TimeEstimate::Source::none) return estimate;
  estimate = log_clock_.estimate(log_.last().term, now_);
  estimate.source = std::min(estimate.source, TimeEstimate::Source::dated);
  return estimate;
}

/// Adds the time that has passed since the last entry, as far as the voters can tell.
void Core::start_clock(Leader& leader, Estimates estimates) {
  estimates.add(estimate_for(log_.last()), now_);
  const TimeEstimate estimate = estimates.smallest(now_);
  const LogTime last = log_.last_time();
  if (estimate.source == TimeEstimate::Source::dated) {
    leader.time_at_start = advance_by_dates(last, estimate.time);
    leader.added_by_dates = leader.time_at_start.since_founding - last.since_founding;
  } else {
    leader.time_at_start = std::max(last, estimate.time);
  }
  leader.clock_at_start = now_;
  log_clock_.heard(hard_.term, leader.time_at_start, now_);
}

void Core::set_date(Duration date, Instant now) {
  now_ = std::max(now_, now);
  date_offset_ = date - now.time_since_epoch();
  log_clock_.forget_before(log_.term_at(hard_.commit).value_or(Term{}));
  if (hard_.dated.term == log_.last().term)
    log_clock_.resume(hard_.dated, {now, date, options_.clock_id});
  dirty_ = dirty_ || new_dated_time(date, now);
}

/// The stored time is of the last entry's term, so a new term's time is written in one batch with
/// its first entry. It waits for a committed version, because an earlier release cannot read it.
std::optional<DatedTime> Core::new_dated_time(Duration date, Instant now) const {
  const ClusterVersion version = log_.membership_at(hard_.commit).membership->version;
  if (!has(version, Feature::dates)) return {};
  const std::uint64_t clock_id = has(version, Feature::monotonic_dates) ? options_.clock_id : 0;
  return log_clock_.replacement(hard_.dated, log_.last().term, {now, date, clock_id});
}

void Core::update_dated_time() {
  if (!date_offset_) return;
  const Duration date = *date_offset_ + now_.time_since_epoch();
  hard_.dated = new_dated_time(date, now_).value_or(hard_.dated);
}

}  // namespace raft::core
