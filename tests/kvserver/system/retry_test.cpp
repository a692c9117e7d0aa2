// Writes that are sent again because nobody knows what came of them. Catches a write that is
// executed twice, or whose second answer differs from its first, on the way from one node to
// another.
#include <atomic>
#include <catch2/catch.hpp>
#include <map>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>
#include <vector>

#include "tests/kvserver/system/cluster.hpp"

namespace system_test::retry_cases {

namespace {

HttpReply put_once(const Cluster& cluster, int id, const std::string& value, int sequence) {
  return cluster.client(id).put("/v1/kv/once?timeout=2s", value,
                                {{"Idempotency-Key", "writer:" + std::to_string(sequence)}});
}

// Sends it to one node after the other until one knows the answer.
HttpReply put_until_known(Cluster& cluster, const std::string& value, int sequence) {
  HttpReply reply;
  int id = sequence;
  wait_for("write " + std::to_string(sequence) + " is answered", [&] {
    id = id % 3 + 1;
    reply = put_once(cluster, id, value, sequence);
    return has_status(reply, {200, 201});
  });
  return reply;
}

// Clients that write to one node each without a pause, and never ask twice.
class Writers {
 public:
  Writers(const Cluster& cluster, const std::vector<int>& nodes) {
    for (const int id : nodes) {
      for (int i = 0; i < 4; ++i) {
        const std::string key = std::to_string(id) + "-" + std::to_string(i);
        threads_.emplace_back(
            [this, key, client = cluster.client(id)](const std::stop_token& stop) mutable {
              write(key, client, stop);
            });
      }
    }
  }

  void wait_more(int count) const {
    const int goal = done_ + count;
    wait_for("writes are answered", [&] { return done_ >= goal; });
  }
  // How often each key was written, and the errors that came back.
  std::pair<std::map<std::string, int>, std::vector<std::string>> stop() {
    threads_.clear();
    return {written_, errors_};
  }

 private:
  void write(const std::string& key, HttpClient& client, const std::stop_token& stop) {
    for (int count = 1; !stop.stop_requested(); ++count) {
      const HttpReply reply = client.put("/v1/kv/" + key, std::to_string(count));
      const std::lock_guard lock(mutex_);
      written_[key] = count;
      ++done_;
      if (reply.status / 100 == 2) continue;
      errors_.push_back(std::to_string(reply.status) + " " + reply.body);
      return;
    }
  }

  std::atomic<int> done_{0};
  std::mutex mutex_;
  std::map<std::string, int> written_;
  std::vector<std::string> errors_;
  std::vector<std::jthread> threads_;
};

}  // namespace

// Everyone who wrote saw errors until another node led, and one more for each write on its way.
TEST_CASE("the end of a leader is no error to the clients of other nodes", "[system][retry]") {
  Cluster cluster(any_store());
  cluster.found();
  for (const bool is_killed : {true, false}) {
    const int leader = cluster.wait_leader();
    std::vector<int> others = cluster.running();
    std::erase(others, leader);
    Writers writers(cluster, others);
    writers.wait_more(200);
    if (is_killed) {
      cluster.kill(leader);
    } else {
      CHECK(cluster.stop(leader) == Ended{0, 0});
    }
    writers.wait_more(200);
    const auto [written, errors] = writers.stop();
    CHECK(errors == std::vector<std::string>{});
    // The version of a key counts how often it was written in all.
    for (const auto& [key, count] : written) {
      const HttpReply last = cluster.client(others.front()).get("/v1/kv/" + key);
      CHECK(last.body == std::to_string(count));
      CHECK(last.headers.at("x-kv-version") == std::to_string(count));
      CHECK(cluster.client(others.front()).erase("/v1/kv/" + key).status == 204);
    }
    cluster.bring_back(leader);
  }
}

TEST_CASE("a write that is repeated on another node after the leader died is executed once",
          "[bug-47][system][retry]") {
  Cluster cluster(any_store());
  cluster.found();
  const int leader = cluster.wait_leader();
  const HttpReply first = put_once(cluster, leader, "mine", 1);
  REQUIRE(first.status == 201);
  REQUIRE(cluster.client(leader).put("/v1/kv/once", "another's").status == 200);
  cluster.kill(leader);
  for (const int id : cluster.running()) {
    HttpReply again;
    wait_for("the repetition is answered", [&] {
      again = put_once(cluster, id, "mine", 1);
      return !is_delayed(again);
    });
    CHECK(again.status == first.status);
    CHECK(again.headers.at("etag") == first.headers.at("etag"));
    CHECK(cluster.client(id).get("/v1/kv/once").body == "another's");
  }
  CHECK(put_until_known(cluster, "mine again", 2).status == 200);
  CHECK(cluster.client(cluster.wait_leader()).get("/v1/kv/once").headers.at("x-kv-version") == "3");
}

// The version of a key counts its changes: it tells how often each write was executed in all.
TEST_CASE("writes that are repeated until they are answered are executed once each",
          "[bug-47][system][retry]") {
  Cluster cluster(any_store());
  cluster.found();
  std::atomic<int> written{0};
  std::atomic<int> wrong_status{0};
  std::jthread writer([&](const std::stop_token& stop) {
    for (int id = 1; !stop.stop_requested();) {
      const int sequence = written + 1;
      const HttpReply reply = put_once(cluster, id, std::to_string(sequence), sequence);
      if (reply.status == 200 || reply.status == 201) {
        written = sequence;
      } else if (!is_delayed(reply)) {
        wrong_status = reply.status;
      }
      id = id % 3 + 1;
    }
  });
  for (int round = 0; round < 3; ++round) {
    const int before = written;
    wait_for("writes go on", [&] { return written >= before + 50; });
    const int leader = cluster.wait_leader();
    cluster.kill(leader);
    cluster.bring_back(leader);
  }
  writer.request_stop();
  writer.join();
  REQUIRE(wrong_status == 0);
  const int next = written + 1;  // It may have been sent, but not answered.
  put_until_known(cluster, std::to_string(next), next);
  const HttpReply last = cluster.client(cluster.wait_leader()).get("/v1/kv/once");
  CHECK(last.body == std::to_string(next));
  CHECK(last.headers.at("x-kv-version") == std::to_string(next));
}

}  // namespace system_test::retry_cases
