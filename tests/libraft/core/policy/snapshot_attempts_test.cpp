#include "core/policy/snapshot_attempts.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("the pause after a failed snapshot doubles up to a limit", "[core][policy][snapshot]") {
  SnapshotAttempts attempts;
  for (const Duration pause : {1s, 2s, 4s, 8s, 16s, 16s}) {
    attempts.failed(start, 1s);
    CHECK_FALSE(attempts.may_begin(false, start + pause - 1ms));
    CHECK(attempts.may_begin(false, start + pause));
  }
  attempts.forget_failures();
  CHECK(attempts.may_begin(false, start));
}

TEST_CASE("a peer that becomes needed skips one pause", "[core][policy][snapshot]") {
  SnapshotAttempts attempts;
  attempts.failed(start, timeout);
  CHECK(attempts.may_begin(true, start));
  attempts.begin(true, Index{9});
  attempts.failed(start, timeout);
  CHECK_FALSE(attempts.may_begin(true, start));
}

TEST_CASE("entries after a snapshot are kept while its peer answers", "[core][policy][snapshot]") {
  SnapshotAttempts attempts;
  attempts.release_entries(Index{5});
  CHECK_FALSE(attempts.holds_entries(0s, timeout));
  attempts.begin(false, Index{9});
  attempts.offered(Index{20});
  attempts.release_entries(Index{5});
  CHECK(attempts.kept_behind() == Index{20});
  attempts.release_entries(Index{25});
  CHECK(attempts.kept_behind() == Index{25});
  CHECK(attempts.holds_entries(20 * timeout, timeout));
  CHECK_FALSE(attempts.holds_entries(20 * timeout + 1ms, timeout));
}

}  // namespace raft::core::policy_test
