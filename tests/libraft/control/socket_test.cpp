// The control socket of a running node: its file, its limits, and that it never holds up the node.
#include <fcntl.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <boost/asio/post.hpp>
#include <boost/asio/use_future.hpp>
#include <deque>
#include <filesystem>
#include <fstream>
#include <future>
#include <libraft/file_snapshot.hpp>

#include "node/control/listener.hpp"
#include "tests/libraft/control/single_node.hpp"

namespace control_tests::sockets {

namespace fs = std::filesystem;
using Catch::Contains;

/// While it lives, the system refuses new threads, because their stacks are too large.
class NoThreads {
 public:
  NoThreads() {
    pthread_getattr_default_np(&before_);
    pthread_attr_t huge;
    pthread_attr_init(&huge);
    pthread_attr_setstacksize(&huge, std::size_t{1} << 60);
    pthread_setattr_default_np(&huge);
    pthread_attr_destroy(&huge);
  }
  ~NoThreads() {
    pthread_setattr_default_np(&before_);
    pthread_attr_destroy(&before_);
  }

 private:
  pthread_attr_t before_{};
};

/// Occupies a node's executor until release() or its end.
class Stall {
 public:
  explicit Stall(Node& node) {
    std::promise<void> begun;
    const std::future<void> has_begun = begun.get_future();
    boost::asio::post(node.executor(),
                      [begun = std::move(begun), end = end_.get_future()]() mutable {
                        begun.set_value();
                        end.wait();
                      });
    has_begun.wait();
  }
  void release() { end_ = {}; }

