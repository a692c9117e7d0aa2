// A cache that fills its disk or its memory by ordinary use.
#include <algorithm>
#include <catch2/catch.hpp>
#include <fstream>
#include <random>

#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/document.hpp"

namespace system_test::space_cases {

namespace {

std::string incompressible(std::size_t bytes) {
  std::string value(bytes, 'v');
  std::generate(value.begin(), value.end(), std::minstd_rand(std::random_device{}()));
  return value;
}

std::uintmax_t bytes_in(const std::filesystem::path& folder) {
  std::uintmax_t bytes = 0;
  std::error_code gone;
  for (const auto& file : std::filesystem::directory_iterator(folder, gone)) {
    const std::uintmax_t size = file.file_size(gone);
    if (!gone) bytes += size;
  }
  return bytes;
}

}  // namespace

// Catches a guard on the disk that also refuses what would give its space back.
TEST_CASE("a short disk lets keys expire and be deleted, and then takes writes again",
          "[system][space]") {
  Cluster cluster(any_store(), {"--snapshot-log-bytes=4MiB"});
  cluster.use_sync_shim();
  cluster.switch_disk(1, "small", true);
  cluster.switch_disk(2, "small", true);
  cluster.found(2);
  HttpClient client = cluster.client(cluster.some_follower());
  const std::string value = incompressible(500'000);
  int keys = 0;
  const auto fill = [&] { return client.put("/v1/kv/c/" + std::to_string(keys++), value); };
  wait_for(
      "writes are refused", [&] { return has_status(fill(), {507}, {201}); }, 6 * patience());

  // A neighbour takes what the nodes can free while their keys stay.
  for (const int id : {1, 2}) cluster.switch_disk(id, "small", false);
  wait_for("a write succeeds", [&] { return has_status(fill(), {201}, {507}); });
  REQUIRE(client.put("/v1/kv/login?ttl=3", "ann").status == 201);
  for (const int id : {1, 2}) cluster.switch_disk(id, "tiny", true);
  wait_for("writes are refused", [&] {
    return has_status(client.put("/v1/kv/a", "1"), {507}, {200, 201});
  });
  wait_for("the key has expired", [&] {
    return has_status(client.get("/v1/kv/login"), {404}, {200, 507});
  });
  for (const int id : {1, 2}) {
    CHECK(cluster.client(id).erase("/v1/kv/c/" + std::to_string(id)).status == 204);
  }
  CHECK(client.post("/v1/batch", R"([{"op":"delete","key":"c/3"}])").status == 200);
  CHECK(client.put("/v1/kv/a", "1").status == 507);

  CHECK(client.erase("/v1/kv?confirm=all").status == 200);
  wait_for(
      "writes resume", [&] { return has_status(client.put("/v1/kv/a", "1"), {201}, {507}); },
      3 * patience());
}

TEST_CASE("a key whose time is over is not served while no entry can be written",
          "[system][space]") {
  Cluster cluster(any_store());
  cluster.use_sync_shim();
  cluster.found(1);
  HttpClient client = cluster.client(1);
  REQUIRE(client.put("/v1/kv/lasting?ttl=1h", "x").status == 201);
  REQUIRE(client.put("/v1/kv/login?ttl=2", "ann-7Qz").status == 201);
  cluster.switch_disk(1, "full", true);
  wait_for("the key is not served", [&] { return client.get("/v1/kv/login").status != 200; });
  for (const char* target : {"/v1/kv/login", "/get?key=login&consistency=stale", "/v1/kv",
                             "/v1/kv?key=login", "/v1/kv/login?index=1"}) {
    CHECK(client.get(target).body.find("ann-7Qz") == std::string::npos);
  }
  CHECK(client.get("/v1/kv/lasting").body == "x");
  cluster.switch_disk(1, "full", false);
  wait_for("the key has expired", [&] {
    return has_status(client.get("/v1/kv/login"), {404}, {200, 507});
  });
}

// Catches files that shrink only if the newest writes happen to be deletions.
TEST_CASE("RocksDB returns the space of dead values among other writes", "[system][space]") {
  Cluster cluster("rocksdb", {"--snapshot-log-bytes=4MiB"});
  cluster.found(1);
  HttpClient client = cluster.client(1);
  const std::string value = incompressible(500'000);
  const std::string end = GENERATE("delete", "expire", "overwrite");
  INFO(end);
  constexpr int keys = 50;
  const auto key = [](int number) { return "/v1/kv/c/" + std::to_string(number); };
  for (int i = 0; i < keys; ++i) REQUIRE(client.put(key(i), value).status == 201);
  const auto stored = [&] { return bytes_in(cluster.data(1) / "kv"); };
  wait_for("the keys are in files", [&] { return stored() > 16'000'000; });
  for (int i = 5; i < keys; ++i) {
    const HttpReply reply = end == "delete"   ? client.erase(key(i))
                            : end == "expire" ? client.post(key(i) + "?op=touch&ttl=1", "")
                                              : client.put(key(i), "small");
    REQUIRE(reply.status / 100 == 2);
    for (const char* other : {"a", "b"}) REQUIRE(client.put(key(i) + other, "x").status == 201);
  }
  // 2.5 MB are live. After a rewrite during a pause above, up to 4 MiB may stay beside them.
  wait_for(
      "the files have shrunk", [&] { return stored() < 7'000'000; }, 2 * patience());
  CHECK(client.get(key(0)).body == value);
}

TEST_CASE("a refusal of an evictable key shows in the log", "[system][space][evict]") {
  Cluster cluster(any_store(), {"--max-data=1MiB"});
  cluster.found(1);
  HttpClient client = cluster.client(1);
  wait_for("the limit is in force",
           [&] { return client.get("/v1/status").json().at("bytes_max") != 0; });
  REQUIRE(client.put("/v1/kv/permanent", std::string(900'000, 'v')).status == 201);
  REQUIRE(client.put("/v1/kv/small?ttl=1h", std::string(100'000, 'v')).status == 201);
  CHECK(client.put("/v1/kv/large?ttl=1h", std::string(200'000, 'v')).status == 507);
  CHECK(client.put("/v1/kv/fits?ttl=1h", std::string(140'000, 'v')).status == 201);
  CHECK(client.get("/v1/kv/fits").status == 200);
  cluster.wait_logged(1, "node 1 has refused a write for lack of room");
}

// 42 MiB is the default limit in 256 MiB of memory.
TEST_CASE("a full cache catches up by snapshot within the memory of its default limit",
          "[system][space]") {
  Cluster cluster("memory", {"--max-data=42MiB", "--default-ttl=1h"});
  cluster.found();
  HttpClient client = cluster.client(1);
  const std::string value(500'000, 'v');
  int keys = 0;
  const auto write = [&] { client.put("/v1/kv/" + std::to_string(keys++), value); };
  const auto number = [&](const char* name) {
    return client.get("/v1/status").json().at(name).as_int64();
  };
  while (keys < 100) write();
  cluster.wait_ready(3);
  cluster.kill(3);
  const std::int64_t known = number("last_index");
  while (number("first_index") <= known + 1 && keys < 2000) write();
  cluster.restart(3);
  wait_for(
      "node 3 has caught up",
      [&] { return cluster.log(3).find("installed the snapshot") != std::string::npos; },
      3 * patience());
  const std::string status = read_all("/proc/" + read_all(cluster.data(3) / "LOCK") + "/status");
  const std::string field = "VmHWM:";
  CHECK(std::stoi(status.substr(status.find(field) + field.size())) < 256 * 1024);
}

}  // namespace system_test::space_cases
