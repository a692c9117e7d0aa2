// Catches a node that serves on, or writes to the disk, after one of its paths has come to name
// another folder. tests/kvserver/operator/late_disk.py does the same to kvserver with real mounts.
#include <array>
#include <boost/asio/io_context.hpp>
#include <catch2/catch.hpp>
#include <filesystem>
#include <optional>

#include <libraft/node.hpp>
#include "tests/libraft/storage/late_folder.hpp"
#include "tests/libraft/storage/temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::late_disk_cases {
namespace {

namespace fs = std::filesystem;
using boost::system::error_code;
using late_folder::arrive;
using late_folder::times_in;

struct Count final : MemoryMachine {
  Bytes apply(const AppliedEntry&) override { return std::to_string(++count); }
  Bytes save() const override { return std::to_string(count); }
  void load(const Bytes& saved) override { count = std::stoul(saved); }

  std::uint64_t count = 0;
};

struct Program {
  explicit Program(const std::string& data, bool has_on_failure = false) {
    NodeOptions options{.id = {1}, .data_dir = data, .listen = "127.0.0.1:0"};
    options.log = [](LogLevel, std::string_view, std::string_view) {};
    if (has_on_failure) options.on_failure = [this](GroupId, const Error& why) { failure = why; };
    options.store_dirs = {data + "/store"};
    node = Node::open(context, options).value();
  }

  Result<Group*> start(std::uint64_t id = 0) {
    const GroupOptions options{.group = {id}, .founding = {.bootstrap = true}};
    return node->start_group(options, std::make_unique<Count>());
  }
  template <class Condition>
  void run_until(Condition condition) {
    test_support::wait_until([&] {
      context.poll();
      return condition();
    });
  }
  error_code write(Group& group) {
    std::optional<error_code> told;
    group.async_propose("up", [&](error_code error, auto&&...) { told = error; });
    run_until([&] { return told.has_value(); });
    return told.value_or(error_code());
  }

  boost::asio::io_context context;
  std::optional<Error> failure;
  std::unique_ptr<Node> node;
};

void fill_disk(const std::string& disk) {
  Program program(disk);
  REQUIRE_FALSE(program.write(*program.start().value()));
}

}  // namespace

TEST_CASE("all groups stop when a late disk arrives, also without on_failure", "[node][late]") {
  const TemporaryFolder top;
  const std::string part = GENERATE("", "/log", "/snapshots");
  fill_disk(top / "disk");
  std::optional<Program> program(top / "data");
  const std::array groups{program->start(0).value(), program->start(1).value()};
  for (Group* const group : groups) REQUIRE_FALSE(program->write(*group));
  const auto before = arrive(top / "disk" + part, top / "data" + part);
  for (Group* const group : groups) {
    program->run_until([&] { return group->status().failure.has_value(); });
    CHECK_THAT(group->status().failure.value_or(Error{}).detail,
               Catch::StartsWith(top / "data" + part + " is now another directory"));
    CHECK(program->write(*group) == Errc::stopped);
  }
  program.reset();
  CHECK(times_in(top / "data" + part) == before);
}

TEST_CASE("a node without a group reports a late disk, and starts none", "[node][late]") {
  const TemporaryFolder top;
  fill_disk(top / "disk");
  Program program(top / "data", true);
  const auto before = arrive(top / "disk", top / "data");
  CHECK(program.start().code() == Errc::stopped);
  const auto socket = program.node->open_control_socket();
  program.run_until([&] { return program.failure.has_value(); });
  CHECK(program.failure.value_or(Error{}).code == Errc::stopped);
  CHECK(times_in(top / "data") == before);
}

// start_group() checks the paths at once, so these cases need not wait for the watch.
TEST_CASE("a node serves on while no other folder has taken the place of its own", "[node][late]") {
  const TemporaryFolder top;
  fs::create_directories(top / "data/store");
  Program program(top / "data");
  SECTION("the directory is moved away") { fs::rename(top / "data", top / "moved"); }
  SECTION("a link to the moved directory takes its place") {
    fs::rename(top / "data", top / "moved");
    fs::create_directory_symlink("moved", top / "data");
  }
  SECTION("a deleted folder is made again") {
    fs::remove(top / "data/store");
    fs::create_directory(top / "data/store");
  }
  SECTION("a store replaces its own folder") {
    fs::create_directories(top / "restored/tables");
    arrive(top / "restored", top / "data/store");
  }
  CHECK_FALSE(program.write(*program.start().value()));
}

}  // namespace raft::late_disk_cases
