// A kill leaves what was never synced in the page cache, where the next start reads it. Here the
// power fails afterwards. Catches a node that acts on such bytes without syncing them first.
#include <algorithm>
#include <catch2/catch.hpp>
#include <filesystem>
#include <future>

#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/document.hpp"
#include "tests/kvserver/system/write_load.hpp"

namespace system_test::power_cut_cases {

namespace {

void cut_power(Cluster& cluster, int id) {
  if (cluster.is_running(id)) cluster.kill(id);
  cluster.switch_disk(id, "power-cut", true);
}

bool is_in_write_ahead_log(const Cluster& cluster, const std::string& value) {
  const std::filesystem::directory_iterator files(cluster.data(1) / "log");
  return std::any_of(begin(files), end(files), [&](const std::filesystem::path& file) {
    return file.extension() == ".log" && read_all(file).find(value) != std::string::npos;
  });
}

void kill_between_write_and_sync(Cluster& cluster, const std::string& value) {
  // Nothing else is waiting for a sync once the leader has set its limit.
  wait_for("the limit is set", [&] {
    return cluster.client(1).get("/v1/status").body.find("\"bytes_max\":1048576") !=
           std::string::npos;
  });
  cluster.switch_disk(1, "stall", true);
  auto write = std::async(std::launch::async, [client = cluster.client(1), value]() mutable {
    return client.put("/v1/kv/key", value);
  });
  wait_for("the entry is written", [&] { return is_in_write_ahead_log(cluster, value); });
  cluster.kill(1);
  REQUIRE(write.get().status != 201);
  cluster.switch_disk(1, "stall", false);
}

}  // namespace

TEST_CASE("an entry that was never synced is lost by a power cut, unless a start has shown it",
          "[system][power-cut]") {
  const bool is_shown = GENERATE(false, true);
  Cluster cluster(any_store(), {"--max-data=1MiB"});
  cluster.use_sync_shim();
  cluster.found(1);
  const std::string value = "in the page cache";
  kill_between_write_and_sync(cluster, value);
  if (is_shown) {
    cluster.bring_back(1);
    REQUIRE(cluster.client(1).get("/v1/kv/key").body == value);
  }
  cut_power(cluster, 1);
  cluster.bring_back(1);
  REQUIRE(cluster.client(1).get("/v1/kv/key").status == (is_shown ? 200 : 404));
}

TEST_CASE("a start after a kill may lose power at any of its syncs", "[system][power-cut]") {
  Cluster cluster(any_store());
  cluster.use_sync_shim();
  cluster.found(1);
  Written written;
  for (int sync = 1;; ++sync) {
    INFO("the power failed in place of sync " << sync);
    const std::string key = "before-" + std::to_string(sync);
    REQUIRE(cluster.client(1).put("/v1/kv/" + key, key).status == 201);
    written.acknowledged[key] = key;
    cluster.kill(1);
    cluster.die_at_sync(1, sync);
    cluster.restart(1);
    bool is_ready = false;
    wait_for("the start ends", [&] {
      is_ready = cluster.client(1).get("/readyz").status == 200;
      return is_ready || !cluster.is_running(1);
    });
    cut_power(cluster, 1);
    cluster.die_at_sync(1, 0);
    cluster.bring_back(1);
    if (is_ready) break;
  }
  REQUIRE(written.acknowledged.size() > 5);  // Else the shim counts nothing.
  require_all_there(cluster, written);
}

TEST_CASE("no acknowledged write is lost when all are killed and then lose power",
          "[DU-03][system][power-cut]") {
  Cluster cluster(any_store(), {"--snapshot-log-bytes=64KiB"});
  cluster.use_sync_shim();
  cluster.found();
  const Words addresses{cluster.http(1), cluster.http(2), cluster.http(3)};
  WriteLoad load(addresses);
  for (const std::size_t writes_between : {0u, 1u, 100u}) {
    load.wait_more(200);
    for (const int id : {1, 2, 3}) cluster.kill(id);
    for (const int id : {1, 2, 3}) cluster.restart(id);
    load.wait_more(writes_between);
    for (const int id : {1, 2, 3}) cluster.pause(id);
    for (const int id : {1, 2, 3}) cut_power(cluster, id);
    for (const int id : {1, 2, 3}) cluster.restart(id);
    for (const int id : {1, 2, 3}) cluster.wait_ready(id);
  }
  require_all_there(cluster, load.stop());
}

}  // namespace system_test::power_cut_cases
