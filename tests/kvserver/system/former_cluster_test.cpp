// Clients that hold ETags, lock numbers and watch positions of a cluster that a restore or a
// recovery has replaced. Catches a number that the new cluster gives out again.
#include <catch2/catch.hpp>
#include <fstream>

#include "tests/kvserver/system/cluster.hpp"

namespace system_test::former_cluster_cases {

namespace {

std::uint64_t index_of(const HttpReply& reply) {
  REQUIRE(reply.status / 100 == 2);
  return std::stoull(reply.headers.at("etag").substr(1));
}

/// Writes that the next cluster will not have. Returns the index of the last one.
std::uint64_t write_in_vain(const Cluster& cluster, int id) {
  std::uint64_t last = 0;
  for (int i = 0; i < 5; ++i) last = index_of(cluster.client(id).put("/v1/kv/price", "20"));
  return last;
}

/// `kept` has index `kept_at` in both clusters; `lost` is an index of the former one alone.
void check_clients_are_told(const Cluster& cluster, int id, std::uint64_t kept_at,
                            std::uint64_t lost) {
  HttpClient client = cluster.client(id);
  const std::string old = std::to_string(lost);
  const auto check_watchers = [&] {
    CHECK(client.get("/v1/watch?from=" + old).status == 410);
    CHECK(client.get("/v1/kv/absent?wait=1m&index=" + old).status == 410);
    CHECK(client.get("/v1/kv/kept?wait=1m&index=" + old).status == 200);  // At once.
  };
  check_watchers();
  CHECK(index_of(client.get("/v1/kv/kept")) == kept_at);
  for (int i = 0; i < 12; ++i) {
    CHECK(index_of(client.put("/v1/kv/price", "30")) > lost);
    CHECK(client.put("/v1/kv/price?cas=" + old, "21").status == 412);
  }
  check_watchers();
}

}  // namespace

TEST_CASE("a restored cluster gives out no index again, also if one backup is restored twice",
          "[system][offline]") {
  const TemporaryFolder folder;
  const auto file = folder.path() / "backup";
  Cluster first("memory");
  first.found(1);
  const std::uint64_t kept_at = index_of(first.client(1).put("/v1/kv/kept", "10"));
  std::ofstream(file, std::ios::binary) << first.client(1).get("/v1/snapshot").body;
  std::uint64_t lost = write_in_vain(first, 1);
  for (const char* store : {"rocksdb", "memory"}) {
    INFO(store);
    Cluster restored(store, {"--restore=" + file.native()});
    restored.found(1);
    check_clients_are_told(restored, 1, kept_at, lost);
    restored.kill(1);
    restored.start_again(1, "--bootstrap");
    restored.wait_ready(1);
    check_clients_are_told(restored, 1, kept_at, lost);
    lost = write_in_vain(restored, 1);
    CHECK(lost < std::uint64_t{1} << 53);  // JavaScript reads it exactly.
  }
}

TEST_CASE("a recovered cluster gives out no index again", "[system][offline]") {
  Cluster cluster(any_store());
  cluster.found();
  // The survivor replays a condition on an index.
  const std::uint64_t created = index_of(cluster.client(3).put("/v1/kv/kept", "9"));
  const std::uint64_t kept_at =
      index_of(cluster.client(3).put("/v1/kv/kept?cas=" + std::to_string(created), "10"));
  REQUIRE(cluster.client(3).get("/v1/kv/kept").body == "10");
  cluster.kill(3);
  const std::uint64_t lost = write_in_vain(cluster, 1);
  cluster.kill(1);
  cluster.kill(2);
  const TemporaryFolder folder;
  const std::string data = "--data=" + cluster.data(3).native();
  for (int times = 0; times < 2; ++times) {
    const Run run = run_server(folder, {"recover", data, "--keep=3", "--yes"});
    INFO(run.log);
    REQUIRE(run.ended == Ended{0, 0});
    CHECK(run_server(folder, {"inspect", data}).ended == Ended{0, 0});
  }
  cluster.bring_back(3);
  cluster.forget_data(1);
  cluster.start_new(1, cluster.join_flag());
  cluster.wait_ready(1);
  for (const int id : {1, 3}) check_clients_are_told(cluster, id, kept_at, lost);
}

}  // namespace system_test::former_cluster_cases
