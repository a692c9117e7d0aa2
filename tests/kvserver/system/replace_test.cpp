// `kvserver replace`: a node with damaged or lost files comes back under its id.
#include <catch2/catch.hpp>
#include <csignal>
#include <fstream>

#include "tests/kvserver/system/binaries.hpp"
#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/document.hpp"
#include "tests/kvserver/system/ports.hpp"
#include "tests/support/skip.hpp"

namespace system_test::replace_cases {

namespace {

namespace fs = std::filesystem;

/// The command that the node's last message advises.
std::string advised_command(const Cluster& cluster, int id) {
  const std::string log = cluster.log(id);
  const std::string lead = "and keeps its files: ";
  const std::size_t at = log.rfind(lead);
  INFO(log);
  REQUIRE(at != std::string::npos);
  return log.substr(at + lead.size(), log.find_first_of(";\n", at) - at - lead.size());
}

/// As an operator pastes it, in the folder where the nodes run.
Command in_shell(const Cluster& cluster, int id, const std::string& line) {
  Command command;
  command.words = {"/bin/sh", "-c", "exec " + line};
  command.folder = cluster.data(id).parent_path().parent_path();
  command.log = command.folder / "replace.log";
  return command;
}

void damage(const fs::path& file) {
  std::fstream(file, std::ios::in | std::ios::out).seekp(20) << "damage";
}

std::vector<fs::path> kept_folders(const Cluster& cluster, int id) {
  std::vector<fs::path> folders;
  for (const auto& entry : fs::directory_iterator(cluster.data(id))) {
    if (entry.path().filename().native().starts_with("replaced-")) folders.push_back(entry);
  }
  return folders;
}

Run replace(const Cluster& cluster, int id, const fs::path& data, const Words& more = {}) {
  const TemporaryFolder folder;
  Words words{"replace",
              "--node=" + std::to_string(id),
              "--data=" + data.native(),
              "--http=127.0.0.1:0",
              "--raft=127.0.0.1:0",
              "--then-exit"};
  if (more.empty() || !more.front().starts_with("--join-timeout"))
    words.push_back("--join-timeout=300ms");
  words.insert(words.end(), more.begin(), more.end());
  Run run = run_server(folder, words);
  UNSCOPED_INFO(run.log << cluster.log(1));
  return run;
}

/// Sends the signal to a replacement as soon as it has logged `line`.
std::optional<Ended> interrupt_replace(const Cluster& cluster, int id, const std::string& flag,
                                       const std::string& line, int signal) {
  const TemporaryFolder folder;
  Command command;
  command.words = {kvserver_program(),
                   "replace",
                   "--then-exit",
                   "--node=" + std::to_string(id),
                   "--data=" + cluster.data(id).native(),
                   "--http=127.0.0.1:0",
                   "--raft=127.0.0.1:0",
                   flag};
  command.folder = folder.path();
  command.log = folder.path() / "log";
  Process process(command);
  wait_for("it logs " + line,
           [&] { return read_all(command.log).find(line) != std::string::npos; });
  process.send(signal);
  return process.wait(patience());
}

}  // namespace

TEST_CASE("the command that a damaged node names replaces it", "[system][replace]") {
  const std::string store = any_store();
  Cluster cluster(store);
  cluster.found();
  REQUIRE(cluster.client(1).put("/v1/kv/kept", "x").status == 201);

  // The founder, still with its flag. It finds the others in its log, and goes on as the node.
  cluster.kill(1);
  damage(cluster.data(1) / "identity");
  const std::string identity = read_all(cluster.data(1) / "identity");
  cluster.start_again(1, "--bootstrap");
  REQUIRE(cluster.wait_end(1) == Ended{74, 0});
  const Process first(in_shell(cluster, 1, advised_command(cluster, 1)));
  wait_for("node 1 is ready", [&] { return cluster.client(1).get("/readyz").status == 200; });
  CHECK(cluster.client(1).get("/v1/kv/kept?consistency=stale").body == "x");
  CHECK(read_all(kept_folders(cluster, 1).at(0) / "identity") == identity);
  CHECK(fs::exists(cluster.data(1) / "kv") == (store == "rocksdb"));

  // Without its log it needs --join. It exits, and is started as usual.
  cluster.kill(2);
  const bool is_lost = store == "memory";
  if (is_lost) cluster.forget_data(2);
  if (!is_lost) std::ofstream(cluster.data(2) / "log" / "CURRENT") << "MANIFEST-999999\n";
  cluster.start_again(2, "--join=" + cluster.http(3));
  CHECK(cluster.wait_end(2).code > 2);
  Process second(in_shell(cluster, 2, advised_command(cluster, 2) + " --then-exit"));
  REQUIRE(second.wait(2 * patience()) == Ended{0, 0});
  cluster.bring_back(2);
  CHECK(cluster.client(2).get("/v1/kv/kept?consistency=stale").body == "x");
  CHECK(kept_folders(cluster, 2).size() == 1);
  CHECK(cluster.client(3).get("/v1/cluster").json().at("members").as_array().size() == 3);
}

TEST_CASE("a replacement that has moved the files can be repeated", "[system][replace]") {
  Cluster cluster("rocksdb");
  cluster.found();
  cluster.kill(1);
  const fs::path kept = cluster.data(1) / "replaced-20260101T000000Z";
  const std::vector<fs::directory_entry> files(fs::directory_iterator(cluster.data(1)), {});
  fs::create_directory(kept);
  for (const fs::directory_entry& file : files) fs::rename(file, kept / file.path().filename());

  const TemporaryFolder folder;
  const Run founder =
      run_server(folder, {"--node=1", "--data=" + cluster.data(1).native(), "--http=127.0.0.1:0",
                          "--raft=127.0.0.1:0", "--bootstrap"});
  CHECK(founder.ended == Ended{2, 0});
  CHECK_THAT(founder.log, Catch::Contains("second cluster"));
  const Run restorer =
      run_server(folder, {"--node=1", "--data=" + cluster.data(1).native(), "--http=127.0.0.1:0",
                          "--raft=127.0.0.1:0", "--bootstrap", "--restore=backup"});
  CHECK_THAT(restorer.log, Catch::Contains("second cluster"));
  CHECK(replace(cluster, 1, cluster.data(1), {"--join-timeout=30s"}).ended == Ended{0, 0});
  CHECK(fs::exists(cluster.data(1) / "kv"));
}

// Catches a typing error that removes a sound member, or moves the only copy of the data.
TEST_CASE("replace changes nothing where it would do harm", "[system][replace]") {
  Cluster cluster("memory");
  cluster.found();
  Cluster other("memory");
  other.found(1);
  const TemporaryFolder empty;
  const std::string join = "--join=" + cluster.http(1);
  const auto refuses = [](const Run& run, int code, const std::string& words) {
    return run.ended == Ended{code, 0} && run.log.find(words) != std::string::npos;
  };
  CHECK(refuses(replace(cluster, 3, cluster.data(3)), 1, "is in use"));
  CHECK(refuses(replace(cluster, 3, empty.path()), 2, "add --join"));
  CHECK(refuses(replace(cluster, 3, empty.path(), {join}), 69, "node 3 is running"));
  CHECK(refuses(replace(cluster, 1, empty.path(), {join}), 69, "node 1 is running"));
  cluster.kill(3);
  CHECK(refuses(replace(cluster, 2, cluster.data(3)), 78, "is of node 3"));
  CHECK(refuses(replace(cluster, 3, cluster.data(3), {"--join=" + other.http(1)}), 78,
                "belongs to cluster"));
  cluster.kill(2);
  wait_for("the majority is missed",
           [&] { return cluster.client(1).get("/v1/status").json().at("voters_reached") == 1; });
  CHECK(refuses(replace(cluster, 3, cluster.data(3)), 69, "no majority"));
  CHECK(kept_folders(cluster, 3).empty());
  cluster.bring_back(3);
  CHECK(cluster.client(3).get("/v1/cluster").json().at("members").as_array().size() == 3);
}

// Catches a command that goes on after Ctrl-C, or reports success for half of its work.
TEST_CASE("a signal stops a replacement", "[system][replace]") {
  Cluster cluster("memory");
  cluster.found();
  cluster.kill(3);
  const std::string dead_end = "--advertise-raft=" + free_address();
  cluster.kill(2);
  cluster.kill(1);
  for (const int signal : {SIGINT, SIGTERM}) {
    REQUIRE(interrupt_replace(cluster, 3, dead_end, "starts", signal) == Ended{-1, signal});
  }
  CHECK(kept_folders(cluster, 3).empty());
  cluster.restart(1);
  cluster.bring_back(2);
  CHECK(cluster.role_of(3, 2) == "voter");
  CHECK(interrupt_replace(cluster, 3, dead_end, "not yet a member", SIGINT) == Ended{1, 0});
}

// Catches a member that is removed although its files cannot move, and a log that leaves its disk.
TEST_CASE("replace leaves a log on its own disk", "[system][replace]") {
  Cluster cluster("memory");
  cluster.found();
  cluster.kill(3);
  const TemporaryFolder disk("/dev/shm");
  std::error_code error;
  fs::create_hard_link(cluster.data(3) / "identity", disk.path() / "link", error);
  if (error != std::errc::cross_device_link) {
    return test_support::report_skip("temporary files are on the mount of /dev/shm");
  }
  const fs::path log = cluster.data(3) / "log";
  fs::remove_all(log);
  fs::create_directory_symlink(disk.path(), log);
  std::ofstream(log / "CURRENT") << "damage";
  const Words join{"--join-timeout=30s", "--join=" + cluster.http(1)};
  CHECK(replace(cluster, 3, cluster.data(3), join).ended == Ended{0, 0});
  CHECK(fs::is_symlink(log));
  CHECK(fs::exists(disk.path() / "CURRENT"));
  CHECK(read_all(fs::path(kept_folders(cluster, 3).at(0)) / "log/CURRENT") == "damage");
}

// As a voter it would count toward the majority, and stopping it would stop all writes.
TEST_CASE("a replaced learner stays a learner", "[system][replace]") {
  Cluster cluster("memory");
  cluster.found(1);
  cluster.start_new(2, "--join=wait");
  const std::string member = R"({"id":2,"role":"learner","raft":")" + cluster.raft(2) +
                             R"(","http":")" + cluster.http(2) + R"("})";
  wait_for("node 2 is added", [&] {
    return has_status(cluster.client(1).post("/v1/cluster/members", member), {201}, {409});
  });
  cluster.wait_ready(2);
  cluster.kill(2);
  // Only the cluster knows the role, or only the files that an interrupted attempt has moved.
  if (GENERATE(true, false)) {
    cluster.forget_data(2);
  } else {
    const std::string dead_end = "--advertise-raft=" + free_address();
    REQUIRE(interrupt_replace(cluster, 2, dead_end, "not yet a member", SIGKILL));
    REQUIRE(cluster.role_of(2, 1).empty());
  }
  const Words join{"--join-timeout=30s", "--join=" + cluster.http(1)};
  REQUIRE(replace(cluster, 2, cluster.data(2), join).ended == Ended{0, 0});
  // A node that awaits its promotion is not ready.
  cluster.bring_back(2);
  CHECK(cluster.role_of(2, 1) == "learner");
}

}  // namespace system_test::replace_cases
