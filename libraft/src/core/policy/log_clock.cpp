#include "core/policy/log_clock.hpp"

#include <algorithm>

#include "protocol/encoding.hpp"
#include "protocol/features.hpp"

namespace raft::core {
namespace {

using Source = TimeEstimate::Source;

constexpr Duration first_set_date =
    std::chrono::sys_days(std::chrono::year(2025) / 1 / 1).time_since_epoch();

/// Leaves a leader room to count on without reaching what cannot be encoded.
constexpr Duration estimate_max(term_limit / 2);

Duration offset_of(LogTime time, Instant now) {
  return time.since_founding - now.time_since_epoch();
}

LogTime time_by(Duration offset, Instant now) {
  return {std::clamp(offset + now.time_since_epoch(), Duration{0}, estimate_max)};
}

}  // namespace

bool is_date_set(Duration date) { return date >= first_set_date && date < Duration(term_limit); }

LogTime advance_by_dates(LogTime last, LogTime estimate) {
  return std::clamp(estimate, last, LogTime{last.since_founding + dated_gap_max});
}

TermClock::TermClock(LogTime last, TimeEstimate estimate, Instant now) : started_(now) {
  if (estimate.source == Source::dated) {
    time_at_start_ = advance_by_dates(last, estimate.time);
    added_by_dates_ = time_at_start_.since_founding - last.since_founding;
  } else {
    time_at_start_ = std::max(last, estimate.time);
  }
}

LogTime TermClock::time(Instant now, LogTime last) const {
  const Duration passed = std::max(now - started_, Duration{0});
  return std::max(last, LogTime{time_at_start_.since_founding + passed});
}

TermClock LogClock::start_term(Term term, Estimates estimates, const Log& log, Instant now) {
  estimates.add(estimate_for(log.last(), log, now), now);
  const TermClock clock(log.last_time(), estimates.smallest(now), now);
  heard(term, clock.time_at_start(), now);
  return clock;
}

/// The clock of the term of the candidate's last entry counts. An earlier term's clock may be
/// ahead, by time that an election has lost since. To make up for that time now would end the locks
/// that were taken after the loss too early. So a voter that has missed the term calls its estimate
/// dated, which can only lower the candidate's own.
TimeEstimate LogClock::estimate_for(EntryId candidate_last, const Log& log, Instant now) const {
  TimeEstimate own = estimate(candidate_last.term, now);
  if (own.source != Source::none) return own;
  own = estimate(log.last().term, now);
  own.source = std::min(own.source, Source::dated);
  return own;
}

void LogClock::set_date(Duration date, Instant now, const Log& log, const HardState& hard) {
  date_offset_ = date - now.time_since_epoch();
  forget_before(log.term_at(hard.commit).value_or(Term{}));
  if (hard.dated.term == log.last().term) resume(hard.dated, {now, date, clock_id_});
}

/// The stored time is of the last entry's term, so a new term's time is written in one batch with
/// its first entry. It waits for a committed version, because an earlier release cannot read it.
std::optional<DatedTime> LogClock::new_dated_time(Duration date, Instant now, const Log& log,
                                                  const HardState& hard) const {
  const ClusterVersion version = log.membership_at(hard.commit).membership->version;
  if (!has(version, Feature::dates)) return {};
  const std::uint64_t clock_id = has(version, Feature::monotonic_dates) ? clock_id_ : 0;
  return replacement(hard.dated, log.last().term, {now, date, clock_id});
}

void LogClock::update_dated_time(Instant now, const Log& log, HardState& hard) const {
  if (!date_offset_) return;
  const Duration date = *date_offset_ + now.time_since_epoch();
  if (const auto renewed = new_dated_time(date, now, log, hard)) hard.dated = *renewed;
}

void LogClock::heard(Term term, LogTime time, Instant now) {
  const Duration offset = offset_of(time, now);
  Reading& reading = readings_[term];
  if (reading.source == Source::none || reading.is_stored) {
    reading = {Source::monotonic, false, offset, offset, {}, time, now};
    return;
  }
  if (time < reading.last_time) return;
  // Only time that passes on both clocks counts. After a pause or a partition, the messages that
  // were held up arrive at once, and must not push the earlier offset out.
  reading.period +=
      std::min(now - reading.last_at, time.since_founding - reading.last_time.since_founding);
  reading.last_time = time;
  reading.last_at = now;
  reading.offset = std::max(reading.offset, offset);
  reading.next_offset = std::max(reading.next_offset, offset);
  if (reading.period < patience_) return;
  reading.offset = reading.next_offset;
  reading.next_offset = offset;
  reading.period = {};
}

void LogClock::continues(Term term) {
  if (readings_.empty() || readings_.rbegin()->first <= term) return;
  readings_.try_emplace(term, readings_.rbegin()->second);
}

void LogClock::resume(const DatedTime& stored, const NodeTime& at) {
  if (!stored) return;
  const Instant stored_at(stored.uptime);
  if (at.clock_id != 0 && at.clock_id == stored.clock_id && at.now >= stored_at) {
    const Duration offset = offset_of(stored.time, stored_at);
    readings_.try_emplace(stored.term, Reading{Source::monotonic, true, offset});
  } else if (is_date_set(at.date) && at.date >= stored.date) {
    const Duration offset = offset_of(stored.time, at.now) + (at.date - stored.date);
    readings_.try_emplace(stored.term, Reading{Source::dated, true, offset});
  }
}

TimeEstimate LogClock::estimate(Term term, Instant now) const {
  const auto found = readings_.find(term);
  if (found == readings_.end()) return {};
  const Reading& reading = found->second;
  const Duration doubt = reading.is_stored ? date_tolerance : Duration{0};
  return {reading.source, time_by(reading.offset - doubt, now)};
}

std::optional<DatedTime> LogClock::replacement(const DatedTime& stored, Term term,
                                               const NodeTime& at) const {
  const auto found = readings_.find(term);
  if (found == readings_.end() || !is_date_set(at.date)) return std::nullopt;
  const Reading& reading = found->second;
  DatedTime present{term, time_by(reading.offset, at.now), at.date};
  const auto is_small = [](Duration error) { return std::chrono::abs(error) <= date_tolerance; };
  bool is_current =
      stored.term == term && is_small(present.founding_date() - stored.founding_date());
  // A time that dates have measured must not pass for a monotonic one after the next start.
  if (at.clock_id != 0 && reading.source == Source::monotonic) {
    present.clock_id = at.clock_id;
    present.uptime = at.now.time_since_epoch();
    is_current = is_current && stored.clock_id == at.clock_id &&
                 is_small(reading.offset - offset_of(stored.time, Instant(stored.uptime)));
  }
  return is_current ? std::nullopt : std::optional(present);
}

void Estimates::add(TimeEstimate estimate, Instant now) {
  if (estimate.source == Source::none) {
    lacks_one_ = true;
    return;
  }
  std::optional<Duration>& least = estimate.source == Source::monotonic ? monotonic_ : dated_;
  const Duration offset = offset_of(estimate.time, now);
  least = std::min(least.value_or(offset), offset);
}

TimeEstimate Estimates::smallest(Instant now) const {
  if (monotonic_) return {Source::monotonic, time_by(*monotonic_, now)};
  if (dated_ && !lacks_one_) return {Source::dated, time_by(*dated_, now)};
  return {};
}

}  // namespace raft::core
