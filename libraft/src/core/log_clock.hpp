// Carries the log's clock across elections. See
// docs/internals/decisions/0044-the-logs-clock-runs-through-outages.md.
#pragma once

#include <chrono>
#include <map>
#include <optional>

#include <libraft/types.hpp>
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

/// What one node knows of the log's present time, by term. Each leader's clock is apart from those
/// of earlier terms, because an election can lose time.
class LogClock {
 public:
  /// A delayed message counts once messages have agreed with it for `patience`.
  explicit LogClock(Duration patience) : patience_(patience) {}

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
  std::map<Term, Reading> readings_;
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

}  // namespace raft::core
