// What finish() finds, and what reports and traces tell.
#include <catch2/catch.hpp>
#include <sstream>

#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::reports {

using Catch::Contains;

TEST_CASE("finish() finds a broken load, although no fault has needed it", "[test-cluster]") {
  struct Broken final : Counter {
    explicit Broken(bool is_loud) : throws(is_loud) {}
    void load(const std::string&) override {
      if (throws) throw std::runtime_error("no such format");
    }
    bool throws;
  };
  const bool throws = GENERATE(false, true);
  TestCluster cluster({.machine = [=] { return std::make_unique<Broken>(throws); }}, 1);
  cluster.node({2}).execute("up");
  cluster.await_agreement();
  cluster.kill({1});
  CHECK_THROWS_WITH(cluster.finish(),
                    Contains("a fresh machine that loads") && Contains("Likely cause: load()"));
}

// An escaped byte takes four characters, so a line of binary bytes could end before the difference.
TEST_CASE("a report shows where two binary states differ", "[test-cluster]") {
  struct Padded final : Counter {
    std::string save() const override { return std::string(240, '\0') + Counter::save(); }
    void load(const std::string&) override {}
  };
  TestCluster cluster({.machine = [] { return std::make_unique<Padded>(); }}, 1);
  cluster.node({1}).execute("up");
  CHECK_THROWS_WITH(cluster.finish(), Contains("the first difference is at byte 240\n  A: ") &&
                                          Contains("\\x001\"\n  B: ") && Contains("\\x000\"\n"));
}

TEST_CASE("a report says why it compares a node with itself, and shows where its replies differ",
          "[test-cluster]") {
  struct Salted final : Counter {
    explicit Salted(std::string own) : reply(std::move(own)) {}
    std::string apply(const raft::AppliedEntry&) override { return reply; }
    std::string reply;
  };
  const std::string padding(GENERATE(0U, 500U), '-');
  int made = 0;
  const auto machine = [&] { return std::make_unique<Salted>(padding + std::to_string(++made)); };
  TestCluster cluster({.machine = machine}, 1, {.nodes = 1});
  cluster.node({1}).execute("up");
  cluster.restart({1});
  CHECK_THROWS_WITH(
      cluster.await_agreement(),
      Contains("node 1 after a restart") && Contains(padding.empty() ? "up -> 2\n" : "--2\"\n"));
}

TEST_CASE("finish() throws a violation that the test has taken for a timeout", "[test-cluster]") {
  auto cluster = std::make_unique<TestCluster>(counter(), 1);
  cluster->spawn([](Task&) { throw std::runtime_error("the job has run twice"); });
  cluster->cut_power();
  try {
    cluster->await_leader(5s);
  } catch (const raft::sim::WaitTimeout&) {
    FAIL("a violation is no timeout");
  } catch (const TestFailure&) {
    CHECK_THROWS_WITH(cluster->finish(), Contains("the job has run twice"));
  }
  CHECK_THROWS_WITH(cluster->finish(), Contains("the job has run twice"));
}

// The destructor of a unique_ptr would end the program at an exception.
TEST_CASE("the destructor is silent after finish()", "[test-cluster]") {
  auto cluster = std::make_unique<TestCluster>(counter(), 1);
  SECTION("a violation that only a server has thrown") {
    CHECK_THROWS(cluster->node({1}).execute("down"));
  }
  SECTION("a task that has never run") {
    cluster->spawn([](Task&) {});
  }
  SECTION("a task that calls finish()") {
    cluster->spawn([&](Task&) { cluster->finish(); });
    CHECK_THROWS_WITH(cluster->await_tasks(), Contains("only the test itself"));
  }
  CHECK_THROWS_AS(cluster->finish(), TestFailure);
}

TEST_CASE("after finish() a test may look, but not act", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  cluster.node({1}).execute("up");
  cluster.finish();
  CHECK(cluster.machine<Counter>({1}).count == 1);
  CHECK(cluster.node({1}).status().id == NodeId{1});
  CHECK_THROWS_WITH(cluster.node({1}).execute("up"), Contains("after finish()"));
  CHECK_THROWS_WITH(cluster.kill({1}), Contains("after finish()"));
}

TEST_CASE("a loop that retries after each std::exception ends with the report", "[test-cluster]") {
  TestCluster cluster(counter(), 1);
  const auto retry = [&] {
    while (true) {
      try {
        return cluster.node({1}).execute("down");
      } catch (const std::exception&) {
        continue;
      }
    }
  };
  CHECK_THROWS_WITH(retry(), Contains("the count is negative"));
  CHECK_THROWS_AS(cluster.finish(), TestFailure);
}

TEST_CASE("the story and the trace name faults, callers, commands and sessions", "[test-cluster]") {
  std::ostringstream trace;
  TestCluster cluster(counter(), 4, {.trace = &trace});
  for (int count = 0; count < 50; ++count) cluster.node({1}).execute("up");
  const NodeId leader = cluster.await_leader();
  for (const NodeId id : cluster.others(leader)) cluster.delay_link(id, leader, 200ms);
  cluster.spawn([&](Task&) {
    error_of([&] { cluster.node(leader).propose("down", {{"till", 1}, 100ms}); });
    cluster.heal();
    cluster.await_agreement();
    cluster.kill(leader);
    for (int count = 0; count < 40; ++count) error_of([&] { count_on(cluster, leader); });
    throw std::runtime_error("paid twice");
  });
  CHECK_THROWS_WITH(cluster.await_tasks(), Contains("paid twice\nThe nodes of seed 4"));
  const std::string story = cluster.story();
  CHECK_THROWS_WITH(cluster.finish(), Catch::EndsWith(story));
  const std::string call = "propose: unknown_outcome, by task 1 (a client), session till #1: down";
  CHECK_THAT(story,
             Contains("by 0.200 s, by the test") && Contains("kill") && Contains(call) &&
                 Contains("read: stopped, by task 1 (a client) (the last of 40 such calls)") &&
                 Contains("up -> 50; the test sent it to node 1") &&
                 Contains("down -> 49; task 1 (a client) sent it"));
  CHECK(std::ranges::count(story, '\n') == 28);
  CHECK_THAT(trace.str(), Contains(call) && Contains("propose: ok, by the test, no session: up"));
}

TEST_CASE("a mistake of the application is not called a rule of libraft", "[test-cluster]") {
  raft::sim::Subject subject = two_releases();
  SECTION("a command before its version") {
    if (GENERATE(true, false)) subject.version_of = [](raft::BytesView) { return 2U; };
    TestCluster cluster(subject, 1, {.starts_earlier = true});
    CHECK_THROWS(cluster.node({1}).execute("reset"));
    CHECK_THROWS_WITH(cluster.finish(), Contains("known_commands()") &&
                                            Contains("reset; the test sent it") &&
                                            !Contains("rule of libraft"));
  }
  SECTION("a machine that the test changes") {
    raft::sim::TestOptions options;
    options.group.integrity = {.compare = true, .compare_every = 1s, .heal = GENERATE(true, false)};
    TestCluster cluster(subject, 1, options);
    cluster.machine<Counter>({2}).count = 7;
    CHECK_THROWS_WITH(cluster.run_for(10s), Contains("which only apply() may change"));
  }
  SECTION("two commands under one number of a session") {
    TestCluster cluster(subject, 1);
    for (const char* command : {"up", "down"}) {
      cluster.spawn([&cluster, command](Task&) {
        cluster.node({1}).propose(command, raft::Session("till", 1));
      });
    }
    cluster.await_tasks();
    cluster.finish();
  }
}

}  // namespace cluster_test::reports