 private:
  std::promise<void> end_;
};

storage::FileDescriptor socket_in(const std::string& directory) {
  const storage::FileDescriptor folder(::open(directory.c_str(), O_PATH));
  storage::FileDescriptor socket(::socket(AF_UNIX, SOCK_STREAM, 0));
  const sockaddr_un address = control::address_in(folder);
  REQUIRE(::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
  REQUIRE(::listen(socket.get(), 4) == 0);
  return socket;
}

TEST_CASE("the socket is private, also with a long path, and a stop removes it", "[control]") {
  const test::Scratch scratch;
  const std::string directory = scratch / std::string(200, 'd');
  {
    Counter counter;
    const mode_t before = ::umask(0);
    Server server(alone_in(directory), counter);
    ::umask(before);
    server.execute("count");
    const fs::file_status socket = fs::status(directory + "/control");
    CHECK(socket.type() == fs::file_type::socket);
    CHECK(socket.permissions() == (fs::perms::owner_read | fs::perms::owner_write));
    CHECK_THAT(ask({"status", directory}).output, Contains("voter, leader, this node"));
    CHECK_THAT(ask({"metrics", directory}).output, Contains("\nraft_leader_id 1\n"));
  }
  CHECK_FALSE(fs::exists(directory + "/control"));
}

TEST_CASE("without the option a node has no socket", "[control]") {
  const test::Scratch scratch;
  ServerOptions options = alone_in(scratch / "node");
  options.control_socket = false;
  Counter counter;
  const Server server(options, counter);
  CHECK_FALSE(fs::exists(scratch / "node/control"));
}

TEST_CASE("a node replaces the socket that a killed process has left", "[control]") {
  const test::Scratch scratch;
  fs::create_directory(scratch / "node");
  socket_in(scratch / "node");
  Counter counter;
  Server server(alone_in(scratch / "node"), counter);
  server.execute("count");
  CHECK(ask({"snapshot", scratch / "node"}).code == Exit::done);
}

TEST_CASE("a node keeps the program's own 'control', warns, and runs", "[control]") {
  const test::Scratch scratch;
  const std::string path = scratch / "node/control";
  fs::create_directory(scratch / "node");
  storage::FileDescriptor listening;
  SECTION("a file") { std::ofstream(path) << "own"; }
  SECTION("a folder") { fs::create_directory(path); }
  SECTION("a link") { fs::create_symlink("nowhere", path); }
  SECTION("a socket that listens") { listening = socket_in(scratch / "node"); }
  const fs::file_type type = fs::symlink_status(path).type();
  Warnings warnings;
  ServerOptions options = alone_in(scratch / "node");
  options.node.log = warnings.sink();
  {
    Counter counter;
    CHECK(Server(options, counter).execute("count") == "1");
  }
  CHECK(fs::symlink_status(path).type() == type);
  CHECK_THAT(warnings.text(), Contains("raftctl cannot reach this node: cannot create " + path));
}

TEST_CASE("a node that gets no thread for raftctl warns, and runs", "[control]") {
  const test::Scratch scratch;
  Warnings warnings;
  ServerOptions options = alone_in(scratch / "node");
  options.node.log = warnings.sink();
  options.control_socket = GENERATE(false, true);
  Counter counter;
  Server server(options, counter);
  server.execute("count");
  {
    const NoThreads no_threads;
    if (options.control_socket) {
      CHECK(ask({"status", options.data_dir}).code == Exit::refused);
    } else {
      CHECK(server.node().open_control_socket() == nullptr);
    }
  }
  CHECK_THAT(warnings.text(), Contains("cannot start a thread for raftctl"));
  CHECK(fs::exists(scratch / "node/control") == options.control_socket);
  CHECK(server.execute("count") == "2");
}

TEST_CASE("the socket refuses a request that is malformed, too long or too slow", "[control]") {
  const test::Scratch scratch;
  Counter counter;
  const Server server(alone_in(scratch / "node"), counter);
  for (const std::string& bytes :
       {control::encode_request({"dance", "."}), control::encode_request({"inspect", "."}),
        control::encode_request({"status", std::string(control::message_bytes_max, 'd')}),
        std::string("status")}) {
    Channel channel = greeted(scratch / "node");
    channel.send(bytes);
    CHECK(reply_on(channel).code == Exit::usage);
  }
}

// Catches a stop that waits for a tool, and a tool that keeps its place after it has gone.
TEST_CASE("stalled backups fill the socket, but delay neither writes nor the stop", "[control]") {
  const test::Scratch scratch;
  const std::string directory = scratch / "node";
  std::vector<Channel> tools;
  Counter counter;
  counter.padding = std::size_t{2} << 20;
  {
    Server server(alone_in(directory), counter);
    server.execute("count");
    while (tools.size() < control::connections_max) {
      tools.push_back(greeted(directory));
      tools.back().send(control::encode_request({"backup", directory, "file"}));
      REQUIRE(tools.back().await_input(1min));
    }
    CHECK_THAT(ask({"status", directory}).why, Contains("serves 8 other commands"));
    CHECK(server.execute("count") == "2");
    tools.pop_back();
    wait_until([&] { return ask({"status", directory}).code == Exit::done; });
    for (const Channel& tool : tools) CHECK_FALSE(tool.is_closed());
  }
  for (const Channel& tool : tools) CHECK(tool.is_closed());
}

TEST_CASE("a stalled executor is reported, and takes no change for later", "[control]") {
  const test::Scratch scratch;
  const std::string directory = scratch / "node";
  ServerOptions options = alone_in(directory);
  options.control_socket = false;
  Counter counter;
  Server server(options, counter);
  server.execute("count");
  std::unique_ptr<ControlSocket> socket = server.node().open_control_socket();
  Stall stall(server.node());
  const Reply status = ask({"status", directory});
  CHECK(status.code == Exit::refused);
  CHECK_THAT(status.output, Contains("OUT OF DATE") && Contains("group 0: leader"));
  CHECK_THAT(ask({"metrics", directory}).output, Contains("\nraft_executor_stalled 1\n"));
  CHECK_THAT(ask({"snapshot", directory}).why, Contains("nothing was changed"));
  CHECK_THAT(ask({"status", directory, "--wait=0s"}).why, Contains("the time is up"));
  const Channel waiting = greeted(directory);
  waiting.send(control::encode_request({"status", directory}));
  socket.reset();
  stall.release();
  CHECK(server.execute("count") == "2");
  CHECK(server.status().counters.snapshots_taken == 0);
}

TEST_CASE("a call that a tool has abandoned ends safely after the socket", "[control]") {
  const test::Scratch scratch;
  const std::string directory = scratch / "node";
  ServerOptions options = alone_in(directory);
  options.control_socket = false;
  Counter counter;
  Server server(options, counter);
  server.execute("count");
  std::unique_ptr<ControlSocket> socket = server.node().open_control_socket({GroupId{}});
  std::promise<void> end;
  std::atomic<bool> is_reading = false;
  const auto block = [&, ended = end.get_future().share()] {
    is_reading = true;
    ended.wait();
    return true;
  };
  auto read = server.group().async_read(ReadLevel::stale, 5min, block, boost::asio::use_future);
  wait_until([&] { return is_reading.load(); });
  const Channel tool = greeted(directory);
  tool.send(control::encode_request({"backup", directory, "file"}));
  CHECK(test_support::holds_within(1min, [&] { return server.status().pending_reads > 1; }));
  socket.reset();
  end.set_value();
  CHECK(read.get());
  CHECK(server.execute("count") == "2");
}

TEST_CASE("the gate of a restart waits for a stored group to be started", "[control]") {
  const test::Scratch scratch;
  const std::string directory = scratch / "node";
  const GroupOptions shard{.group = {7}, .founding = bootstrap_alone()};
  for (const bool is_restart : {false, true}) {
    Counter counter;
    Server server(alone_in(directory), counter);
    CHECK(ask({"status", directory, "--wait=1m"}).why ==
          (is_restart ? "group 7 does not run on this node" : ""));
    CHECK(ask({"status", directory, "--wait=1m", "--group=0"}).code == Exit::done);
    server.node().start_group(shard, std::make_unique<Counter>()).value();
    CHECK(ask({"status", directory, "--wait=1m"}).code == Exit::done);
  }
}

// Catches a gate that takes the silence of a sleeping group for an absent voter, or the reverse.
TEST_CASE("the gate judges the voters of a hundred idle groups on each node", "[control]") {
  const test::Scratch scratch;
  std::deque<Counter> counters;
  std::deque<Server> servers;
  std::map<std::uint64_t, std::string> members;
  for (const std::uint64_t id : {1U, 2U, 3U}) {
    ServerOptions options = alone_in(scratch / std::to_string(id));
    options.id = id;
    if (id != 1) options.group.founding = join_through({members.at(1)});
    servers.emplace_back(options, counters.emplace_back()).execute("count");
    members[id] = servers.back().address();
  }
  for (std::uint64_t group = 1; group <= 100; ++group) {
    const GroupOptions shard{.group = {group}, .founding = bootstrap_with(members)};
    for (Server& each : servers)
      each.node().start_group(shard, std::make_unique<Counter>()).value();
  }
  const auto gate_says = [&](std::uint64_t id, const std::string& why) {
    Node& node = servers.at(id - 1).node();
    const auto sleeps = [&](GroupId group) { return node.group(group)->status().is_asleep; };
    wait_until([&] { return std::ranges::all_of(node.groups(), sleeps); });
    const std::string directory = scratch / std::to_string(id);
    wait_until([&] { return ask({"status", directory, "--wait=1m", "--healthy"}).why == why; });
  };
  for (const std::uint64_t id : {1U, 2U, 3U}) gate_says(id, "");
  servers.pop_back();
  for (const std::uint64_t id : {1U, 2U}) gate_says(id, "voter 3 is away");
}

TEST_CASE("failed snapshots and a held version are warnings and metrics", "[control]") {
  const test::Scratch scratch;
  const std::string directory = scratch / "node";
  ServerOptions options = alone_in(directory);
  options.group.machine_version = 5;
  options.group.hold_version = ClusterVersion{3, 4};
  struct : StateMachine {
    Bytes apply(const AppliedEntry&) override { return {}; }
    std::unique_ptr<SnapshotReader> capture() override {
      return fails ? failed_snapshot({Errc::storage_full, "no room"}) : snapshot_of("state");
    }
    Result<void> restore(SnapshotReader&) override { return {}; }
    std::atomic<bool> fails = true;
  } machine;
  Server server(options, machine);
  server.execute("count");
  CHECK(ask({"snapshot", directory}).code == Exit::refused);
  const Reply status = ask({"status", directory});
  CHECK(status.code == Exit::done);
  CHECK_THAT(status.output, Contains("cannot write a snapshot") &&
                                Contains(", version 4 (libraft 3)\n") &&
                                Contains("node 1 holds version 4"));
  for (const std::string sample : {"raft_snapshot_failing 1", "raft_version_held_back 1",
                                   R"(raft_cluster_version{part="machine"} 4)",
                                   R"(raft_member_accepted_version{peer="1",part="library"} 3)"}) {
    CHECK_THAT(ask({"metrics", directory}).output, Contains("\n" + sample + "\n"));
  }
  machine.fails = false;
  CHECK(ask({"snapshot", directory}).code == Exit::done);
  CHECK_THAT(ask({"status", directory}).output, !Contains("cannot write a snapshot"));
}

// Catches a backup that reads from a machine which the program has destroyed.
TEST_CASE("only a group whose machine outlives the socket can be backed up", "[control]") {
  const test::Scratch scratch;
  const std::string directory = scratch / "node";
  Counter counter;
  counter.padding = std::size_t{2} << 20;
  Server server(alone_in(directory), counter);
  server.execute("count");
  server.node()
      .start_group({.group = {7}, .founding = bootstrap_alone()}, std::make_unique<Counter>())
      .value();
  CHECK(ask({"backup", directory, "file"}).code == Exit::usage);
  CHECK(ask({"backup", directory, "file", "--group=8"}).code == Exit::usage);
  CHECK_THAT(ask({"backup", directory, "file", "--group=7"}).why, Contains("allows no backup"));

  Channel tool = greeted(directory);
  tool.send(control::encode_request({"backup", directory, "file", "--group=0"}));
  REQUIRE(tool.await_input(1min));
  server.node().async_stop_group({}, 1s, boost::asio::use_future).get();
  std::ofstream(scratch / "file") << reply_on(tool).output;
  CHECK(verify_backup(scratch / "file"));
}

}  // namespace control_tests::sockets
