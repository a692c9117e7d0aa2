// Carries the log's clock across elections. Raft's safety does not depend on it, but what expires
// by the log's time does. See
// docs/internals/decisions/0044-the-logs-clock-runs-through-outages.md.
#pragma once

#include <chrono>
#include <map>
#include <optional>

#include <libraft/types.hpp>
#include "core/log.hpp"
#include "protocol/durable.hpp"
#include "protocol/message.hpp"

namespace raft::core {

/// The most that dates add to the log's time at once.
inline constexpr Duration dated_gap_max = std::chrono::days(365);
/// A node stores its date again when the stored one is off by more than this.
inline constexpr Duration date_tolerance = std::chrono::milliseconds(100);

/// Whether a date, counted from 1970, can be right. A computer that has lost its date starts in
/// 1970, in 2000, or when its system was built.
bool is_date_set(Duration date);

/// The time that follows `last` if dates say that it is `estimate` now.
LogTime advance_by_dates(LogTime last, LogTime estimate);

/// What the clocks of a node show at one moment.
struct NodeTime {
  Instant now;
  Duration date{0};
  std::uint64_t clock_id = 0;  ///< See Options::clock_id.
};

/// The estimates of the voters that elect a candidate.
class Estimates {
 public:
  void add(TimeEstimate estimate, Instant now);
  /// The smallest monotonic estimate. Without one, the smallest dated estimate, if each voter gave
  /// one. So one right clock restrains all wrong ones.
  TimeEstimate smallest(Instant now) const;

 private:
  std::optional<Duration> monotonic_;  ///< Offsets, as in LogClock.
  std::optional<Duration> dated_;
  bool lacks_one_ = false;
};

/// Gives the entries of one leader their times.
class TermClock {
 public:
  TermClock() = default;
  /// Continues from `last`, the time of the last entry, and adds the time that has passed since, as
  /// far as the voters can tell.
  TermClock(LogTime last, TimeEstimate estimate, Instant now);

  /// The time that a new entry would get, after one with the time `last`.
  LogTime time(Instant now, LogTime last) const;
  LogTime time_at_start() const { return time_at_start_; }
  Instant started() const { return started_; }
  /// What dates have added to the last entry's time, to give time_at_start().
  Duration added_by_dates() const { return added_by_dates_; }

 private:
  LogTime time_at_start_;
  Instant started_{};
  Duration added_by_dates_{0};
};

/// What one node knows of the log's present time, by term. Each leader's clock is apart from those
/// of earlier terms, because an election can lose time.
class LogClock {
 public:
  /// A delayed message counts once messages have agreed with it for `patience`. See
  /// Options::clock_id.
  explicit LogClock(Duration patience, std::uint64_t clock_id = 0)
      : patience_(patience), clock_id_(clock_id) {}

  /// Starts the clock of this node as the leader of `term`, from the `estimates` of its other
  /// voters.
  TermClock start_term(Term term, Estimates estimates, const Log& log, Instant now);
  /// The estimate that this node sends with its vote.
  TimeEstimate estimate_for(EntryId candidate_last, const Log& log, Instant now) const;
  /// See the methods of Core with these two names.
  void set_date(Duration date, Instant now, const Log& log, const HardState& hard);
  std::optional<DatedTime> new_dated_time(Duration date, Instant now, const Log& log,
                                          const HardState& hard) const;
  /// Renews `hard.dated` by the last date that was set, if it is out of date.
  void update_dated_time(Instant now, const Log& log, HardState& hard) const;

  /// The leader of `term`, which may be this node, has said that it is `time`.
  void heard(Term term, LogTime time, Instant now);
  /// The newest leader that was heard has an entry of the earlier `term`. So its clock continues
  /// that term's, and stands in for it if this node has missed that term.
  void continues(Term term);
  /// The monotonic clock says how long ago `stored` was written, if it has run since. Otherwise the
  /// first usable date after a start does, and later steps of the date have no effect.
  void resume(const DatedTime& stored, const NodeTime& at);
  void forget_before(Term term) { readings_.erase(readings_.begin(), readings_.lower_bound(term)); }

  /// The present time by the clock of that term's leader. It errs on the side of too little.
  TimeEstimate estimate(Term term, Instant now) const;
  /// What must replace `stored`, so that the next start can estimate the time of `term`. Absent:
  /// `stored` will do, or this node knows nothing better.
  std::optional<DatedTime> replacement(const DatedTime& stored, Term term,
                                       const NodeTime& at) const;

 private:
  /// An offset is the log's time minus the monotonic clock. Delay only lowers it, so the highest
  /// recent offset is the best. Old ones are dropped, since clocks drift.
  struct Reading {
    TimeEstimate::Source source = TimeEstimate::Source::none;
    bool is_stored = false;   ///< From the disk, so it may be ahead by `date_tolerance`.
    Duration offset{0};       ///< The highest of this period and the one before.
    Duration next_offset{0};  ///< The highest of this period.
    Duration period{0};       ///< How long this period has lasted.
    LogTime last_time{};      ///< Of the newest message, and when it came.
    Instant last_at{};
  };

  Duration patience_;
  std::uint64_t clock_id_;
  std::optional<Duration> date_offset_;  ///< The date minus the monotonic clock, as last told.
  std::map<Term, Reading> readings_;
};

}  // namespace raft::core
