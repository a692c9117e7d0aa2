// What a cluster remembers of a write with an Idempotency-Key, on every node and across restarts.
#include <catch2/catch.hpp>
#include <future>

#include "tests/kvserver/system/cluster.hpp"

namespace system_test::repetition_cases {

namespace {

HttpReply post_once(Cluster& cluster, int id, const std::string& key, const std::string& target,
                    const std::string& body = {}) {
  return cluster.client(id).request("POST", target, body, {{"Idempotency-Key", key}});
}

double oldest_session(Cluster& cluster, int id) {
  const std::string page = cluster.client(id).get("/metrics").body;
  const std::string name = "\nkv_oldest_session_seconds ";
  const std::size_t at = page.find(name);
  REQUIRE(at != std::string::npos);
  return std::stod(page.substr(at + name.size()));
}

}  // namespace

TEST_CASE("a used Idempotency-Key refuses other requests on all nodes, also after snapshots",
          "[system][retry]") {
  Cluster cluster(any_store(), {"--snapshot-log-bytes=4KiB"});
  cluster.found(1);
  const std::string batch = R"([{"op":"incr","key":"n"},{"op":"put","key":"b","value":"1"}])";
  REQUIRE(post_once(cluster, 1, "client:1", "/v1/kv/a", "1").status == 201);
  const HttpReply first = post_once(cluster, 1, "4f1c-77", "/v1/batch", batch);
  REQUIRE(first.status == 200);
  const auto check = [&](int id) {
    const HttpReply refused = post_once(cluster, id, "client:1", "/v1/kv/other", "1");
    CHECK(refused.status == 422);
    CHECK(refused.body.find(R"("code":"key_reused")") != std::string::npos);
    CHECK(post_once(cluster, id, "4f1c-77", "/v1/batch", R"([{"op":"incr","key":"n"}])").status ==
          422);
    CHECK(post_once(cluster, id, "client:1", "/v1/kv/a", "1").status == 201);
    CHECK(post_once(cluster, id, "4f1c-77", "/v1/batch", batch).body == first.body);
    CHECK(cluster.client(id).get("/v1/kv/other").status == 404);
    CHECK(cluster.client(id).get("/v1/kv/n").body == "1");
  };
  check(1);
  wait_for("the log is compacted", [&] {
    return has_status(cluster.client(1).put("/v1/kv/filler", std::string(5000, 'v')), {200, 201}) &&
           cluster.client(1).get("/v1/status").json().at("first_index").as_int64() > 15;
  });
  cluster.kill(1);
  cluster.bring_back(1);
  check(1);
  cluster.start_new(2, cluster.join_flag());
  cluster.wait_ready(2);
  check(2);
  wait_for("node 2 is fit to lead", [&] {
    return has_status(cluster.client(1).post("/v1/cluster/leader", R"({"to":2})"), {204}, {409});
  });
  check(2);
  wait_for("the metric shows the age of the sessions",
           [&] { return oldest_session(cluster, 2) > 0; });
}

// Catches a node that takes the cluster for one of version 1 because it has not yet heard from it.
TEST_CASE("an Idempotency-Key that a joining node has used refuses other requests",
          "[system][retry]") {
  Cluster cluster(any_store());
  cluster.found(1);
  cluster.start_new(2, "--join=wait");
  wait_for("node 2 listens", [&] { return cluster.client(2).get("/livez").status == 200; });
  auto first = std::async(std::launch::async, [address = cluster.http(2)] {
    HttpClient client(address, 6 * patience());
    HttpReply reply;
    do {  // Until its group runs, the node refuses at once.
      reply = client.put("/v1/kv/a?timeout=5m", "1", {{"Idempotency-Key", "client:1"}});
    } while (reply.status == 503);
    return reply;
  });
  std::this_thread::sleep_for(std::chrono::milliseconds(500));  // Lets the write arrive first.
  const std::string member =
      R"({"id":2,"raft":")" + cluster.raft(2) + R"(","http":")" + cluster.http(2) + R"("})";
  wait_for("node 2 is added", [&] {
    return has_status(cluster.client(1).post("/v1/cluster/members", member), {201}, {409});
  });
  REQUIRE(first.get().status == 201);
  CHECK(post_once(cluster, 1, "client:1", "/v1/kv/other", "1").status == 422);
}

// A follower gives a session to each write that has none.
TEST_CASE("a value that was read by writes leaves the cluster with its key", "[system][retry]") {
  Cluster cluster(any_store());
  cluster.found(2);
  const int follower = cluster.some_follower();
  const std::string value = "secret" + std::string(100'000, 'v');
  REQUIRE(cluster.client(1).put("/v1/kv/doc", value).status == 201);
  const std::string touch = "/v1/kv/doc?op=touch&ttl=600";
  for (const int id : {1, 2, 1}) CHECK(post_once(cluster, id, "web:1", touch).body == value);
  CHECK(cluster.client(follower).post(touch, "").body == value);
  CHECK(cluster.client(follower).post("/v1/batch", R"([{"op":"get","key":"doc"}])").status == 200);
  REQUIRE(cluster.client(1).erase("/v1/kv/doc").status == 204);
  for (const int id : {1, 2}) {
    const HttpReply backup = cluster.client(id).get("/v1/snapshot");
    CHECK(backup.status == 200);
    CHECK(backup.body.size() < 2000);
    CHECK(backup.body.find("secret") == std::string::npos);
  }
}

}  // namespace system_test::repetition_cases
