// A node whose process has a small disk, or changes its directory. The shim of
// tests/kvserver/system is part of this program.
#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <random>

#include <libraft/file_snapshot.hpp>
#include <libraft/node.hpp>
#include <libraft/ordered_map.hpp>
#include "tests/libraft/storage/temporary_folder.hpp"
#include "tests/support/certificates.hpp"

namespace raft::surroundings_cases {
namespace {

namespace fs = std::filesystem;
using boost::system::error_code;

/// The directory of the process while it lives.
struct WorkingFolder {
  WorkingFolder() { fs::current_path(folder.path()); }
  ~WorkingFolder() { fs::current_path(before); }
  WorkingFolder(const WorkingFolder&) = delete;

  void leave() const {
    fs::create_directory("elsewhere");
    fs::current_path("elsewhere");
  }

  const fs::path before = fs::current_path();
  TemporaryFolder folder;
};

struct Counter final : MemoryMachine {
  Bytes apply(const AppliedEntry&) override { return std::to_string(++count); }
  Bytes save() const override { return std::to_string(count); }
  void load(const Bytes& saved) override { count = std::stoul(saved); }

  std::uint64_t count = 0;
};

Bytes noise(std::size_t size) {
  Bytes bytes(size, '\0');
  std::ranges::generate(
      bytes, [random = std::minstd_rand()]() mutable { return static_cast<char>(random()); });
  return bytes;
}

/// One node with groups of counters and default options.
struct Counters {
  explicit Counters(std::uint64_t count, std::optional<TlsFiles> tls = {}) {
    NodeOptions own{
        .id = {1}, .data_dir = "data/node-1", .listen = "127.0.0.1:0", .tls = std::move(tls)};
    own.log = [](LogLevel, std::string_view, std::string_view) {};
    node = Node::open(context, own).value();
    for (std::uint64_t id = 0; id < count; ++id) {
      const GroupOptions options{.group = {id}, .founding = {.bootstrap = true}};
      groups.push_back(node->start_group(options, std::make_unique<Counter>()).value());
      write(*groups.back(), "first");
    }
  }

  template <class Start>
  error_code outcome(Start start) {
    std::optional<error_code> told;
    start([&](error_code error, auto&&...) { told = error; });
    while (!told) context.run_one();
    return *told;
  }

  /// Waits while the disk is short, for a minute at most.
  void write(Group& group, const Bytes& command) {
    const ProposeOptions patient(std::chrono::minutes(1));
    const auto propose = [&](auto done) { group.async_propose(command, patient, done); };
    const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    error_code error;
    while ((error = outcome(propose)) == Errc::storage_full &&
           std::chrono::steady_clock::now() < end)
      context.run_for(std::chrono::milliseconds(50));
    REQUIRE(error == error_code());
  }

  boost::asio::io_context context{1};
  std::unique_ptr<Node> node;
  std::vector<Group*> groups;
};

}  // namespace

// Catches limits of the log that hold for each group, while the disk is the node's.
TEST_CASE("more commands pass through many groups than their disk holds", "[node][space]") {
  const WorkingFolder here;
  const std::string limit = GENERATE("small", "quota");  // 80 and 136 MiB for the logs.
  INFO(limit);
  fs::create_directory("switches-1");
  std::ofstream("switches-1/" + limit).flush();
  Counters counters(8);
  const Bytes command = noise(512 << 10);
  for (std::size_t number = 0; number < 400; ++number)
    counters.write(*counters.groups[number % counters.groups.size()], command);
}

TEST_CASE("a node keeps its files when the process changes its directory", "[node][paths]") {
  const WorkingFolder here;
  const test::Authority authority;
  const TlsFiles tls = authority.issue("node");
  Counters counters(1, TlsFiles{fs::relative(tls.certificate), fs::relative(tls.key),
                                fs::relative(tls.authority)});
  here.leave();
  Group& group = *counters.groups.front();
  const Bytes command = noise(1 << 20);
  for (int number = 0; number < 20; ++number) counters.write(group, command);  // A new file.
  CHECK_FALSE(counters.outcome([&](auto done) { group.async_take_snapshot(done); }));
  CHECK(counters.node->reload_tls());
  CHECK(counters.node->free_bytes().value_or(0) > 0);
  CHECK(fs::is_empty("."));
}

// Without the warning, a rotation fails only when a peer shows a certificate of the second CA.
TEST_CASE("a node warns of a CA that it cannot read, and prints no key", "[node][tls]") {
  const WorkingFolder here;
  const test::Authority authority;
  const test::Authority next;
  TlsFiles tls = authority.issue("node");
  std::ofstream(tls.authority, std::ios::app)
      << "\n\xef\xbb\xbf" << std::ifstream(next.issue("node").authority).rdbuf();
  int warnings = 0;
  NodeOptions options{.id = {1}, .data_dir = "data", .listen = "127.0.0.1:0", .tls = tls};
  options.log = [&](LogLevel, std::string_view, std::string_view line) {
    if (line.find("byte order mark") != line.npos) ++warnings;
  };
  boost::asio::io_context context{1};
  CHECK(Node::open(context, options).value()->reload_tls());
  CHECK(warnings == 2);

  std::getline(std::ifstream(tls.key), tls.key, '\0');
  CHECK_THAT(check(tls).error().detail, Catch::StartsWith("cannot use the key '(not shown") &&
                                            !Catch::Contains(tls.key.substr(30, 20)));
}

TEST_CASE("a map keeps its folder when the process changes its directory", "[node][paths]") {
  const WorkingFolder here;
  auto map = open_disk_map("map").value();
  here.leave();
  map->put("key", "value").value();
  REQUIRE(map->commit(Index{1}, {}));
  map.reset();
  CHECK(verify_disk_map("../map").value() == Index{1});
}

TEST_CASE("a snapshot keeps its files when the process changes its directory", "[node][paths]") {
  const WorkingFolder here;
  fs::create_directory("state");
  std::ofstream("state/file") << "content";
  auto snapshot = snapshot_of_folder("state", AfterReading::remove);
  here.leave();
  fs::create_directory("state");
  CHECK(read_all(*snapshot).value().find("content") != Bytes::npos);
  snapshot.reset();
  CHECK(fs::exists("state"));
  CHECK_FALSE(fs::exists("../state"));
}

}  // namespace raft::surroundings_cases
