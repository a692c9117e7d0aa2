#include "core/policy/health.hpp"

#include <catch2/catch.hpp>

#include "core/apply_queue.hpp"
#include "core/write_queue.hpp"
#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("a node reports a hanging write and a lost machine", "[core][policy][health]") {
  Leading group;
  WriteQueue writes(HardState{Term{2}, {}, {}});
  ApplyQueue applies(Index{9}, 1000);
  Ready ready;
  OwnHealth own;
  CHECK(own.report(writes, applies, false, start, timeout) ==
        Health{Health::State::serving, Index{9}});
  writes.stage(writes.written(), group.log, start, ready);
  applies.lose_machine(ready);
  own.decline(true);
  CHECK(own.report(writes, applies, true, start + 3s, timeout) ==
        Health{Health::State::healing, Index{9}, 3s, 0s, true, true});
}

TEST_CASE("a disk is full since the first such input", "[core][policy][health]") {
  OwnHealth own;
  own.disk_is_full(true, start);
  own.disk_is_full(true, start + 1s);
  CHECK(own.full_since() == start);
  own.disk_is_full(false, start + 2s);
  CHECK_FALSE(own.is_full());
}

TEST_CASE("a restart does not take back a decline", "[core][policy][health]") {
  PeerReport report;
  const auto tell = [&](Index applied, bool declines) {
    report.update({{}, {}, applied, false, {Health::State::serving, applied, {}, {}, declines}});
  };
  tell(Index{5}, true);
  tell(Index{}, false);
  CHECK(report.has_declined);
  CHECK(report.commit == Index{5});
  tell(Index{5}, false);
  CHECK_FALSE(report.has_declined);
}

}  // namespace raft::core::policy_test
