// Nodes that come back at other addresses, and addresses that lead nowhere. Catches clusters that
// never find together again although all nodes are healthy, and newcomers that count in every
// majority and that nobody reaches.
#include <catch2/catch.hpp>
#include <chrono>

#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/ports.hpp"

namespace system_test::moving_cases {

namespace {

constexpr int unreachable = 69;

void stop_all(Cluster& cluster) {
  for (const int id : cluster.running()) REQUIRE(cluster.stop(id) == Ended{0, 0});
}

}  // namespace

// The moved node that wins the election reaches the other one only through the third.
TEST_CASE("nodes that move together find each other", "[system][moving]") {
  Cluster cluster("memory");
  cluster.found();
  for (const char* host : {"127.0.2.1", "127.0.3.1", "127.0.4.1"}) {
    INFO(host);
    stop_all(cluster);
    cluster.move(2, host);
    cluster.move(3, host);
    for (const int id : {1, 2, 3}) cluster.restart(id);
    for (const int id : {1, 2, 3}) cluster.wait_ready(id);
  }
  // Without an old address at which anyone still is, one new one is enough.
  stop_all(cluster);
  for (const int id : {1, 2, 3}) cluster.move(id, "127.0.5." + std::to_string(id));
  for (const int id : {1, 2, 3}) cluster.start_again(id, "--join=" + cluster.http(2));
  for (const int id : {1, 2, 3}) cluster.wait_ready(id);
  CHECK(cluster.client(1).put("/v1/kv/a", "x").status == 201);
  wait_for("the membership has the new addresses", [&] {
    const std::string members = cluster.client(3).get("/v1/cluster").body;
    return members.find(cluster.raft(1)) != std::string::npos &&
           members.find(cluster.http(2)) != std::string::npos;
  });
}

TEST_CASE("joining works through a node that has just moved", "[system][moving]") {
  Cluster cluster("memory");
  cluster.found(1);
  REQUIRE(cluster.stop(1) == Ended{0, 0});
  cluster.move(1, "127.0.2.1");
  cluster.bring_back(1);
  cluster.start_new(2, "--join=" + cluster.http(1));
  cluster.wait_voter(2);
  cluster.wait_ready(2);
}

TEST_CASE("a newcomer that nobody reaches is refused with its address", "[system][moving]") {
  const std::string nowhere = free_address();
  Cluster cluster("memory");
  cluster.found(1);
  const TemporaryFolder folder;
  const Run run = run_server(
      folder, {"--node=2", "--http=" + free_address(), "--raft=" + free_address(),
               "--join=" + cluster.http(1), "--join-timeout=2s", "--advertise-raft=" + nowhere});
  INFO(run.log);
  CHECK(run.ended == Ended{unreachable, 0});
  CHECK(run.log.find("waiting for a member to add this node: node 2 cannot be reached at the "
                     "address that it advertises, " +
                     nowhere) != std::string::npos);
  CHECK(run.log.find("--advertise-raft") != std::string::npos);
  CHECK(cluster.role_of(2, 1).empty());
  CHECK(cluster.client(1).put("/v1/kv/a", "x").status == 201);
}

// A look-up cannot be stopped, and takes a minute here.
TEST_CASE("a silent name server delays neither the end of a node nor other names",
          "[system][moving]") {
  Cluster cluster("memory", {"--join-timeout=6s"});
  cluster.found(1);
  cluster.use_sync_shim();
  cluster.switch_disk(2, "mute", true);
  SECTION("when joining takes too long") {
    cluster.start_new(2, "--join=some.name:6000");
    CHECK(cluster.wait_end(2) == Ended{unreachable, 0});
  }
  SECTION("at SIGTERM") {
    cluster.start_new(2, "--join=some.name:6000");
    wait_for("node 2 looks", [&] { return cluster.client(2).get("/livez").status == 200; });
    CHECK(cluster.stop(2) == Ended{0, 0});
  }
  SECTION("of which one is enough") {
    cluster.start_new(2, "--join=some.name:6000," + cluster.http(1));
    cluster.wait_voter(2);
  }
}

}  // namespace system_test::moving_cases
