// Comparing and healing on real processes and real files. Catches a node that serves or passes on
// rotten data, one that needs an operator, and a repair that other nodes' clients notice.
#include <atomic>
#include <catch2/catch.hpp>
#include <fstream>

#include "tests/kvserver/system/browser.hpp"
#include "tests/kvserver/system/cluster.hpp"

namespace system_test::healing_cases {
namespace {

namespace fs = std::filesystem;

constexpr int keys = 60;

std::string path_of(int key) { return "/v1/kv/" + std::to_string(key % keys); }
std::string value_of(int key) { return std::string(5000, 'v') + std::to_string(key % keys); }

std::vector<fs::path> files_in(const fs::path& folder, const std::string& part) {
  std::vector<fs::path> files;
  std::error_code ignored;
  for (const auto& file : fs::directory_iterator(folder, ignored)) {
    if (file.path().filename().native().find(part) != std::string::npos) files.push_back(file);
  }
  return files;
}

void rot(const fs::path& file) {
  std::fstream(file, std::ios::in | std::ios::out).seekp(20) << "damage";
}

// Until all stores have tables, and no log reaches back to its beginning.
void fill(Cluster& cluster) {
  wait_for("the newest version", [&] {
    const auto status = cluster.client(1).get("/v1/status").json();
    return status.at("cluster_version") == status.at("max_version");
  });
  for (int key = 0; key < keys; ++key) {
    REQUIRE(cluster.client(1).put(path_of(key), value_of(key)).status == 201);
  }
  for (const int id : cluster.running()) {
    wait_for("the log is compacted", [&] {
      cluster.client(1).put("/v1/kv/filler", value_of(0));
      return cluster.client(id).get("/v1/status").json().at("first_index").as_int64() > 10;
    });
  }
}

void require_healed(Cluster& cluster, int id) {
  const auto is_healed = [&] {
    REQUIRE(cluster.is_running(id));
    const std::string verdict = cluster.client(id).post("/v1/cluster/compare", "").body;
    return verdict.find(R"("verdict":"equal","differing":[],"absent":[])") != std::string::npos;
  };
  wait_for("all nodes are equal again", is_healed, 3 * patience());
  cluster.wait_ready(id);
  CHECK_THAT(
      cluster.client(id).get("/metrics").body,
      Catch::Contains("\nraft_healing 0\n") && !Catch::Contains("\nraft_healings_total 0\n"));
  for (int key = 0; key < keys; ++key) {
    REQUIRE((cluster.client(id).get(path_of(key) + "?consistency=stale").body == value_of(key)));
  }
}

/// Writes and reads at one node without retries, and keeps the first failure.
class StrictClient {
 public:
  explicit StrictClient(const std::string& address)
      : thread_([this, address](const std::stop_token& stop) { run(address, stop); }) {}

  int rounds() const { return rounds_; }
  std::string stop() {
    thread_ = {};
    return failure_;
  }

 private:
  void run(const std::string& address, const std::stop_token& stop) {
    HttpClient client(address, 4 * patience());
    for (; !stop.stop_requested(); ++rounds_) {
      const HttpReply put = client.put("/v1/kv/" + address + "?timeout=30s", "written");
      const HttpReply got = client.get(path_of(rounds_) + "?timeout=30s");
      if (failure_.empty() && put.status / 100 != 2) failure_ = "PUT: " + put.body + put.error;
      if (failure_.empty() && got.body != value_of(rounds_))
        failure_ = "GET: " + got.body + got.error;
    }
  }

