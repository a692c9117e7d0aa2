// The store of a data directory over restarts. Catches data that is intact but looked at with the
// store that the flags happen to name.
#include <algorithm>
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <random>

#include "tests/kvserver/system/cluster.hpp"

namespace system_test::store_cases {

// So little log is kept that a store which does not know the keys cannot get them from there.
TEST_CASE("a start with three flags finds the keys, whichever store they are in",
          "[system][start]") {
  Cluster cluster(any_store(), {"--snapshot-log-bytes=4KiB"});
  cluster.found(1);
  const std::string value(1000, 'v');
  for (int i = 0; i < 40; ++i) {
    REQUIRE(cluster.client(1).put("/v1/kv/k" + std::to_string(i), value).status == 201);
  }
  for (const bool gently : {true, false}) {
    if (gently) REQUIRE(cluster.stop(1) == Ended{0, 0});
    if (!gently) cluster.kill(1);
    cluster.bring_back(1);
    CHECK(cluster.client(1).get("/v1/kv/k0").body == value);
    CHECK(cluster.client(1).get("/v1/kv/k39").body == value);
  }
}

// Would catch a flag that does not reach the library.
TEST_CASE("--snapshot-log-percent shortens the log beside a large snapshot", "[system][start]") {
  Cluster cluster("memory", {"--snapshot-log-bytes=4KiB", "--snapshot-log-percent=10"});
  cluster.found(1);
  HttpClient client = cluster.client(1);
  const auto write = [&](int keys) {
    for (int key = 0; key < keys; ++key) {
      const auto reply = client.put("/v1/kv/" + std::to_string(key), std::string(20'000, 'v'));
      REQUIRE(reply.status / 100 == 2);
    }
  };
  const auto taken = [&] {
    const std::string name = "\nraft_snapshots_taken_total ";
    const std::string page = client.get("/metrics").body;
    return std::stoi(page.substr(page.find(name) + name.size()));
  };
  write(50);
  for (int round = 0; round < 4; ++round) {
    const int before = taken();
    write(10);
    wait_for("a snapshot follows a fifth of the data", [&] { return taken() > before; });
  }
}

TEST_CASE("another store than the directory's is refused with exit code 2", "[system][start]") {
  const std::string store = any_store();
  const std::string other = store == "memory" ? "rocksdb" : "memory";
  Cluster cluster(store);
  cluster.found(1);
  REQUIRE(cluster.client(1).put("/v1/kv/kept", "x").status == 201);
  REQUIRE(cluster.stop(1) == Ended{0, 0});
  cluster.start_again(1, "--store=" + other);
  constexpr int usage = 2;
  CHECK(cluster.wait_end(1) == Ended{usage, 0});
  CHECK(cluster.log(1).find("was begun with --store=" + store) != std::string::npos);
  cluster.start_again(1, "--store=" + store);
  cluster.wait_ready(1);
  CHECK(cluster.client(1).get("/v1/kv/kept").body == "x");
}

// Catches a node that stays ready with keys that it cannot read.
TEST_CASE("a damaged block of keys ends the node, which says what to do", "[system][start]") {
  Cluster cluster("rocksdb");
  cluster.found(1);
  for (int i = 0; i < 50; ++i) {
    const std::string key = "/v1/kv/k" + std::to_string(i);
    REQUIRE(cluster.client(1).put(key, std::string(2000, 'v')).status == 201);
  }
  REQUIRE(cluster.stop(1) == Ended{0, 0});
  for (const auto& file : std::filesystem::directory_iterator(cluster.data(1) / "kv")) {
    if (file.path().extension() != ".sst") continue;
    std::fstream table(file.path(), std::ios::in | std::ios::out | std::ios::binary);
    table.seekp(static_cast<std::streamoff>(file.file_size() / 4)).put('x');
  }
  cluster.restart(1);
  cluster.wait_ready(1);
  CHECK(cluster.client(1).get("/v1/kv").status == 500);
  constexpr int storage = 74;
  CHECK(cluster.wait_end(1) == Ended{storage, 0});
  CHECK(cluster.log(1).find(".sst") != std::string::npos);
  CHECK(cluster.log(1).find(" replace ") != std::string::npos);
}

TEST_CASE("keys that are read on any node survive a scan", "[system][start][evict]") {
  Cluster cluster(any_store(), {"--max-data=400KiB", "--default-ttl=1h"});
  cluster.found();
  HttpClient writer = cluster.client(1);
  const auto write = [&](const std::string& prefix, int count) {
    for (int key = 0; key < count; ++key) {
      REQUIRE(
          writer.put("/v1/kv/" + prefix + std::to_string(key), std::string(10'000, 'v')).status ==
          201);
    }
  };
  const auto commit = [&] { return writer.get("/v1/status").json().at("commit").as_int64(); };
  wait_for("the limit is in force and the version is the newest", [&] {
    const auto status = writer.get("/v1/status").json();
    return status.at("bytes_max") != 0 && status.at("cluster_version") == status.at("max_version");
  });
  write("old", 25);
  for (int id = 1; id <= 3; ++id) {
    const auto before = commit();
    CHECK(cluster.client(id).get("/v1/kv/old" + std::to_string(id)).status == 200);
    wait_for("the read is in the log", [&] { return commit() > before; });
  }
  write("scan", 100);
  CHECK(writer.get("/v1/kv?prefix=old&keys=true").json().at("items") ==
        boost::json::array{{{"key", "old1"}}, {{"key", "old2"}}, {{"key", "old3"}}});
}

TEST_CASE("a limit that changes with the leader shows in the log", "[system][start][evict]") {
  Cluster cluster("memory");
  cluster.found(2);
  const auto limit_of = [](int id) { return std::to_string(id) + "MiB"; };
  for (const int id : {2, 1}) {
    cluster.kill(id);
    cluster.start_again(id, "--max-data=" + limit_of(id));
    cluster.wait_ready(id);
  }
  for (const int leader : {1, 2}) {
    const int follower = 3 - leader;
    const std::string warning =
        "has a --max-data of " + limit_of(follower) + ", but the leader's is " + limit_of(leader);
    wait_for(warning, [&] {
      const std::string target = "{\"to\":" + std::to_string(leader) + "}";
      return has_status(cluster.client(leader).post("/v1/cluster/leader", target), {204}, {409}) &&
             cluster.log(follower).find(warning) != std::string::npos;
    });
    CHECK_THAT(cluster.client(follower).get("/metrics").body,
               Catch::Contains("kv_own_data_limit_bytes " + std::to_string(follower << 20) + "\n"));
  }
}

TEST_CASE("a full cache says so, and the space of deleted keys returns", "[system][start][evict]") {
  Cluster cluster(any_store(), {"--max-data=16MiB", "--snapshot-log-bytes=4MiB"});
  cluster.found(1);
  HttpClient client = cluster.client(1);
  std::string value(500'000, 'v');
  std::generate(value.begin(), value.end(), std::minstd_rand());  // Not compressible.
  int keys = 0;
  while (keys < 100 && client.put("/v1/kv/" + std::to_string(keys), value).status == 201) ++keys;
  CHECK(client.get("/v1/status").json().at("full") == true);
  cluster.wait_logged(1, "the cache is full");
  const auto stored = [&] {
    std::uintmax_t bytes = 0;
    std::error_code gone;
    for (const char* folder : {"kv", "snapshots"}) {
      for (const auto& file : std::filesystem::directory_iterator(cluster.data(1) / folder, gone)) {
        const std::uintmax_t size = file.file_size(gone);
        if (!gone) bytes += size;
      }
    }
    return bytes;
  };
  wait_for("the keys are in files", [&] { return stored() > 4'000'000; });
  REQUIRE(client.erase("/v1/kv?confirm=all").status == 200);
  wait_for(
      "the files have shrunk", [&] { return stored() < 1'000'000; }, 2 * patience());
}

}  // namespace system_test::store_cases
