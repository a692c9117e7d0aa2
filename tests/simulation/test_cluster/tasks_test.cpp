// The application's own code in a TestCluster: when a task runs, and how it ends.
#include <catch2/catch.hpp>
#include <iostream>
#include <set>
#include <sstream>
#include <utility>

#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::tasks {
namespace {

using Catch::Contains;

class AtExit {
 public:
  explicit AtExit(std::function<void()> function) : function_(std::move(function)) {}
  ~AtExit() { function_(); }  // NOLINT(bugprone-exception-escape): that is what is tested
  AtExit(const AtExit&) = delete;
  AtExit& operator=(const AtExit&) = delete;

 private:
  std::function<void()> function_;
};

void write_for_ever(Task& task) {
  while (true) {
    error_of([&] { task.server().propose("up", raft::Duration(1s)); });
    task.sleep(200ms);
  }
}

std::string trace_of(std::uint64_t seed) {
  std::ostringstream trace;
  TestCluster cluster(counter(), seed, {.trace = &trace, .shows_packets = true});
  cluster.spawn_at_each_start(write_for_ever);
  cluster.spawn([&](Task& task) {
    for (int round = 0; round < 20; ++round) {
      error_of([&] { count_on(cluster, {cluster.draw(1, 4)}); });
      task.sleep(300ms);
    }
  });
  cluster.start_faults();
  cluster.await_tasks();
  return trace.str();
}

}  // namespace

TEST_CASE("a seed gives the same trace twice, and another seed another", "[test-cluster]") {
  const std::string first = trace_of(1);
  CHECK((trace_of(1) == first));
  CHECK((trace_of(2) != first));
}

TEST_CASE("the traces that another build must print too", "[.][traces]") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    const std::string trace = trace_of(seed);
    CHECK_THAT(trace, Contains("task 1 begins"));
    std::cout << trace;
  }
}

TEST_CASE("the seed decides in which order tasks run", "[test-cluster]") {
  std::set<std::string> orders;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    std::string order;
    TestCluster cluster(counter(), seed, {.nodes = 1});
    for (const char name : {'a', 'b', 'c'}) cluster.spawn([&order, name](Task&) { order += name; });
    cluster.await_tasks();
    orders.insert(order);
  }
  CHECK(orders.size() == 6);
}

TEST_CASE("a node's task stands still during a pause, but its clock does not", "[test-cluster]") {
  std::map<NodeId, raft::Duration> slept;
  std::set<std::chrono::steady_clock::time_point> starts;
  const auto sleep = [&](Task& task) {
    const auto before = task.now();
    starts.insert(before);
    task.sleep(1s);
    slept[task.node()] = task.now() - before;
  };
  TestCluster cluster(counter(), 1);
  cluster.spawn(sleep);
  cluster.spawn({1}, sleep);
  cluster.spawn({2}, sleep);
  cluster.run_for(500ms);
  cluster.pause({1});
  cluster.run_for(10s);
  CHECK_FALSE(slept.contains({1}));
  cluster.resume({1});
  cluster.await_tasks();
  CHECK(starts.size() == 3);
  CHECK(slept[{1}] / 100ms == 105);
  CHECK(slept[{2}] / 100ms == 10);
  CHECK(slept[{}] / 100ms == 10);
}

TEST_CASE("a task ends with its node, and its destructors' calls do nothing", "[test-cluster]") {
  std::string story;
  TestCluster cluster(counter(), 1);
  cluster.spawn({2}, [&](Task& task) {
    const AtExit guard([&] {
      cluster.node({3}).execute("up");
      task.sleep(1s);
      cluster.kill({3});
      story += "unwound at " + std::to_string(count_on(cluster, {2}));
    });
    try {
      task.sleep(1h);
    } catch (const std::exception&) {
      story += "caught";
    }
    story += "went on";
  });
  cluster.run_for(1s);
  SECTION("killed") { cluster.kill({2}); }
  SECTION("without power") { cluster.cut_power({2}); }
  SECTION("restarted") { cluster.restart({2}); }
  SECTION("killed while paused") {
    cluster.pause({2});
    cluster.kill({2});
  }
  CHECK(story == "unwound at 0");
  CHECK(cluster.node({3}).execute("up") == "1");
}

TEST_CASE("a task that cannot unwind ends all the same", "[test-cluster]") {
  bool has_gone_on = false;
  TestCluster cluster(counter(), 1);
  SECTION("it waits within a destructor") {
    cluster.spawn({1}, [&](Task& task) {
      const AtExit guard([&] {
        task.sleep(1h);
        has_gone_on = true;
      });
    });
  }
  SECTION("it catches everything") {
    cluster.spawn({1}, [](Task& task) {
      while (true) {
        try {
          task.sleep(1h);
        } catch (...) {
          continue;
        }
      }
    });
  }
  const std::terminate_handler handler = std::get_terminate();
  cluster.run_for(1s);
  cluster.kill({1});
  cluster.await_tasks();
  CHECK_FALSE(has_gone_on);
  CHECK(std::get_terminate() == handler);
}

