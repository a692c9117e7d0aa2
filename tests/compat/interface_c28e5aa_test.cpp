// The names that release c28e5aa added to the interface, and that its examples do not use.
#include <catch2/catch.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/test_cluster.hpp>
#include <type_traits>

#include "compat/examples/c28e5aa/tutorial/counter.hpp"

namespace release_c28e5aa {

using namespace std::chrono_literals;
using raft::sim::TestCluster;

static_assert(std::is_base_of_v<raft::sim::TestFailure, raft::sim::WaitTimeout>);
static_assert(std::is_same_v<decltype(raft::NodeOptions::store_dirs), std::vector<std::string>>);

std::unique_ptr<raft::StateMachine> make_counter() { return std::make_unique<Counter>(); }

TEST_CASE("the values that c28e5aa added mean what they meant", "[compat]") {
  CHECK(raft::NodeOptions{}.store_dirs.empty());
  CHECK_FALSE(raft::PeerStatus{}.snapshot_failed);
  CHECK_FALSE(raft::TransportStatus::Peer{}.dial_fails);
  CHECK_FALSE(raft::sim::Subject{}.tears_appends);
  CHECK_FALSE(raft::sim::TestOptions{}.starts_earlier);
  CHECK(raft::sim::RandomFaults{}.snapshots);
}

TEST_CASE("a test of c28e5aa heals one link", "[compat]") {
  TestCluster cluster({.machine = make_counter}, 1);
  for (const raft::NodeId id : cluster.nodes()) cluster.isolate(id);
  cluster.heal_link({1}, {2});
  CHECK(cluster.node({1}).execute("up") == "1");
  CHECK(cluster.machine<Counter>({3}).count == 0);
  cluster.finish();
}

TEST_CASE("a test of c28e5aa changes the rate of a clock", "[compat]") {
  TestCluster cluster({.machine = make_counter}, 1);
  cluster.set_clock_rate({1}, 0.5);
  bool has_woken = false;
  cluster.spawn({1}, [&](raft::sim::Task& task) {
    task.sleep(1s);
    has_woken = true;
  });
  cluster.run_for(1500ms);
  CHECK_FALSE(has_woken);
  cluster.run_for(1s);
  CHECK(has_woken);
  cluster.finish();
}

TEST_CASE("a test of c28e5aa upgrades its nodes", "[compat]") {
  TestCluster cluster(
      {.machine = make_counter, .machine_version = 2, .earlier_machine = make_counter}, 1,
      {.starts_earlier = true});
  CHECK_THROWS_AS(cluster.node({1}).execute_at_version(2, "up"), raft::Failure);
  for (const raft::NodeId id : cluster.nodes()) cluster.upgrade(id);
  cluster.run_for(10s);
  CHECK(cluster.node({1}).execute_at_version(2, "up") == "1");
  cluster.finish();
}

}  // namespace release_c28e5aa
