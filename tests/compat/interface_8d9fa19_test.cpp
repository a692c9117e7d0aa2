// The names that release 8d9fa19 added to the interface, and that its examples do not use. A seed
// may give another run in a later release, so each check of a TestCluster holds for every seed.
#include <catch2/catch.hpp>
#include <libraft/session_pool.hpp>
#include <libraft/test_cluster.hpp>
#include <sstream>
#include <type_traits>

namespace release_8d9fa19 {

using namespace std::chrono_literals;
using raft::NodeId;
using raft::sim::RandomFaults;
using raft::sim::Task;
using raft::sim::TestCluster;
using raft::sim::TestFailure;
using raft::sim::TestOptions;

static_assert(std::is_base_of_v<std::runtime_error, TestFailure>);
static_assert(std::is_same_v<TestCluster::Function, std::function<void(Task&)>>);
static_assert(std::is_same_v<decltype(TestOptions::group), raft::GroupOptions>);
static_assert(TestCluster::default_wait == 1min);

struct Counter final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry&) override { return std::to_string(++count); }
  std::string save() const override { return std::to_string(count); }
  void load(const std::string& saved) override { count = std::stol(saved); }
  long count = 0;
};

raft::sim::Subject counter() {
  return {.machine = [] { return std::make_unique<Counter>(); }};
}

bool fails_with(raft::Errc code, raft::Server& server) {
  try {
    server.execute("count");
  } catch (const raft::Failure& failure) {
    return failure.code() == code;
  }
  return false;
}

TEST_CASE("the values that 8d9fa19 added mean what they meant", "[compat]") {
  const TestOptions options;
  CHECK(options.nodes == 3);
  CHECK(options.patience == raft::ServerOptions{}.patience);
  CHECK(options.trace == nullptr);
  CHECK_FALSE(options.shows_packets);
  CHECK(options.timeline == nullptr);
  const RandomFaults kinds;
  CHECK((kinds.network && kinds.crashes && kinds.pauses && kinds.slow_disks));
  const auto first_of = [](raft::BytesView name) { return raft::SessionPool(name).take().client; };
  CHECK(first_of("a") == first_of("a"));
  CHECK(first_of("a") != first_of("b"));
}

TEST_CASE("a test of 8d9fa19 cuts and delays links", "[compat]") {
  TestCluster cluster(counter(), 1, {.nodes = 5});
  CHECK(cluster.nodes() == std::vector<NodeId>{{1}, {2}, {3}, {4}, {5}});
  const NodeId old = cluster.await_leader();
  const std::vector<NodeId> others = cluster.others(old);
  REQUIRE(others.size() == 4);
  cluster.partition({old, others[0]});
  CHECK(cluster.node(cluster.await_leader(1min)).execute("count") == "1");
  CHECK(cluster.machine<Counter>(others[0]).count == 0);
  CHECK_THROWS_AS(cluster.await_agreement(5s), TestFailure);
  cluster.heal();
  cluster.await_agreement();

  const NodeId leader = cluster.await_leader();
  const std::vector<NodeId> followers = cluster.others(leader);
  cluster.partition({followers[0]}, {followers[1]});
  cluster.cut_link(leader, followers[2]);
  for (const NodeId id : followers) cluster.delay_link(leader, id, 20ms);
  const raft::Duration before = cluster.elapsed();
  CHECK(cluster.node(leader).execute("count") == "2");
  CHECK(cluster.elapsed() - before >= 20ms);
  CHECK(cluster.machine<Counter>(followers[2]).count == 1);
  cluster.heal();
  cluster.await([&] { return cluster.machine<Counter>(followers[2]).count == 2; }, 1min);
}

TEST_CASE("a test of 8d9fa19 stops, starts and adds nodes", "[compat]") {
  TestCluster cluster(counter(), 2);
  raft::Server& server = cluster.node({1});
  CHECK(server.execute("count") == "1");
  cluster.kill({1});
  CHECK_FALSE(cluster.is_up({1}));
  CHECK(fails_with(raft::Errc::stopped, server));
  CHECK_THROWS_AS(cluster.kill({1}), TestFailure);
  cluster.restart({1});
  cluster.cut_power({2});
  cluster.restart({2});
  cluster.restart({3});
  cluster.await_agreement();
  cluster.cut_power();
  for (const NodeId id : cluster.nodes()) cluster.restart(id);
  cluster.await_agreement();
  CHECK(server.execute("count") == "2");

  cluster.pause({2});
  CHECK(cluster.is_up({2}));
  cluster.run_for(1s);
  cluster.resume({2});
  const NodeId joined = cluster.add_node();
  cluster.await_agreement();
  CHECK(cluster.machine<Counter>(joined).count == 2);
  CHECK(cluster.add_node(raft::wait_to_be_added()) == NodeId{5});
}

TEST_CASE("the tasks of 8d9fa19 live as long as their nodes", "[compat]") {
  int starts = 0;
  bool has_survived = false;
  TestCluster cluster(counter(), 3);
  cluster.spawn_at_each_start([&](Task& task) {
    ++starts;
    CHECK(&task.server() == &cluster.node(task.node()));
  });
  cluster.spawn({2}, [&](Task& task) {
    task.sleep(1min);
    has_survived = true;
  });
  cluster.spawn([&](Task& task) {
    CHECK(task.node() == NodeId{0});
    const std::chrono::steady_clock::time_point begun = task.now();
    task.sleep(1s);
    CHECK(task.now() - begun >= 1s);
    cluster.kill({2});
    cluster.restart({2});
  });
  cluster.await_tasks(10min);
  cluster.run_for(1s);
  CHECK(starts == 4);
  CHECK_FALSE(has_survived);

  cluster.spawn([](Task&) { throw std::runtime_error("a client fails"); });
  CHECK_THROWS_AS(cluster.await_tasks(), TestFailure);
  CHECK_THROWS_AS(cluster.run_for(1s), TestFailure);
}

std::string record_of(std::uint64_t seed) {
  std::ostringstream trace;
  std::ostringstream timeline;
  {
    TestCluster cluster(
        counter(), seed,
        {.patience = 30s, .trace = &trace, .shows_packets = true, .timeline = &timeline});
    const std::uint64_t seconds = cluster.draw(3, 6);
    CHECK((seconds >= 3 && seconds < 6));
    cluster.start_faults({.network = true, .crashes = false, .pauses = true, .slow_disks = true});
    cluster.run_for(std::chrono::seconds(seconds));
    cluster.stop_faults();
    cluster.await_agreement();
    CHECK(cluster.node({1}).execute("count") == "1");
  }
  CHECK(timeline.str().find("<svg") != std::string::npos);
  return trace.str();
}

TEST_CASE("the same seed gives a test of 8d9fa19 the same run", "[compat]") {
  const std::string record = record_of(4);
  CHECK(record == record_of(4));
  CHECK(record != record_of(5));
}

}  // namespace release_8d9fa19
