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
    for (const NodeId id : ids()) {
      if (is_up(id)) crash(id);
    }
    pass(outage);
  }
  /// Starts these nodes, and lets the first one lead.
  void resume(const std::vector<NodeId>& nodes) {
    for (const NodeId id : nodes) restart(id);
    elect(nodes.front());
  }
  /// How far the leader's clock is ahead of true time.
  Duration ahead() const {
    return core::log_time(core(leader()), now()).since_founding - (now() - begun);
  }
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

// Catches a voter that cancels the outage, because it was down when the last term began.
TEST_CASE("dates add the outage although a voter has missed the last term", "[core][clock]") {
  Dated cluster;
  cluster.crash(n1);
  cluster.elect(n2);
  cluster.stop_all_for(1h);
  SECTION("if they are right") {}
  SECTION("if that voter's date restrains the candidate's") {
    cluster.set_date_offset(n2, today + year);
  }
  cluster.resume({n2, n1});
  CHECK(cluster.is_on_time());
}

// Catches a voter without a date for its last entry, which it got from a later leader.
TEST_CASE("dates add the outage although a voter was catching up", "[core][clock]") {
  Setup setup = with_version(4);
  setup.tuning.append_bytes_max = 1;
  Dated cluster(setup);
  cluster.crash(n3);
  for (const NodeId leader : {n2, n1}) {
    REQUIRE(cluster.transfer(cluster.leader(), leader));
    REQUIRE(
        cluster.run_until([&] { return cluster.leader() == leader && cluster.is_converged(); }));
  }
  cluster.restart(n3);
  while (cluster.core(n3).log().last().term.next() != cluster.core(n1).term()) {
    if (!cluster.deliver_one()) cluster.tick(n1, 10ms);
  }
  cluster.stop_all_for(1h);
  cluster.drop_all();
  cluster.resume({n2, n3});
  CHECK(cluster.is_on_time());
}

TEST_CASE("a restart without a reboot goes by the monotonic clock", "[core][clock]") {
  Dated cluster(with_version(5, {n1}));
  cluster.set_clock_id(n1, 7);
  cluster.stop_all_for(1s);
  cluster.resume({n1});
  const Duration lost = cluster.ahead();
  cluster.stop_all_for(1h);
  SECTION("whatever the date is") { cluster.set_dates(GENERATE(today + year, today - year, 0s)); }
  SECTION("and a reboot by the date") { cluster.set_clock_id(n1, 8); }
  cluster.resume({n1});
  CHECK((cluster.ahead() <= lost && cluster.ahead() >= lost - core::date_tolerance));
}

// Catches a wrong date that overrides a right one, because the process has restarted once more.
TEST_CASE("what a date has measured never counts as monotonic", "[core][clock]") {
  Dated cluster(with_version(5));
  cluster.stop_all_for(1h);
  cluster.set_clock_id(n2, 7);
  cluster.set_date_offset(n2, today + year);
  cluster.restart(n2);
  cluster.set_date_offset(n2, today + 2 * year);
  cluster.run_for(20ms);
  cluster.crash(n2);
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
  CHECK(cluster.core(n1).leader_state()->clock.added_by_dates() == year);
}

// Catches an estimate of an earlier term. It would make up for an hour that was lost before a lock
// was taken, and so end the lock an hour early.
TEST_CASE("a voter that has missed a term does not make up for what that term has lost",
          "[core][clock]") {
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
  CHECK(cluster.core(n1).log().last_time().since_founding < locked.since_founding + 1min);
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

TEST_CASE("no monotonic clock is stored below version 5", "[core][clock]") {
  const std::uint32_t version = GENERATE(4U, 5U);
  Dated cluster(with_version(version, {n1}));
  cluster.set_clock_id(n1, 7);
  cluster.stop_all_for(1s);
  cluster.resume({n1});
  CHECK(cluster.disk(n1).hard_state().dated.clock_id == (version == 5 ? 7 : 0));
}

}  // namespace raft::test::clock_cases
