// A leader whose state machine begins to hang while no client writes.
#include <catch2/catch.hpp>

#include "tests/libraft/replica/texts.hpp"

namespace raft::test::quiet_group_cases {

using namespace texts;

void hang_in_read(Texts& t, NodeId id) {
  t.group.hold_jobs(id);
  t.group.replica(id).read(
      ReadLevel::stale, replica::never, [](Index) {}, [](const Result<void>&) {});
}

/// Whether a write with a deadline of one second gets `busy`.
bool is_refused(Texts& t, NodeId through) {
  const auto told = HandGroup::nobody();
  t.group.replica(through).propose(
      {{}, 0, "x"}, t.group.node(through).driver.time + 1s,
      [told](const Result<Applied>& result) { *told = result ? Result<void>() : result.error(); });
  const Result<void> result = t.await(told);
  return !result && result.code() == Errc::busy;
}

// Would catch a leader that refuses every command, and so never sees an entry wait for its machine.
TEST_CASE("a leader that hangs in a read hands over once it refuses a write", "[quiet]") {
  Texts t(true, {});
  hang_in_read(t, t.leader);
  t.group.run_for(10s);
  REQUIRE(is_refused(t, GENERATE(false, true) ? t.leader : t.follower));
  t.group.run_for(700ms);
  REQUIRE(t.group.leader() != t.leader);
  CHECK(t.write_through(t.follower, "served"));
}

TEST_CASE("a refused write leaves a capture for a peer its time, and no more", "[quiet]") {
  Texts t(true);
  t.take_down(t.third);
  t.group.run_for(11s);
  t.fill();
  t.group.hold_jobs(t.leader);
  t.group.reconnect();
  t.group.run_for(10s);
  REQUIRE(is_refused(t, t.follower));
  t.group.run_for(100s);
  CHECK(t.group.leader() == t.leader);
  t.group.run_for(20s);
  CHECK(t.group.leader() == t.follower);
}

TEST_CASE("without a write a long read moves no leader, and the group sleeps again", "[quiet]") {
  Texts t(true, {});
  for (const NodeId id : t.group.ids()) t.group.node(id).driver.lets_sleep = true;
  const Status before = t.status(t.leader);
  hang_in_read(t, t.leader);
  t.group.run_for(1min);
  t.group.release_jobs();
  const auto sleeps = [&] { return t.group.replica(t.leader).is_asleep(); };
  REQUIRE(t.group.run_until(sleeps));
  CHECK_FALSE(t.group.run_until([&] { return !sleeps(); }));
  CHECK(t.status(t.leader).term == before.term);
  CHECK(t.status(t.leader).last_index == before.last_index);
}

TEST_CASE("a write that is refused during a read of a few seconds moves no leader", "[quiet]") {
  Texts t(true, {});
  hang_in_read(t, t.leader);
  t.group.run_for(2s);
  REQUIRE(is_refused(t, t.follower));
  t.group.run_for(1500ms);
  t.group.release_jobs();
  t.group.run_for(5s);
  CHECK(t.group.leader() == t.leader);
}

TEST_CASE("if all machines hang, refused writes add one entry and move no leader", "[quiet]") {
  Texts t(true, {});
  const Status before = t.status(t.leader);
  for (const NodeId id : t.group.ids()) hang_in_read(t, id);
  for (int writes = 0; writes < 10; ++writes) {
    t.group.run_for(2s);
    REQUIRE(is_refused(t, t.follower));
  }
  CHECK(t.status(t.leader).term == before.term);
  CHECK(t.status(t.leader).last_index == before.last_index.next());
}

}  // namespace raft::test::quiet_group_cases
