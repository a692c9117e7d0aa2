// Nodes die by kill -9 under a write load, again and again. Catches acknowledged writes that are
// lost, refused writes that are applied all the same, and leaders that change without need.
#include <algorithm>
#include <catch2/catch.hpp>
#include <filesystem>

#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/write_load.hpp"

namespace system_test::crash_cases {

namespace {

constexpr std::size_t some_writes = 100;

std::vector<std::string> all_addresses(const Cluster& cluster) {
  return {cluster.http(1), cluster.http(2), cluster.http(3)};
}

/// What a power cut on a disk that lies about syncs leaves of the log.
void lose_half_the_log(const Cluster& cluster, int id) {
  std::filesystem::path newest;
  for (const auto& file : std::filesystem::directory_iterator(cluster.data(id) / "log")) {
    if (file.path().extension() == ".log") newest = std::max(newest, file.path());
  }
  std::filesystem::resize_file(newest, std::filesystem::file_size(newest) / 2);
  std::filesystem::remove(cluster.data(id) / "log/synced");  // Else the node refuses to start.
}

}  // namespace

// With leaders alone it would not notice a follower that acknowledges a write and loses it.
TEST_CASE("no acknowledged write is lost when leaders or followers are killed", "[system][crash]") {
  const bool kills_leaders = GENERATE(true, false);
  Cluster cluster(any_store());
  cluster.found();
  WriteLoad load(all_addresses(cluster));
  for (int round = 0; round < 3; ++round) {
    load.wait_more(some_writes);
    const int leader = cluster.wait_leader();
    const int killed = kills_leaders ? leader : cluster.some_follower();
    cluster.kill(killed);
    load.wait_more(some_writes);
    REQUIRE((cluster.wait_leader() == leader) == !kills_leaders);
    cluster.bring_back(killed);
  }
  require_all_there(cluster, load.stop());
}

// Two of three have forgotten acknowledged writes and elect a leader. Catches an abort, and a
// cluster that goes on without a word and has the third forget them, too.
TEST_CASE("nodes that lost the end of their logs hear it from the one that has it",
          "[system][crash]") {
  Cluster cluster("memory");
  cluster.found();
  const std::string value(1000, 'x');
  for (int i = 0; i < 200; ++i) {
    REQUIRE(cluster.client(1).put("/v1/kv/" + std::to_string(i), value).status == 201);
  }
  for (const int id : {1, 2, 3}) cluster.kill(id);
  for (const int id : {1, 2}) lose_half_the_log(cluster, id);
  for (const int id : {1, 2}) cluster.restart(id);
  wait_for("the two go on", [&] {
    return has_status(cluster.client(1).put("/v1/kv/a", "b"), {200, 201});
  });
  cluster.restart(3);
  for (const int id : {1, 2}) {
    REQUIRE(cluster.wait_end(id) == Ended{74, 0});
    REQUIRE(cluster.log(id).find("node 3 has another log than this node") != std::string::npos);
  }
  REQUIRE(cluster.client(3).get("/v1/kv/150?consistency=stale").body == value);
}

TEST_CASE("without a majority nothing is acknowledged and stale reads go on", "[system][crash]") {
  Cluster cluster(any_store());
  cluster.found();
  REQUIRE(cluster.client(1).put("/v1/kv/before", "x").status == 201);
  wait_for("node 1 has applied it", [&] {
    return has_status(cluster.client(1).get("/v1/kv/before?consistency=stale"), {200}, {404});
  });
  cluster.kill(2);
  cluster.kill(3);
  const HttpReply write = cluster.client(1).put("/v1/kv/after?timeout=1s", "x");
  REQUIRE(write.status >= 500);
  REQUIRE(cluster.client(1).get("/v1/kv/before?timeout=1s").status >= 500);
  REQUIRE(cluster.client(1).get("/v1/kv/before?consistency=stale").body == "x");
  REQUIRE(cluster.client(1).get("/livez").status == 200);
  wait_for("node 1 is not ready", [&] { return cluster.client(1).get("/readyz").status == 503; });
}

TEST_CASE("on SIGTERM a leader hands over and leaves with exit code 0", "[system][crash]") {
  Cluster cluster(any_store());
  cluster.found();
  WriteLoad load(all_addresses(cluster));
  load.wait_more(some_writes);
  const int leader = cluster.wait_leader();
  REQUIRE(cluster.stop(leader) == Ended{0, 0});
  REQUIRE(cluster.wait_leader() != leader);
  load.wait_more(some_writes);
  cluster.bring_back(leader);
  require_all_there(cluster, load.stop());
}

}  // namespace system_test::crash_cases