  std::atomic<int> rounds_ = 0;
  std::string failure_;
  std::jthread thread_;
};

const Words small_log = {"--snapshot-log-bytes=64KiB"};

}  // namespace

TEST_CASE("a follower and then a leader with a rotten store heal under load", "[system][healing]") {
  Cluster cluster("rocksdb", small_log);
  cluster.found();
  fill(cluster);
  for (const bool leads : {false, true}) {
    const int victim = leads ? cluster.wait_leader() : cluster.some_follower();
    CAPTURE(leads, victim);
    const int other = victim % 3 + 1;
    StrictClient first(cluster.http(other));
    StrictClient second(cluster.http(other % 3 + 1));
    const fs::path kept = cluster.data(victim) / "kv.damaged";
    fs::remove_all(kept);
    // A table may be merged away before it is read.
    wait_for(
        "the damage is found",
        [&] {
          if (fs::exists(kept)) return true;
          for (const fs::path& table : files_in(cluster.data(victim) / "kv", ".sst")) rot(table);
          cluster.client(other).post("/v1/cluster/compare", "");
          return fs::exists(kept);
        },
        3 * patience());
    require_healed(cluster, victim);
    CHECK_FALSE(files_in(kept, ".sst").empty());
    cluster.wait_logged(victim, ".sst");
    wait_for("both have worked", [&] { return first.rounds() > 10 && second.rounds() > 10; });
    CHECK(first.stop().empty());
    CHECK(second.stop().empty());
  }
}

TEST_CASE("a node whose store does not open waits for its peers, and heals", "[system][healing]") {
  Cluster cluster("rocksdb", small_log);
  cluster.found();
  fill(cluster);
  for (const int id : {3, 2, 1}) REQUIRE(cluster.stop(id) == Ended{0, 0});
  const fs::path store = cluster.data(3) / "kv";
  SECTION("a rotten manifest") { rot(files_in(store, "MANIFEST").at(0)); }
  SECTION("a missing table") { fs::remove(files_in(store, ".sst").at(0)); }
  SECTION("a missing list of files") { fs::remove(store / "CURRENT"); }
  for (int start = 0; start < 2; ++start) {
    if (start != 0) cluster.kill(3);
    cluster.restart(3);
    wait_for("it says that it heals", [&] {
      REQUIRE(cluster.is_running(3));
      return cluster.client(3).get("/readyz").body.find("[-]storage healing") != std::string::npos;
    });
    const HttpReply read = cluster.client(3).get(path_of(0) + "?consistency=stale");
    CHECK(read.status == 503);
    CHECK(read.json().at("code") == "healing");
  }
  for (const int id : {1, 2}) cluster.restart(id);
  require_healed(cluster, 3);
  CHECK_FALSE(files_in(cluster.data(3) / "kv.damaged", "MANIFEST").empty());
}

TEST_CASE("the dashboard tells that its node heals, and what it waits for", "[system][ui]") {
  Cluster cluster("rocksdb", small_log);
  cluster.found();
  fill(cluster);
  for (const int id : {3, 2, 1}) REQUIRE(cluster.stop(id) == Ended{0, 0});
  fs::remove(cluster.data(3) / "kv/CURRENT");
  cluster.restart(3);
  wait_for("it answers", [&] { return cluster.client(3).get("/ui").status == 200; });
  Browser browser;
  browser.open("http://" + cluster.http(3) + "/ui");
  browser.wait_text("#health", "Node 3 is healing");
  browser.wait_text("#problems", "Waiting for the snapshot of a sound member");
  for (const int id : {1, 2}) cluster.restart(id);
  browser.wait_text("#health", "Healthy.");
}

// With node 3 away, no comparison can confirm the only other copy.
TEST_CASE("a healing that stalls says why, and the other nodes show it", "[system][healing]") {
  Cluster cluster("rocksdb", small_log);
  cluster.found();
  fill(cluster);
  for (const int id : {3, 2}) REQUIRE(cluster.stop(id) == Ended{0, 0});
  fs::remove(cluster.data(2) / "kv/CURRENT");
  cluster.restart(2);
  for (const char* page : {"/readyz", "/v1/status"}) {
    wait_for("the refusal of node 1 is shown", [&] {
      return cluster.client(2).get(page).body.find("no snapshot from node 1") != std::string::npos;
    });
  }
  wait_for("node 1 knows it", [&] {
    return cluster.client(1).get("/v1/cluster").body.find(R"("health":"healing")") !=
           std::string::npos;
  });
  cluster.restart(3);
  require_healed(cluster, 2);
}

TEST_CASE("a node that has lost its store heals into a new one on disk", "[system][healing]") {
  Cluster cluster("rocksdb", small_log);
  cluster.found();
  fill(cluster);
  REQUIRE(cluster.stop(3) == Ended{0, 0});
  const fs::path store = cluster.data(3) / "kv";
  fs::remove_all(store);
  SECTION("but not beside a disk that is not mounted") {
    fs::create_symlink(cluster.data(3) / "unmounted" / "kv", store);
    cluster.restart(3);
    CHECK(cluster.wait_end(3) == Ended{74, 0});
    fs::remove(store);
  }
  SECTION("at once") {}
  cluster.restart(3);
  require_healed(cluster, 3);
  CHECK_FALSE(files_in(store, "MANIFEST").empty());
}

TEST_CASE("the only copy of the data is never set aside", "[system][healing]") {
  Cluster cluster("rocksdb", small_log);
  cluster.found(1);
  fill(cluster);
  REQUIRE(cluster.stop(1) == Ended{0, 0});
  rot(files_in(cluster.data(1) / "kv", "MANIFEST").at(0));
  cluster.restart(1);
  CHECK(cluster.wait_end(1) == Ended{74, 0});
  CHECK_FALSE(fs::exists(cluster.data(1) / "kv.damaged"));
}

TEST_CASE("the store of another cluster is refused with advice that helps", "[system][healing]") {
  Cluster ours("rocksdb");
  Cluster theirs("rocksdb");
  for (Cluster* cluster : {&ours, &theirs}) {
    cluster->found(1);
    for (int key = 0; key < (cluster == &ours ? 20 : 1); ++key) {
      REQUIRE(cluster->client(1).put("/v1/kv/" + std::to_string(key), "x").status == 201);
    }
    REQUIRE(cluster->stop(1) == Ended{0, 0});
  }
  fs::remove_all(ours.data(1) / "kv");
  fs::rename(theirs.data(1) / "kv", ours.data(1) / "kv");
  ours.restart(1);
  constexpr int identity_refused = 78;
  CHECK(ours.wait_end(1) == Ended{identity_refused, 0});
  CHECK_THAT(ours.log(1), Catch::Contains("put back this node's own store") &&
                              Catch::Contains(" replace ") &&
                              !Catch::Contains("instead of --join"));
}

TEST_CASE("nodes compare their data by themselves, and leadership follows priority",
          "[system][healing]") {
  Cluster cluster("memory", {"--compare-every=1s"});
  cluster.found();
  REQUIRE(cluster.client(1).put("/v1/kv/key?ttl=1h", "value").status == 201);
  REQUIRE(cluster.stop(3) == Ended{0, 0});
  cluster.start_again(3, "--priority=2");
  wait_for(
      "node 3 leads", [&] { return cluster.wait_leader() == 3; }, 3 * patience());
  for (const int id : {1, 2, 3}) {
    wait_for(
        "a comparison has ended",
        [&] {
          const std::string status = cluster.client(id).get("/v1/status").body;
          REQUIRE(status.find(R"("differing":[)") == status.find(R"("differing":[])"));
          return status.find(R"("equal","differing":[],"absent":[])") != std::string::npos;
        },
        3 * patience());
  }
}

}  // namespace system_test::healing_cases
