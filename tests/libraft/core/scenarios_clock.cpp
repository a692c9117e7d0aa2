// The log's clock across elections and outages.
#include <catch2/catch.hpp>

#include "tests/libraft/core/cluster.hpp"

namespace raft::test::clock_cases {
namespace {

using namespace std::chrono_literals;

constexpr Duration year = std::chrono::days(365);
constexpr Duration today = 70 * year;

Setup with_version(std::uint32_t library, std::vector<NodeId> voters = {n1, n2, n3}) {
  Setup setup;
  setup.voters = std::move(voters);
  setup.version = {library, 1};
  return setup;
}

/// Node 1 leads. All dates are right, unless a test changes them.
struct Dated : Cluster {
  explicit Dated(Setup setup = with_version(4)) : Cluster(std::move(setup)) {
    set_dates(today);
    elect(n1);
    begun = now();
    run_for(1s);
  }

  void set_dates(Duration offset) {
    for (const NodeId id : ids()) set_date_offset(id, offset);
  }
  void stop_all_for(Duration outage) {
    for (const NodeId id : ids()) crash(id);
    pass(outage);
  }
  /// Starts these nodes, and lets the first one lead.
  void resume(const std::vector<NodeId>& nodes) {
    for (const NodeId id : nodes) restart(id);
    elect(nodes.front());
  }
  /// How far the leader's clock is ahead of true time.
  Duration ahead() const { return core(leader()).log_time(now()).since_founding - (now() - begun); }
  bool is_on_time() const { return ahead() <= 0s && ahead() >= -core::date_tolerance; }

