// No room on one node's disk, for a while. Catches a node that ends instead of waiting, forgets
// what it has acknowledged, tells its clients something else than that there is no room, or needs a
// restart afterwards.
#include <algorithm>
#include <catch2/catch.hpp>

#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/write_load.hpp"

namespace system_test::disk_full_cases {

namespace {

constexpr std::size_t some_writes = 100;

int times(const std::string& log, const std::string& words) {
  int count = 0;
  for (auto at = log.find(words); at != log.npos; at = log.find(words, at + 1)) ++count;
  return count;
}

// The error of the documents, once the node has noticed.
void wait_refusal(Cluster& cluster, int id) {
  HttpReply refused;
  wait_for("a write is refused for want of room", [&] {
    refused = cluster.client(id).put("/v1/kv/refused?timeout=1s", "x");
    return has_status(refused, {507});
  });
  INFO(refused.body);
  CHECK(refused.body.find(R"("code":"storage_full")") != std::string::npos);
  CHECK(refused.body.find(R"("applied":"no")") != std::string::npos);
  CHECK(cluster.client(id).get("/livez").status == 200);
  // The refusal may be the leader's, and come before this node has met its own full disk.
  wait_for("the node is not ready",
           [&] { return cluster.client(id).get("/readyz").status == 503; });
  CHECK(cluster.client(id).get("/v1/status").body.find(R"("writes_paused":true)") !=
        std::string::npos);
}

// Until then it does not know.
void wait_full(Cluster& cluster, int id) {
  wait_for("the node says that it has no space",
           [&] { return cluster.client(id).get("/readyz").status == 503; });
  CHECK(cluster.client(id).get("/livez").status == 200);
  CHECK(cluster.client(id).get("/v1/status").body.find(R"("writes_paused":true)") !=
        std::string::npos);
}

}  // namespace

TEST_CASE("a leader whose disk is full hands over, passes writes on and loses nothing",
          "[DU-14][system][disk-full]") {
  Cluster cluster(any_store());
  cluster.use_sync_shim();
  cluster.found();
  REQUIRE(cluster.client(1).put("/v1/kv/before", "x").status == 201);
  WriteLoad load({cluster.http(1), cluster.http(2), cluster.http(3)});
  load.wait_more(some_writes);
  const int full = cluster.wait_leader();

  cluster.switch_disk(full, "full", true);
  wait_full(cluster, full);
  const std::string problem = "node " + std::to_string(full) + " lacks disk space";
  cluster.wait_logged(full, "disk_full: " + problem);
  // The others have room, and are a majority. Here nothing new can be applied meanwhile.
  load.wait_more(some_writes);
  wait_for("another node leads", [&] { return cluster.wait_leader() != full; });
  wait_for("a write is passed on", [&] {
    return has_status(cluster.client(full).put("/v1/kv/passed", "x"), {200, 201}, {507});
  });
  CHECK(cluster.client(full).get("/v1/kv/before?consistency=stale").body == "x");
  CHECK(cluster.client(full).get("/v1/kv/before?timeout=500ms").status == 507);
  for (const int id : cluster.running()) {
    if (id != full) CHECK(cluster.client(id).get("/v1/kv/before").body == "x");
  }
  REQUIRE(cluster.running().size() == 3);

  cluster.switch_disk(full, "full", false);
  cluster.wait_ready(full);
  REQUIRE(cluster.client(full).put("/v1/kv/after", "x").status == 201);
  load.wait_more(some_writes);
  const Written written = load.stop();
  cluster.wait_logged(full, "resolved: " + problem);
  CHECK(times(cluster.log(full), "disk_full: " + problem) == 1);
  CHECK(times(cluster.log(full), "resolved: " + problem) == 1);
  CHECK(times(cluster.log(full), "DB::Open() failed") <= 1);
  require_all_there(cluster, written);

  // What it has said is on its disk.
  cluster.kill(full);
  cluster.bring_back(full);
  require_all_there(cluster, written);
}

// The room ends in the middle of whatever is being written: logs, snapshots, the store's own files.
TEST_CASE("disks that are full now and then lose nothing and need no restart",
          "[DU-14][system][disk-full]") {
  Cluster cluster(any_store(), {"--snapshot-log-bytes=64KiB"});
  cluster.use_sync_shim();
  cluster.found();
  const std::vector<std::string> all{cluster.http(1), cluster.http(2), cluster.http(3)};
  WriteLoad load(all);
  const Churn churn(all);
  for (int round = 0; round < 2; ++round) {
    load.wait_more(some_writes);
    const int full = cluster.wait_leader();
    cluster.switch_disk(full, "full", true);
    wait_full(cluster, full);
    load.wait_more(some_writes);
    cluster.switch_disk(full, "full", false);
    cluster.wait_ready(full);
    REQUIRE(cluster.running().size() == 3);
  }
  require_all_there(cluster, load.stop());
}

// On one disk that they share, for example.
TEST_CASE("where all disks are full writes are refused, and go on by themselves",
          "[DU-14][system][disk-full]") {
  Cluster cluster(any_store());
  cluster.use_sync_shim();
  cluster.found();
  for (const int id : {1, 2, 3}) cluster.switch_disk(id, "full", true);
  for (const int id : {1, 2, 3}) wait_refusal(cluster, id);
  for (const int id : {1, 2, 3}) cluster.switch_disk(id, "full", false);
  for (const int id : {1, 2, 3}) {
    cluster.wait_ready(id);
    wait_for("a write succeeds", [&] {
      return has_status(cluster.client(id).put("/v1/kv/after", "x"), {200, 201}, {507});
    });
  }
}

// Nobody else can acknowledge anything meanwhile.
TEST_CASE("a cluster of one whose disk is full answers reads and goes on", "[system][disk-full]") {
  Cluster cluster(any_store());
  cluster.use_sync_shim();
  cluster.found(1);
  REQUIRE(cluster.client(1).put("/v1/kv/before", "x").status == 201);
  cluster.switch_disk(1, "full", true);
  wait_refusal(cluster, 1);
  CHECK(cluster.client(1).get("/v1/kv/before").body == "x");
  cluster.switch_disk(1, "full", false);
  cluster.wait_ready(1);
  // The replica looks at the disk with every tick.
  wait_for("a write succeeds",
           [&] { return has_status(cluster.client(1).put("/v1/kv/after", "x"), {201}, {507}); });
  CHECK(cluster.client(1).get("/v1/kv/before").body == "x");
}

}  // namespace system_test::disk_full_cases
