#include "core/policy/pace.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("an unfinished operation counts with its age", "[core][policy][pace]") {
  const Pace pace;
  CHECK(pace.at(start, std::nullopt, timeout) == 0s);
  CHECK(pace.at(start + 3s, start, timeout) == 3s);
}

TEST_CASE("one stall fades, and lasting slowness stays", "[core][policy][pace]") {
  const bool lasts = GENERATE(false, true);
  const Duration usual = lasts ? 200ms : 1ms;
  Pace pace;
  Instant now = start;
  for (const Duration took : {usual, usual, Duration(2s)}) {
    pace.ended(now, now + took, timeout);
    now += took;
  }
  CHECK(pace.at(now, std::nullopt, timeout) > timeout);
  CHECK(pace.at(now + 10 * timeout, std::nullopt, timeout) == usual);
  CHECK(pace.at(now + Pace::median_counts_for * timeout, std::nullopt, timeout) == 0s);
}

}  // namespace raft::core::policy_test
