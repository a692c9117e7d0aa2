// Voters that run on a copy of their data directory.
#include "tests/libraft/core/changes.hpp"
#include "tests/libraft/core/scenario.hpp"

namespace raft::test {
namespace copy_cases {

/// Stops the node, and starts it on an exact copy of its directory.
void move_to_new_disk(Cluster& cluster, NodeId id) {
  cluster.crash(id);
  cluster.restart_on(id, cluster.copy_of(id));
  for (const NodeId peer : cluster.ids()) {
    if (peer != id && cluster.is_up(peer)) cluster.connect(id, peer);
  }
}

/// Only nodes 1 and 2 had the write "paid". Node 1 is down, and node 2 runs on an older copy.
void lose_write_on_node_2(Cluster& cluster) {
  lead(cluster, n1);
  converge(cluster);
  const Cluster::Copy copy = cluster.copy_of(n2);
  cluster.crash(n3);
  REQUIRE(cluster.propose(n1, "paid"));
  cluster.settle();
  REQUIRE(cluster.machine(n1) == "paid");
  cluster.crash(n1);
  cluster.restart_on(n2, copy);
  cluster.restart(n3);
}

TEST_CASE("nodes move to new disks without a step of the operator", "[copies]") {
  const auto [voters, moved] = GENERATE(table<std::uint64_t, std::uint64_t>(
      {{1, 1}, {2, 1}, {2, 2}, {3, 1}, {3, 2}, {3, 3}, {5, 3}, {5, 5}}));
  Setup setup;
  setup.voters.clear();
  for (std::uint64_t id = 1; id <= voters; ++id) setup.voters.push_back(NodeId{id});
  Cluster cluster(setup);
  lead(cluster, n1);
  REQUIRE(cluster.propose(n1, "a"));
  converge(cluster);
  for (std::uint64_t id = 1; id <= moved; ++id) move_to_new_disk(cluster, NodeId{id});
  cluster.run_for(3s);
  REQUIRE(cluster.propose(cluster.leader(), "b"));
  converge(cluster);
  for (const NodeId id : cluster.ids()) {
    CHECK_FALSE(cluster.core(id).is_copied());
    CHECK(cluster.machine(id) == "a b");
  }
}

TEST_CASE("a follower that has moved counts again within two heartbeats", "[copies]") {
  Cluster cluster;
  lead(cluster, n1);
  converge(cluster);
  const Term term = cluster.core(n1).term();
  move_to_new_disk(cluster, n2);
  cluster.run_for(2 * Timing{}.heartbeat);
  CHECK_FALSE(cluster.core(n2).is_copied());
  cluster.crash(n3);
  REQUIRE(cluster.propose(n1, "a"));
  cluster.run_for(100ms);
  CHECK(cluster.machine(n2) == "a");
  CHECK(cluster.core(n1).term() == term);
}

TEST_CASE("an older copy elects no leader that lacks an acknowledged write", "[copies]") {
  Setup setup;
  setup.pre_vote = GENERATE(true, false);
  Cluster cluster(setup);
  lose_write_on_node_2(cluster);
  cluster.run_for(10s);
  CHECK_FALSE(cluster.leader());
  CHECK(cluster.core(n2).election_waits_for_copies() == std::vector{n2});
  CHECK(cluster.core(n3).election_waits_for_copies() == std::vector{n2});
  cluster.restart(n1);
  cluster.run_for(10s);
  CHECK(cluster.machine(n2) == "paid");
  CHECK(cluster.machine(n3) == "paid");
  CHECK_FALSE(cluster.core(n2).is_copied());
  CHECK(cluster.core(n3).election_waits_for_copies().empty());
}

TEST_CASE("a copy for which the operator vouches counts at once", "[copies]") {
  Cluster cluster;
  lead(cluster, n1);
  converge(cluster);
  cluster.crash(n1);
  move_to_new_disk(cluster, n2);
  cluster.run_for(5s);
  REQUIRE_FALSE(cluster.leader());
  cluster.vouch_for(n2);
  CHECK(cluster.run_until([&] { return cluster.is_converged(); }));
}

// The original has voted for the next leader, and the copy has forgotten that term.
TEST_CASE("an older copy lets a deposed leader neither commit nor read", "[copies]") {
  Setup setup;
  setup.check_quorum = false;
  Cluster cluster(setup);
  lead(cluster, n1);
  converge(cluster);
  const Cluster::Copy copy = cluster.copy_of(n2);
  cluster.isolate(n1);
  cluster.elect(n3);
  REQUIRE(cluster.propose(n3, "paid"));
  cluster.settle();
  REQUIRE(cluster.machine(n3) == "paid");
  cluster.heal();
  cluster.isolate(n3);
  cluster.restart_on(n2, copy);
  cluster.connect(n1, n2);
  const Index commit = cluster.core(n1).commit();
  REQUIRE(cluster.propose(n1, "lost"));
  REQUIRE(cluster.read(n1));
  cluster.run_for(1s);
  CHECK(cluster.core(n2).leader() == n1);
  CHECK(cluster.core(n2).is_copied());
  CHECK(cluster.core(n1).commit() == commit);
  CHECK(cluster.grants(n1).empty());
}

TEST_CASE("a move stops no write while the third voter cannot write", "[copies]") {
  Cluster cluster;
  lead(cluster, n1);
  converge(cluster);
  cluster.hold_disk(n3);
  move_to_new_disk(cluster, n2);
  REQUIRE(cluster.propose(n1, "a"));
  cluster.run_for(3 * Timing{}.heartbeat);
  CHECK(cluster.machine(n1) == "a");
  CHECK_FALSE(cluster.core(n2).is_copied());
}

}  // namespace copy_cases
}  // namespace raft::test
