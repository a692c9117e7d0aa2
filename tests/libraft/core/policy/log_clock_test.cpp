#include "core/policy/log_clock.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("a new leader continues from the smallest estimate", "[core][policy][clock]") {
  const Leading group;
  LogClock clock(timeout);
  clock.heard(Term{2}, {100s}, start);
  Estimates votes;
  votes.add({TimeEstimate::Source::monotonic, {103s}}, start + 5s);
  const TermClock term = clock.start_term(Term{3}, votes, group.log, start + 5s);
  CHECK(term.time(start + 6s, {}) == LogTime{104s});
  CHECK(term.time(start + 6s, {200s}) == LogTime{200s});
  CHECK(term.added_by_dates() == 0s);
}

TEST_CASE("a voter that has missed the term calls its estimate dated", "[core][policy][clock]") {
  const Leading group;
  LogClock clock(timeout);
  clock.heard(Term{2}, {100s}, start);
  CHECK(clock.estimate_for({Term{2}, Index{10}}, group.log, start + 1s) ==
        TimeEstimate{TimeEstimate::Source::monotonic, {101s}});
  CHECK(clock.estimate_for({Term{3}, Index{11}}, group.log, start + 1s) ==
        TimeEstimate{TimeEstimate::Source::dated, {101s}});
}

TEST_CASE("a stored date carries the time across a restart", "[core][policy][clock]") {
  const Leading group;
  const Duration today = std::chrono::years(57);
  HardState hard{Term{2}, {}, Index{10}};
  LogClock before(timeout);
  before.heard(Term{2}, {100s}, start);
  before.set_date(today, start, group.log, hard);
  before.update_dated_time(start, group.log, hard);
  CHECK_FALSE(before.new_dated_time(today + 1s, start + 1s, group.log, hard));
  LogClock after(timeout);
  after.set_date(today + 1h, Instant(1s), group.log, hard);
  const TermClock term = after.start_term(Term{3}, {}, group.log, Instant(1s));
  CHECK(term.added_by_dates() == 100s + 1h - date_tolerance);
}

}  // namespace raft::core::policy_test