TEST_CASE("an assertion that catches the end of its task fails once, and says what to do",
          "[test-cluster]") {
  std::vector<std::string> caught;
  bool has_unwound = false;
  const bool sleeps = GENERATE(false, true);
  std::ostringstream warnings;
  const AtExit restore([before = std::cerr.rdbuf(warnings.rdbuf())] { std::cerr.rdbuf(before); });
  TestCluster cluster(counter(), 1);
  cluster.spawn([&](Task& task) {
    const AtExit guard([&] { has_unwound = true; });
    while (true) {
      try {
        cluster.node({1}).execute("up");
      } catch (const std::string& text) {  // As Catch2 does.
        caught.push_back(text);
      }
      if (sleeps) task.sleep(1ms);
    }
  });
  cluster.isolate({1});
  cluster.run_for(1s);
  CHECK_THROWS_WITH(cluster.finish(), Contains("has ended before task 1"));
  REQUIRE(caught.size() == 1);
  CHECK_THAT(caught[0], Contains("make the call first"));
  CHECK(warnings.str() == "seed 1, task 1 (a client): " + caught[0] + '\n');
  CHECK(has_unwound == sleeps);
}

TEST_CASE("a task destroys its function and its thread_local objects itself", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const auto release = [&] { cluster.node({1}).execute("up"); };
  const auto owner = [&] { return [guard = std::make_shared<AtExit>(release)](Task&) {}; };
  cluster.spawn(owner());
  cluster.spawn([&](Task&) { thread_local const AtExit guard(release); });
  cluster.spawn_at_each_start(owner());
  cluster.spawn({3}, owner());
  cluster.kill({3});
  cluster.await_tasks();
  CHECK(count_on(cluster, {1}) == 2);
  cluster.finish();
}

TEST_CASE("a loop in which no time passes ends with a report", "[test-cluster]") {
  TestCluster cluster(counter(), 3);
  const auto in_task = [&](const TestCluster::Function& loop) {
    cluster.spawn(loop);
    CHECK_THROWS_WITH(cluster.await_tasks(),
                      Contains("task 1") && Contains("no simulated time passes"));
  };
  SECTION("a task's waits") {
    in_task([&](Task&) {
      while (cluster.await_leader()) continue;
    });
  }
  SECTION("a task's clock") {
    in_task([](Task& task) {
      for (const auto start = task.now(); task.now() == start;) continue;
    });
  }
  SECTION("the test's status()") {
    CHECK_THROWS_WITH(
        [&] {
          while (cluster.node({1}).status().leader) continue;
        }(),
        Contains("seed 3 fails: the test") && Contains("no simulated time passes"));
  }
  CHECK_THROWS_AS(cluster.finish(), TestFailure);
}

TEST_CASE("a task begins anew at each start, also on a new node", "[test-cluster]") {
  std::string starts;
  TestCluster cluster(counter(), 1);
  cluster.kill({3});
  cluster.spawn_at_each_start([&](Task& task) { starts += to_string(task.node()); });
  cluster.run_for(1s);
  std::ranges::sort(starts);
  for (const std::uint64_t id : {3U, 1U}) {
    cluster.restart({id});
    cluster.run_for(1s);
  }
  cluster.add_node();
  cluster.run_for(1s);
  CHECK(starts == "12314");
}

TEST_CASE("a client's write is in doubt if its node dies, and its read is not", "[test-cluster]") {
  std::optional<Errc> of_write;
  std::optional<Errc> of_read;
  TestCluster cluster(counter(), 1);
  cluster.isolate({1});
  cluster.spawn([&](Task&) { of_write = error_of([&] { cluster.node({1}).execute("up"); }); });
  cluster.spawn([&](Task&) { of_read = error_of([&] { count_on(cluster, {1}); }); });
  cluster.run_for(100ms);
  cluster.kill({1});
  cluster.await_tasks();
  CHECK(of_write == Errc::unknown_outcome);
  CHECK(of_read == Errc::stopped);
}

TEST_CASE("a task may act on the cluster, and even kill its own node", "[test-cluster]") {
  std::string story;
  TestCluster cluster(counter(), 1);
  cluster.spawn({1}, [&](Task& task) {
    story += task.server().execute("up");
    cluster.restart({2});
    cluster.await_agreement();
    cluster.kill({1});
    story += "went on";
  });
  cluster.await_tasks();
  CHECK(story == "1");
  CHECK_FALSE(cluster.is_up({1}));
}

TEST_CASE("a task that polls without sleeping lets time pass", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  cluster.kill({3});
  cluster.spawn([&](Task&) {
    while (cluster.node({3}).status().failure) continue;
  });
  cluster.spawn([&](Task&) {
    while (error_of([&] { cluster.node({3}).execute("up"); })) continue;
  });
  cluster.run_for(20ms);
  cluster.restart({3});
  cluster.await_tasks();
  CHECK(count_on(cluster, {1}) == 1);
}

TEST_CASE("an exception that leaves a task fails the test", "[test-cluster]") {
  TestCluster cluster(counter(), 5);
  cluster.kill({1});
  SECTION("the error of a call") {
    cluster.spawn([&](Task&) { cluster.node({1}).execute("up"); });
    CHECK_THROWS_WITH(cluster.await_tasks(),
                      Contains("seed 5 fails: task 1 (a client) has thrown: node 1 is down"));
  }
  SECTION("that of a test framework") {
    struct Assertion {};
    cluster.spawn({2}, [](Task&) { throw Assertion{}; });
    CHECK_THROWS_WITH(cluster.run_for(1s), Contains("task 1 on node 2 has thrown"));
  }
}

}  // namespace cluster_test::tasks
