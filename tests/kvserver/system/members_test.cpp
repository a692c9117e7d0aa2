// `--members`: all nodes have the same flags, and keep them for the life of the cluster.
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <catch2/catch.hpp>
#include <stdexcept>

#include "tests/kvserver/system/binaries.hpp"
#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/document.hpp"

namespace system_test::members_cases {

namespace {

using Catch::Contains;

constexpr Ended refused{78, 0};

/// Nodes 1 to 3 and their common flags. None is started yet.
struct Listed : Cluster {
  Listed() : Cluster("memory") {
    for (const int id : {3, 1, 2}) {
      place(id);
      members += (id == 3 ? "" : ",") + std::to_string(id) + "=" + raft(id);
      join += (id == 3 ? "" : ",") + http(id);
    }
  }

  void start_all(const Words& flags) {
    for (const int id : {1, 2, 3}) launch(id, flags);
    for (const int id : {1, 2, 3}) wait_ready(id);
  }

  Run run(const std::string& command, int id, Words flags) const {
    const TemporaryFolder folder;
    flags.insert(flags.begin(), {command, "--data=" + data(id).native()});
    Run done = run_server(folder, flags);
    UNSCOPED_INFO(done.log);
    return done;
  }

  std::string members = "--members=";
  std::string join = "--join=";
};

}  // namespace

TEST_CASE("listed nodes found a cluster, restart and take in another node", "[system][members]") {
  Listed cluster;
  cluster.start_all({cluster.members});
  REQUIRE(cluster.client(3).put("/v1/kv/kept", "x").status == 201);
  for (const int id : {1, 2, 3}) {
    wait_for("the HTTP address of node " + std::to_string(id) + " is known", [&] {
      const auto document = cluster.client(1).get("/v1/cluster").json();
      const auto& member = document.at("members").at(static_cast<std::size_t>(id - 1));
      return member.at("http").as_string() == cluster.http(id);
    });
  }
  for (const int id : {1, 2, 3}) cluster.kill(id);
  cluster.start_all({cluster.members, cluster.join});

  cluster.place(4);
  cluster.launch(4, {cluster.members});
  REQUIRE(cluster.wait_end(4) == Ended{2, 0});
  CHECK_THAT(cluster.log(4), Contains("list node 4 in --members; to join one, add --join"));
  cluster.launch(4, {cluster.members, cluster.join});
  cluster.wait_ready(4);
  cluster.kill(4);
  cluster.launch(4, {cluster.members});
  cluster.wait_ready(4);
  CHECK(cluster.client(4).get("/v1/kv/kept").body == "x");
}

// The node with the smallest id wrote the first entry. It must not do so again, even if it is the
// first to start after a full stop.
TEST_CASE("a listed node that lost its disk founds no second cluster", "[system][members]") {
  const int lost = GENERATE(1, 3);
  Listed cluster;
  cluster.start_all({cluster.members});
  REQUIRE(cluster.client(2).put("/v1/kv/kept", "x").status == 201);
  for (const int id : {1, 2, 3}) cluster.kill(id);
  cluster.forget_data(lost);
  const std::size_t old_log = cluster.log(lost).size();
  cluster.launch(lost, {cluster.members});
  wait_for("it waits for the others", [&] {
    return cluster.client(lost).get("/v1/status").body.find("refused") != std::string::npos;
  });
  for (const int id : {2, 4 - lost}) cluster.launch(id, {cluster.members});
  REQUIRE(cluster.wait_end(lost) == refused);
  const std::string log = cluster.log(lost).substr(old_log);
  CHECK_THAT(log, !Contains("created group"));
  CHECK_THAT(log, Contains("add --join=HOST:PORT") && Contains(" replace "));

  const Words flags{"--node=" + std::to_string(lost),
                    "--http=" + cluster.http(lost),
                    "--raft=" + cluster.raft(lost),
                    cluster.members,
                    cluster.join,
                    "--then-exit"};
  REQUIRE(cluster.run("replace", lost, flags).ended == Ended{0, 0});
  cluster.launch(lost, {cluster.members});
  cluster.wait_ready(lost);
  CHECK(cluster.client(lost).get("/v1/kv/kept").body == "x");
}

TEST_CASE("listed nodes keep their flags through a recovery and a restore", "[system][members]") {
  Listed cluster;
  const Words flags{cluster.members, cluster.join};
  cluster.start_all(flags);
  REQUIRE(cluster.client(2).put("/v1/kv/kept", "x").status == 201);
  const TemporaryFolder folder;
  write_all(folder.path() / "backup", cluster.client(2).get("/v1/snapshot").body);
  for (const int id : {1, 2, 3}) cluster.kill(id);
  for (const int id : {1, 3}) cluster.forget_data(id);
  REQUIRE(cluster.run("recover", 2, {"--keep=2", "--yes"}).ended == Ended{0, 0});
  cluster.launch(2, flags);
  cluster.wait_ready(2);
  cluster.launch(1, {cluster.members});
  REQUIRE(cluster.wait_end(1) == refused);
  CHECK_THAT(cluster.log(1), Contains("to join a cluster that exists"));
  for (const int id : {1, 3}) cluster.launch(id, flags);
  for (const int id : {1, 3}) cluster.wait_ready(id);
  CHECK(cluster.client(1).get("/v1/kv/kept").body == "x");

  for (const int id : {1, 2, 3}) cluster.kill(id);
  for (const int id : {1, 2, 3}) cluster.forget_data(id);
  // Only node 1 has the file.
  for (const int id : {3, 2, 1}) {
    const std::string file = folder.path() / (id == 1 ? "backup" : "absent");
    cluster.launch(id, {cluster.members, cluster.join, "--store=rocksdb", "--restore=" + file});
  }
  cluster.wait_ready(3);
  CHECK(cluster.client(3).get("/v1/kv/kept").body == "x");
}

TEST_CASE("a list that other nodes contradict ends the founder", "[system][members]") {
  Listed cluster;
  cluster.launch(2, {cluster.members});
  cluster.launch(1, {"--members=1=" + cluster.raft(1) + ",2=" + cluster.raft(2)});
  wait_for("a node ends", [&] { return cluster.running().size() < 2; });
  const int ended = cluster.is_running(1) ? 2 : 1;
  CHECK(cluster.wait_end(ended) == refused);
  CHECK_THAT(cluster.log(ended), Contains("the lists of members differ"));

  cluster.launch(2, {"--join=wait"});
  cluster.launch(1, {"--members=1=" + cluster.raft(1) + ",3=" + cluster.raft(2)});
  CHECK(cluster.wait_end(1) == Ended{2, 0});
  CHECK_THAT(cluster.log(1), Contains("instead of node 3"));
}

// `systemctl start` returns only then, and an operator starts one node after the other.
TEST_CASE("a founder reports its start before the others are up", "[system][members]") {
  const TemporaryFolder folder;
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  (folder.path() / "notify").native().copy(address.sun_path, sizeof address.sun_path - 1);
  const int systemd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (systemd < 0) throw std::runtime_error("cannot open a socket");
  REQUIRE(::bind(systemd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
  const Listed cluster;
  Command command;
  command.words = {kvserver_program(),          "--node=2",      "--http=" + cluster.http(2),
                   "--raft=" + cluster.raft(2), cluster.members, cluster.join};
  command.environment = {std::string("NOTIFY_SOCKET=") + address.sun_path};
  command.folder = folder.path();
  const Process process(command);
  wait_for("it is reported ready", [&] {
    std::array<char, 64> text{};
    return ::recv(systemd, text.data(), text.size() - 1, 0) > 0 &&
           std::string(text.data()) == "READY=1";
  });
  ::close(systemd);
}

}  // namespace system_test::members_cases
