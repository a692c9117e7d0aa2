// How a test fails: by a violation, a wait that does not end, or a call that cannot have its
// effect.
#include <catch2/catch.hpp>
#include <cmath>
#include <sstream>

#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::failures {

using Catch::Contains;

TEST_CASE("a wait without a majority names the seed, its goal and each node", "[test-cluster]") {
  TestCluster cluster(counter(), 42);
  cluster.kill({1});
  cluster.pause({2});
  cluster.isolate({3});
  const raft::Duration before = cluster.elapsed();
  CHECK_THROWS_WITH(cluster.await_leader(10s),
                    Contains("seed 42") && Contains("10.000 s in vain for a leader") &&
                        Contains("node 1: down") && Contains("node 2: paused") &&
                        Contains("knows no leader") && Contains("is cut off from 1 2"));
  CHECK(cluster.elapsed() - before == 10s);
  cluster.resume({2});
  cluster.heal();
  CHECK(cluster.node(cluster.await_leader()).execute("up") == "1");
}

TEST_CASE("a test may leave all nodes down", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  cluster.cut_power();
  CHECK_NOTHROW(cluster.finish());
}

TEST_CASE("waits end although all nodes are down", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  cluster.spawn([](Task& task) { task.sleep(raft::Duration::max()); });
  cluster.cut_power();
  cluster.run_for(24h);
  CHECK_THROWS_AS(cluster.await_agreement(), raft::sim::WaitTimeout);
  CHECK_THROWS_WITH(cluster.await([] { return false; }), Contains("the test's condition"));
  CHECK_THROWS_WITH(cluster.await_tasks(), Contains("the end of task 1 (a client)"));
  CHECK_THROWS_WITH(cluster.finish(), Contains("has ended before task 1 (a client)"));
}

TEST_CASE("a call that cannot have its effect throws", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const NodeId unknown{9};
  const std::vector<std::function<void()>> on_unknown = {
      [&] { cluster.node(unknown); },           [&] { cluster.machine<Counter>(unknown); },
      [&] { cluster.is_up(unknown); },          [&] { cluster.others(unknown); },
      [&] { cluster.isolate(unknown); },        [&] { cluster.partition({NodeId{1}}, {unknown}); },
      [&] { cluster.cut_link({1}, unknown); },  [&] { cluster.delay_link(unknown, {1}, 1s); },
      [&] { cluster.kill(unknown); },           [&] { cluster.cut_power(unknown); },
      [&] { cluster.pause(unknown); },          [&] { cluster.resume(unknown); },
      [&] { cluster.heal_link({1}, unknown); }, [&] { cluster.upgrade(unknown); },
      [&] { cluster.take_snapshot(unknown); },  [&] { cluster.set_clock_rate(unknown, 1); },
      [&] { cluster.restart(unknown); },        [&] { cluster.spawn(unknown, [](Task&) {}); }};
  for (const auto& call : on_unknown) CHECK_THROWS_WITH(call(), Contains("has no node 9"));
  cluster.kill({1});
  cluster.pause({2});
  const std::vector<std::function<void()>> without_effect = {
      [&] { cluster.kill({1}); },
      [&] { cluster.pause({1}); },
      [&] { cluster.machine<Counter>({1}); },
      [&] { cluster.spawn({1}, [](Task&) {}); },
      [&] { cluster.machine<raft::DurableStateMachine>({3}); },
      [&] { cluster.pause({2}); },
      [&] { cluster.restart({2}); },
      [&] { cluster.resume({3}); },
      [&] { cluster.partition({}); },
      [&] { cluster.partition(cluster.nodes()); },
      [&] { cluster.partition({NodeId{1}}, {NodeId{1}}); },
      [&] { cluster.cut_link({1}, {1}); },
      [&] { cluster.delay_link({1}, {2}, -1s); },
      [&] { cluster.run_for(-1s); },
      [&] { cluster.heal_link({1}, {1}); },
      [&] { cluster.upgrade({3}); },
      [&] { cluster.take_snapshot({1}); },
      [&] { cluster.take_snapshot({2}); },
      [&] { cluster.set_clock_rate({3}, 0); },
      [&] { cluster.set_clock_rate({3}, NAN); },
      [&] { cluster.take_snapshot(cluster.add_node(raft::wait_to_be_added())); },
      [&] { cluster.spawn({}); },
      [&] { cluster.add_node(raft::bootstrap_alone()); },
      [&] { cluster.draw(1, 1); }};
  for (const auto& call : without_effect) CHECK_THROWS_AS(call(), TestFailure);
}

TEST_CASE("a cluster needs a machine, a node and valid options", "[test-cluster]") {
  CHECK_THROWS_WITH(TestCluster({}, 1), Contains("Subject::machine"));
  CHECK_THROWS_WITH(TestCluster(counter(), 1, {.nodes = 0}), Contains("nodes"));
  CHECK_THROWS_WITH(TestCluster(counter(), 1, {.patience = 1h}), Contains("patience"));
  CHECK_THROWS_WITH(TestCluster(counter(), 1, {.starts_earlier = true}),
                    Contains("machine_version"));
  raft::sim::TestOptions options;
  options.group.lease_reads = true;
  CHECK_THROWS_WITH(TestCluster(counter(), 1, options).set_clock_rate({1}, 0.9),
                    Contains("lease_reads"));
  options.group.timing.heartbeat = 1min;
  CHECK_THROWS_WITH(TestCluster(counter(), 1, options), Contains("heartbeat"));
}

TEST_CASE("a simulated server has no group, node or backup", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  raft::Server& server = cluster.node({1});
  CHECK(error_of([&] { server.group(); }) == Errc::invalid_argument);
  CHECK(error_of([&] { server.node(); }) == Errc::invalid_argument);
  CHECK(error_of([&] { server.backup("backup"); }) == Errc::invalid_argument);
}

