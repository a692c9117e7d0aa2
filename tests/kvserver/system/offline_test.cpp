// What is left when most of a cluster is lost: the commands for stopped nodes, and backups.
#include <unistd.h>

#include <catch2/catch.hpp>
#include <fstream>

#include "tests/kvserver/system/cluster.hpp"
#include "tests/support/skip.hpp"

namespace system_test::offline_cases {

namespace {

constexpr int usage = 2;
constexpr int data_missing = 66;

/// `kvserver COMMAND --data=...` for a node of the cluster.
Run run_on(const Cluster& cluster, int id, const std::string& command, const Words& more = {}) {
  const TemporaryFolder folder;
  Words words = {command, "--data=" + cluster.data(id).native()};
  words.insert(words.end(), more.begin(), more.end());
  return run_server(folder, words);
}

bool mentions(const Run& run, const std::string& text) {
  return run.log.find(text) != std::string::npos;
}

}  // namespace

// Catches a last resort that loses what the survivor has, or lets a lost node back in.
TEST_CASE("one node of three goes on in a new cluster", "[system][offline]") {
  Cluster cluster(any_store(), {"--snapshot-log-bytes=4KiB"});
  cluster.found(3);
  for (int i = 0; i < 40; ++i) {
    const std::string key = "/v1/kv/k" + std::to_string(i);
    REQUIRE(cluster.client(3).put(key, std::string(500, 'v')).status == 201);
  }
  cluster.wait_ready(3);
  CHECK(run_on(cluster, 3, "inspect").ended == Ended{1, 0});  // It runs.
  cluster.kill(1);
  cluster.kill(2);
  cluster.kill(3);
  cluster.forget_data(1);

  const Run inspected = run_on(cluster, 3, "inspect");
  INFO(inspected.log);
  CHECK(inspected.ended == Ended{0, 0});
  CHECK(mentions(inspected, "node 3, instance"));
  CHECK(mentions(inspected, "nothing is wrong"));
  CHECK(inspected.log.find("members since") == inspected.log.rfind("members since"));
  const Run asked = run_on(cluster, 3, "recover", {"--keep=3"});
  CHECK(asked.ended == Ended{usage, 0});
  CHECK(mentions(asked, "acknowledged are lost"));
  CHECK(run_on(cluster, 3, "recover", {"--keep=2", "--yes"}).ended == Ended{78, 0});
  const Run recovered = run_on(cluster, 3, "recover", {"--keep=3", "--yes"});
  CHECK(mentions(recovered, "created cluster"));
  INFO(recovered.log);
  REQUIRE(recovered.ended == Ended{0, 0});

  cluster.bring_back(3);
  CHECK(cluster.client(3).get("/v1/kv/k39").body == std::string(500, 'v'));
  CHECK(cluster.client(3).put("/v1/kv/new", "x").status == 201);
  cluster.restart(2);  // With its old directory.
  cluster.wait_logged(2, "wrong cluster");
  cluster.kill(2);
  cluster.start_again(2, "--join=" + cluster.http(3));
  CHECK(cluster.wait_end(2) == Ended{78, 0});
  CHECK(cluster.role_of(2, 3).empty());
  cluster.forget_data(2);
  cluster.start_again(2, "--join=" + cluster.http(3));
  cluster.wait_voter(2);
}

// Catches an operator who picks a survivor with damaged keys, and then empties the others.
TEST_CASE("inspect and recover examine the keys on disk", "[system][offline]") {
  namespace fs = std::filesystem;
  Cluster cluster("rocksdb", {"--snapshot-log-bytes=4KiB"});
  cluster.found(1);
  REQUIRE(cluster.stop(1) == Ended{0, 0});
  const TemporaryFolder earlier;
  fs::copy(cluster.data(1), earlier.path(), fs::copy_options::recursive);
  cluster.bring_back(1);
  wait_for("the log is compacted", [&] {
    const HttpReply reply = cluster.client(1).put("/v1/kv/key", std::string(20'000, 'v'));
    if (!has_status(reply, {200, 201})) return false;
    const std::string status = cluster.client(1).get("/v1/status").body;
    const std::string field = R"("first_index":)";
    return std::stoi(status.substr(status.find(field) + field.size())) > 10;
  });
  REQUIRE(cluster.stop(1) == Ended{0, 0});
  REQUIRE(run_on(cluster, 1, "inspect").ended == Ended{0, 0});

  const auto check_refused = [&](const std::string& finding) {
    const Run inspected = run_on(cluster, 1, "inspect");
    INFO(inspected.log);
    CHECK(inspected.ended == Ended{74, 0});
    CHECK(mentions(inspected, finding));
    CHECK_FALSE(mentions(run_on(cluster, 1, "recover", {"--keep=1", "--yes"}), "created cluster"));
  };
  const auto take_earlier = [&](const std::string& name) {
    fs::remove_all(cluster.data(1) / name);
    fs::copy(earlier.path() / name, cluster.data(1) / name);
  };
  SECTION("a damaged table") {
    for (const auto& file : fs::directory_iterator(cluster.data(1) / "kv")) {
      if (file.path().extension() != ".sst") continue;
      std::fstream(file.path(), std::ios::in | std::ios::out).seekp(20) << "damage";
    }
    check_refused(".sst");
  }
  SECTION("a store that is older than the log's beginning") {
    take_earlier("kv");
    check_refused("but the log begins at");
  }
  SECTION("a store that is gone") {
    fs::remove_all(cluster.data(1) / "kv");
    check_refused("/kv is gone, but the log begins at");
  }
  SECTION("a store that is newer than the log's end") {
    take_earlier("log");
    take_earlier("identity");
    check_refused("but the log at");
  }
}

TEST_CASE("the offline commands explain themselves, and verify a backup", "[system][offline]") {
  const TemporaryFolder folder;
  for (const char* command : {"inspect", "recover"}) {
    const Run help = run_server(folder, {command, "--help"});
    CHECK(help.ended == Ended{0, 0});
    CHECK(mentions(help, std::string("kvserver ") + command + " --data=DIR"));
  }
  Cluster cluster("memory");
  cluster.found(1);
  const std::string backup = cluster.client(1).get("/v1/snapshot").body;
  const auto inspect = [&](const std::string& bytes) {
    std::ofstream(folder.path() / "backup", std::ios::binary) << bytes;
    return run_server(folder, {"inspect", "--data=backup"}).ended;
  };
  CHECK(inspect(backup) == Ended{0, 0});
  CHECK(inspect(backup.substr(0, backup.size() - 1)) == Ended{74, 0});
  CHECK(inspect("<html>") == Ended{74, 0});
}

// Catches files of root in a service's directory, which stop it in the middle of a disaster.
TEST_CASE("recover leaves the directory of another user alone", "[system][offline]") {
  Cluster cluster("memory");
  cluster.found(1);
  REQUIRE(cluster.stop(1) == Ended{0, 0});
  if (::chown((cluster.data(1) / "log").c_str(), 65534, 65534) != 0) {
    return test_support::report_skip("only root can give a data directory to another user");
  }
  const Run run = run_on(cluster, 1, "recover", {"--keep=1", "--yes"});
  CHECK(run.ended == Ended{77, 0});
  CHECK(mentions(run, "runuser -u nobody --"));
  const TemporaryFolder folder;
  const Run start = run_server(folder,
                               {"--node=1", "--http=127.0.0.1:0", "--raft=127.0.0.1:0",
                                "--data=" + cluster.data(1).native()},
                               true);
  CHECK(start.ended == Ended{77, 0});
  CHECK(mentions(start, "chown -R root " + cluster.data(1).native() + "\n"));
}

// Catches a backup that mixes moments, or that only the store that gave it understands.
TEST_CASE("a backup that was taken under writes begins a cluster with the other store",
          "[system][offline]") {
  const std::string store = any_store();
  const TemporaryFolder folder;
  const std::string file = (folder.path() / "backup").native();
  std::string backup;
  {
    Cluster cluster(store);
    cluster.found(1);
    HttpClient client = cluster.client(1);
    REQUIRE(client.put("/v1/kv/short?ttl=1000", "lived").status == 201);
    for (int i = 0; i < 200; ++i) {
      REQUIRE(client.put("/v1/kv/k" + std::to_string(i), std::string(20'000, 'a')).status == 201);
    }
    std::jthread writer([&cluster](const std::stop_token& stop) {
      HttpClient other = cluster.client(1);
      for (int i = 0; !stop.stop_requested(); i = (i + 1) % 200) {
        other.put("/v1/kv/k" + std::to_string(i), std::string(20'000, 'b'));
      }
    });
    const HttpReply reply = client.get("/v1/snapshot");
    REQUIRE(reply.status == 200);
    backup = reply.body;
  }
  std::ofstream(file, std::ios::binary) << backup;
  {
    Cluster restored(store == "memory" ? "rocksdb" : "memory", {"--restore=" + file});
    restored.found(1);
    HttpClient client = restored.client(1);
    const HttpReply lived = client.get("/v1/kv/short");
    CHECK(lived.body == "lived");
    CHECK(std::stoi(lived.headers.at("x-kv-ttl")) > 900);
    // The writer went from key to key, so the new values are the first ones at any moment.
    std::string values;
    for (int i = 0; i < 200; ++i) {
      values += client.get("/v1/kv/k" + std::to_string(i)).body.substr(0, 1);
    }
    CHECK(values.size() == 200);
    CHECK(values.find("ab") == std::string::npos);
    CHECK(client.put("/v1/kv/k0", "new").status == 200);
    restored.kill(1);
    std::filesystem::remove(file);
    restored.start_again(1, "--bootstrap");
    restored.wait_ready(1);
    CHECK(restored.client(1).get("/v1/kv/k0").body == "new");
  }
}

TEST_CASE("what is no whole backup founds nothing", "[system][offline]") {
  const TemporaryFolder folder;
  const auto file = folder.path() / "backup";
  if (GENERATE(false, true)) std::ofstream(file) << "these are no keys";
  const Run run = run_server(folder, {"--http=127.0.0.1:0", "--raft=127.0.0.1:0", "--node=1",
                                      "--bootstrap", "--restore=" + file.native()});
  INFO(run.log);
  CHECK(run.ended == Ended{data_missing, 0});
  CHECK(mentions(run, file.native()));
  CHECK_FALSE(std::filesystem::exists(folder.path() / "data"));
}

}  // namespace system_test::offline_cases
