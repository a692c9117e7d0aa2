// Faults of links, clocks and releases behave as real ones do, and random faults reach far enough.
#include <catch2/catch.hpp>
#include <sstream>

#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::faults {
namespace {

using Catch::Contains;

raft::Duration time_of_a_write(TestCluster& cluster, NodeId id) {
  const raft::Duration before = cluster.elapsed();
  cluster.node(id).execute("up");
  return cluster.elapsed() - before;
}

void write_under_faults(TestCluster& cluster, int commands, raft::Duration pause) {
  cluster.start_faults();
  for (int count = 0; count < commands; ++count, cluster.run_for(pause)) {
    error_of([&] { cluster.node({cluster.draw(1, 4)}).propose("up", raft::Duration(1s)); });
  }
  cluster.stop_faults();
}

}  // namespace

TEST_CASE("a connection that outlasts a partition loses nothing", "[test-cluster]") {
  raft::Duration longest{0};
  TestCluster cluster(counter(), GENERATE(range(1U, 21U)));
  const NodeId follower = cluster.others(cluster.await_leader())[0];
  cluster.spawn(follower, [&](Task& task) {
    for (int count = 0; count < 20; ++count) {
      longest = std::max(longest, time_of_a_write(cluster, follower));
      task.server().read([] {});
    }
  });
  cluster.run_for(1us * cluster.draw(5000, 15'000));
  cluster.isolate(follower);
  cluster.run_for(100ms);
  cluster.heal();
  cluster.await_tasks(1s);
  CHECK(longest < 250ms);
}

TEST_CASE("peers notice a kill at once, and a power cut only by silence", "[test-cluster]") {
  TestCluster cluster(counter(), GENERATE(range(1U, 6U)));
  const NodeId old = cluster.await_leader();
  const NodeId other = cluster.others(old)[0];
  const raft::Timing timing;
  cluster.run_for(1s);
  SECTION("kill") {
    cluster.kill(old);
    CHECK(time_of_a_write(cluster, other) < timing.election_timeout - timing.heartbeat);
  }
  SECTION("power cut") {
    cluster.cut_power(old);
    CHECK(time_of_a_write(cluster, other) > timing.election_timeout - timing.heartbeat);
  }
  cluster.restart(old);
  CHECK(time_of_a_write(cluster, old) < timing.election_timeout);
}

TEST_CASE("the end of a delay frees the packets under way", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const NodeId leader = cluster.await_leader();
  const NodeId late = cluster.others(leader)[0];
  cluster.delay_link(leader, late, 1h);
  cluster.node(leader).execute("up");
  CHECK_THROWS_WITH(cluster.await_agreement(300ms), Contains("after 3600.000 s"));
  SECTION("of all links") { cluster.heal(); }
  SECTION("of one link") { cluster.heal_link(late, leader); }
  SECTION("by a shorter delay") { cluster.delay_link(leader, late, 1ms); }
  cluster.await_agreement(200ms);
}

TEST_CASE("one link heals while the others stay cut", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  for (const NodeId id : cluster.nodes()) cluster.isolate(id);
  cluster.heal_link({2}, {1});
  CHECK(cluster.node({1}).execute("up") == "1");
  cluster.run_for(3s);
  CHECK(cluster.machine<Counter>({3}).count == 0);
  cluster.cut_link({1}, {2});
  CHECK_THROWS_AS(cluster.await_leader(10s), raft::sim::WaitTimeout);
}

TEST_CASE("a node's sleeps and deadlines follow the rate of its clock", "[test-cluster]") {
  const double rate = GENERATE(0.5, 1.5);
  TestCluster cluster(counter(), 1);
  const auto takes_three_seconds = [&](Task& task, const std::function<void()>& wait) {
    const auto own = task.now();
    const raft::Duration truth = cluster.elapsed();
    error_of(wait);
    CHECK((task.now() - own + 25ms) / 100ms == 30);
    CHECK((cluster.elapsed() - truth + 50ms) / 200ms == (rate < 1 ? 30 : 10));
  };
  cluster.set_clock_rate({1}, rate);
  cluster.isolate({1});
  cluster.spawn({1}, [&](Task& task) {
    takes_three_seconds(task, [&] { task.sleep(3s); });
    takes_three_seconds(task, [&] { task.server().await_applied({1000}, 3s); });
    takes_three_seconds(task, [&] { task.server().propose("up", raft::Duration(3s)); });
  });
  cluster.await_tasks();
  cluster.finish();
}

TEST_CASE("a sleep follows a clock that changes its rate", "[test-cluster]") {
  raft::Duration slept{0};
  TestCluster cluster(counter(), 1);
  cluster.spawn({1}, [&](Task& task) {
    const auto before = task.now();
    task.sleep(2s);
    slept = task.now() - before;
  });
  cluster.run_for(1s);
  cluster.set_clock_rate({1}, GENERATE(0.5, 1.5));
  cluster.await_tasks();
  CHECK(slept / 100ms == 20);
}

TEST_CASE("a new command runs once the last node is upgraded", "[test-cluster]") {
  TestCluster cluster(two_releases(), 1, {.starts_earlier = true});
  for (const NodeId id : cluster.nodes()) {
    CHECK_FALSE(cluster.machine<ResettableCounter>(id).knows_reset);
    cluster.node(id).execute("up");
    CHECK(error_of([&] { cluster.node({1}).execute_at_version(2, "reset"); }) ==
          Errc::version_too_old);
    cluster.upgrade(id);
    CHECK(cluster.machine<ResettableCounter>(id).knows_reset);
  }
  cluster.await([&] { return cluster.node({1}).status().version.machine == 2; });
  CHECK(cluster.node({1}).execute_at_version(2, "reset") == "0");
  CHECK(cluster.machine<ResettableCounter>(cluster.add_node()).knows_reset);
  cluster.finish();
}

TEST_CASE("twenty commands without sleeps meet a random fault in most seeds", "[test-cluster]") {
  int struck = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    std::ostringstream trace;
    TestCluster cluster(counter(), seed, {.trace = &trace});
    write_under_faults(cluster, 20, {});
    struck += trace.str().find("nemesis") == std::string::npos ? 0 : 1;
  }
  CHECK(struck >= 30);
}

TEST_CASE("half of the seeds take random snapshots, or all if no other fault is on",
          "[test-cluster]") {
  const bool has_pauses = GENERATE(true, false);
  int with_snapshots = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    std::ostringstream trace;
    TestCluster cluster(counter(), seed, {.trace = &trace});
    cluster.start_faults(
        {.network = false, .crashes = false, .pauses = has_pauses, .slow_disks = false});
    cluster.run_for(5s);
    with_snapshots += trace.str().find("takes a snapshot") == std::string::npos ? 0 : 1;
  }
  CHECK(with_snapshots >= (has_pauses ? 5 : 20));
  CHECK(with_snapshots <= (has_pauses ? 15 : 20));
}

TEST_CASE("random faults compact logs, and make nodes send and load snapshots", "[test-cluster]") {
  struct Forgetful final : Counter {
    void load(const std::string&) override {}
  };
  int noticed = 0;
  std::uint64_t transfers = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    TestCluster sound(counter(), seed);
    write_under_faults(sound, 50, 200ms);
    sound.await_agreement();
    for (const NodeId id : sound.nodes()) {
      transfers += sound.node(id).status().counters.snapshots_installed;
    }
    try {
      TestCluster broken({.machine = [] { return std::make_unique<Forgetful>(); }}, seed);
      write_under_faults(broken, 50, 200ms);
    } catch (const TestFailure& failure) {
      CHECK_THAT(failure.what(), Contains("load()"));
      ++noticed;
    }
  }
  CHECK(transfers > 0);
  CHECK(noticed >= 5);
}

}  // namespace cluster_test::faults