  Instant begun;
};

}  // namespace

// Catches a leader that continues from the last entry, however long ago that was.
TEST_CASE("a failover loses no time, with or without dates", "[core][clock]") {
  Dated cluster(with_version(GENERATE(3U, 4U)));
  cluster.run_for(50s);
  cluster.crash(n1);
  cluster.elect(n2);
  CHECK(cluster.ahead() == 0s);
}

TEST_CASE("one voter that has run through an outage overrides all dates", "[core][clock]") {
  Dated cluster;
  cluster.crash(n1);
  cluster.crash(n2);
  cluster.pass(1h);
  cluster.set_dates(today + GENERATE(-year, year));
  cluster.restart(n2);
  cluster.elect(GENERATE(n2, n3));
  CHECK(cluster.ahead() == 0s);
}

// Catches an estimate from the newest message, which may have waited in a socket for long.
TEST_CASE("messages that were held up lose no time", "[core][clock]") {
  Dated cluster;
  cluster.hold(n1, n2);
  cluster.run_for(5s);
  cluster.crash(n1);
  const std::vector<Message> held = cluster.take(n1, n2);
  cluster.pass(1min);
  for (const Message& message : held) cluster.inject(message);
  cluster.pass(1s);
  cluster.elect(n3);
  CHECK(cluster.ahead() == 0s);
}

TEST_CASE("a reading that is ahead is forgotten while the leader is heard", "[core][clock]") {
  core::LogClock clock(500ms);
  const Term term{2};
  clock.heard(term, {10s}, Instant(100s));
  Instant now(100s + 1h);  // This clock has jumped.
  LogTime time{10s};
  for (; time.since_founding < 12s; time.since_founding += 50ms, now += 50ms) {
    clock.heard(term, time, now);
  }
  CHECK(clock.estimate(term, now).time == time);
}

TEST_CASE("after a stop of all nodes, dates add the outage", "[core][clock]") {
  Dated cluster;
  SECTION("if they are right") {}
  SECTION("if they have stepped while the nodes ran") {
    cluster.set_date_offset(n2, today + 10 * year);
    cluster.set_date_offset(n3, today - 5 * year);
    cluster.run_for(20ms);
  }
  cluster.stop_all_for(1h);
  cluster.resume({n2, n3});
  CHECK(cluster.is_on_time());
}

// Catches a handover to the last node, in a term that the first one to stop knows nothing of.
TEST_CASE("dates add the outage after the nodes have stopped one by one", "[core][clock]") {
  Dated cluster;
  cluster.crash(n3);
  cluster.lose_peer(n1, n3);
  cluster.decline(n1, true);
  cluster.run_for(100ms);
  cluster.crash(n1);
  cluster.crash(n2);
  cluster.pass(1h);
  cluster.resume({n2, n3});
  CHECK(cluster.is_on_time());
}

TEST_CASE("a step after the start does not count as part of the outage", "[core][clock]") {
  Dated cluster;
  cluster.stop_all_for(1h);
  cluster.restart(n2);
  cluster.restart(n3);
  cluster.set_dates(today + year);
  cluster.elect(n2);
  CHECK(cluster.is_on_time());
}

// Catches trust in the date of the leader alone, or of its voter alone.
TEST_CASE("one right date restrains one that has jumped ahead", "[core][clock]") {
  Dated cluster;
  cluster.stop_all_for(1h);
  cluster.set_date_offset(GENERATE(n2, n3), today + 10 * year);
  cluster.resume({n2, n3});
  CHECK(cluster.is_on_time());
}

TEST_CASE("a date that is unset or went back adds nothing", "[core][clock]") {
  Dated cluster;
  const LogTime last = cluster.core(n1).log().last_time();
  cluster.stop_all_for(1h);
  cluster.set_date_offset(GENERATE(n2, n3), GENERATE(Duration{0}, today - year));
  cluster.resume({n2, n3});
  CHECK(cluster.core(n2).log().last_time() == last);
}

// Catches a date of 1970 on the disk, from which a date that is set later is decades away.
TEST_CASE("an unset date is not stored", "[core][clock]") {
  Dated cluster(with_version(4, {n1}));
  cluster.set_dates(0s);
  cluster.run_for(1s);
  cluster.stop_all_for(1h);
  cluster.set_dates(today);
  cluster.resume({n1});
  CHECK(cluster.is_on_time());
}

TEST_CASE("dates add at most a year", "[core][clock]") {
  Dated cluster(with_version(4, {n1}));
  const LogTime last = cluster.core(n1).log().last_time();
  cluster.stop_all_for(1h);
  cluster.set_dates(today + 10 * year);
  cluster.resume({n1});
  CHECK(cluster.core(n1).log().last_time().since_founding == last.since_founding + year);
  CHECK(cluster.core(n1).leader_state()->added_by_dates == year);
}

// Catches an estimate of an earlier term. It would make up for an hour that was lost before a lock
// was taken, and so end the lock an hour early.
TEST_CASE("a voter knows nothing of a term that it has not heard", "[core][clock]") {
  Dated cluster;
  cluster.isolate(n3);
  cluster.crash(n1);
  cluster.crash(n2);
  cluster.pass(1h);
  cluster.set_date_offset(n2, 0s);
  cluster.resume({n1, n2});
  const LogTime locked = cluster.core(n1).log().last_time();
  cluster.crash(n1);
  cluster.crash(n2);
  cluster.heal();
  cluster.resume({n1});
  CHECK(cluster.core(n1).log().last_time() == locked);
}

TEST_CASE("the date is stored with a term's first entry, and then left alone", "[core][clock]") {
  Dated cluster;
  cluster.crash(n1);
  cluster.elect(n2);
  for (const NodeId id : {n2, n3}) {
    CHECK(cluster.disk(id).hard_state().dated.term == cluster.core(n2).term());
    cluster.hold_disk(id);
  }
  cluster.run_for(1min);
  CHECK(cluster.waiting_batches(n2) + cluster.waiting_batches(n3) == 0);
}

// Catches a hard state that the release before cannot read while the version is held.
TEST_CASE("no date is stored below version 4", "[core][clock]") {
  const Dated cluster(with_version(3));
  for (const NodeId id : cluster.ids()) CHECK_FALSE(cluster.disk(id).hard_state().dated);
}

}  // namespace raft::test::clock_cases