TEST_CASE("a read's function and a condition cannot act or wait", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  raft::Server& server = cluster.node({1});
  CHECK(error_of([&] { server.read([&] { server.execute("up"); }); }) == Errc::invalid_argument);
  CHECK_THROWS_WITH(server.read([&] { cluster.kill({1}); }), Contains("must not act"));
  CHECK_THROWS_WITH(cluster.await([&] { return bool{cluster.await_leader()}; }),
                    Contains("must not act"));
  CHECK(server.execute("up") == "1");
}

TEST_CASE("a violation is reported with its seed by every later call", "[test-cluster]") {
  std::ostringstream timeline;
  {
    TestCluster cluster(counter(), 7, {.timeline = &timeline});
    cluster.isolate({3});
    CHECK_THROWS_WITH(cluster.node({1}).execute("down"),
                      Contains("seed 7 violates check") && Contains("the count is negative") &&
                          Contains("down -> -1") && !Contains("cause"));
    CHECK_THROWS_WITH(cluster.node({2}).execute("up"), Contains("seed 7 violates check"));
    CHECK_THROWS_WITH(cluster.heal(), Contains("seed 7 violates check"));
  }
  CHECK_THAT(timeline.str(), Contains("<svg") && Contains("the count is negative"));
}

// CHECK_THROWS would else hide it.
TEST_CASE("a violation that only a server has thrown fails the test at its end", "[test-cluster]") {
  const auto test = [] {
    TestCluster cluster(counter(), 1);
    CHECK_THROWS(cluster.node({1}).execute("throw"));
  };
  CHECK_THROWS_WITH(test(), Contains("no such command"));
}

TEST_CASE("a task that the test never lets run fails the test", "[test-cluster]") {
  const auto test = [] { TestCluster(counter(), 1).spawn([](Task&) {}); };
  CHECK_THROWS_WITH(test(), Contains("the test has ended before task 1 (a client)"));
}

// The task's assertions would else be skipped, and the test would pass.
TEST_CASE("a task that has begun and not ended fails the test", "[test-cluster]") {
  const auto test = [](bool finishes) {
    TestCluster cluster(counter(), 1);
    cluster.spawn([](Task& task) { task.sleep(1h); });
    cluster.spawn([](Task& task) { task.sleep(1ms); });
    cluster.spawn({2}, [](Task& task) { task.sleep(1h); });
    cluster.spawn_at_each_start([](Task& task) { task.sleep(1h); });
    cluster.run_for(1s);
    if (finishes) cluster.finish();
  };
  CHECK_THROWS_WITH(test(GENERATE(true, false)),
                    Contains("before task 1 (a client), task 3 on node 2: call await_tasks()"));
}

TEST_CASE("a broken load fails a test that does not call finish()", "[test-cluster]") {
  struct Forgetful final : Counter {
    void load(const std::string&) override {}
  };
  const auto test = [] {
    TestCluster cluster({.machine = [] { return std::make_unique<Forgetful>(); }}, 1);
    cluster.node({1}).execute("up");
  };
  CHECK_THROWS_WITH(test(), Contains("a fresh machine that loads"));
}

TEST_CASE("machines that differ after the last command fail the test", "[test-cluster]") {
  struct Salted final : Counter {
    explicit Salted(long own) : salt(own) {}
    std::string save() const override { return std::to_string(count * salt); }
    long salt;
  };
  const auto test = [](bool awaits) {
    long made = 0;
    TestCluster cluster({.machine = [&] { return std::make_unique<Salted>(++made); }}, 1);
    cluster.node({1}).execute("up");
    awaits ? cluster.await_agreement() : cluster.run_for(1s);
  };
  CHECK_THROWS_WITH(test(GENERATE(true, false)), Contains("violates D8"));
}

namespace {

/// Saves `padding` bytes more than a Counter, and adds all that it saves to `saved`.
struct Large final : Counter {
  Large(std::size_t padding_bytes, std::size_t& saved_bytes)
      : padding(padding_bytes), saved(saved_bytes) {}
  std::string save() const override {
    saved += padding;
    return Counter::save() + std::string(padding, ' ');
  }

  std::size_t padding;
  std::size_t& saved;
};

}  // namespace

TEST_CASE("the bytes that are compared for a command do not grow with a large state",
          "[test-cluster]") {
  constexpr std::size_t commands = 512;
  const std::size_t padding = GENERATE(100'000U, 1'000'000U);
  std::size_t saved = 0;
  TestCluster cluster({.machine = [&] { return std::make_unique<Large>(padding, saved); }}, 1,
                      {.nodes = 1});
  saved = 0;
  for (std::size_t count = 0; count < commands; ++count) cluster.node({1}).execute("up");
  CHECK(saved / commands >= 4096);
  CHECK(saved / commands <= 8192);
}

TEST_CASE("large states that differ fail the test", "[test-cluster]") {
  std::size_t saved = 0;
  TestCluster cluster({.machine = [&] { return std::make_unique<Large>(1'000'000, saved); }}, 1);
  cluster.machine<Large>({2}).padding = GENERATE(999'999U, 10U);  // Its interval may differ too.
  const auto write = [&](int commands) {
    for (int count = 0; count < commands; ++count) cluster.node({1}).execute("up");
    cluster.run_for(1s);
  };
  SECTION("while it runs") { CHECK_THROWS_WITH(write(128), Contains("has another state")); }
  SECTION("at its end") { write(3); }
  CHECK_THROWS_WITH(cluster.finish(), Contains("has another state"));
}

}  // namespace cluster_test::failures
