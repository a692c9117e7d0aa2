// The interface that blocks: what its users are told, and that each command is executed once.
#include <libraft/server.hpp>

#include <algorithm>
#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <iterator>
#include <latch>
#include <set>
#include <sstream>
#include <thread>

#include <libraft/node.hpp>
#include "tests/libraft/node/nodes.hpp"

namespace {

using raft::Errc;

/// Its state is all commands, each behind a space. A reply says how many there are.
struct Jobs final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry& entry) override {
    if (entry.command == "fall over\n") throw std::runtime_error("no such job");
    if (entry.command == "ask yourself") self->execute("never");
    jobs.append(" ").append(entry.command);
    return std::to_string(std::count(jobs.begin(), jobs.end(), ' '));
  }
  std::string save() const override { return jobs; }
  void load(const std::string& saved) override { jobs = saved; }
  bool may_block() const override { return is_slow; }

  std::string jobs;
  bool is_slow = false;
  raft::Server* self = nullptr;
};

/// Nobody else takes them at once: the kernel gives each free port in turn.
std::map<std::uint64_t, std::string> free_members(std::uint64_t size) {
  boost::asio::io_context context;
  std::vector<boost::asio::ip::tcp::acceptor> acceptors;
  std::map<std::uint64_t, std::string> members;
  for (std::uint64_t id = 1; id <= size; ++id) {
    const boost::asio::ip::tcp::endpoint any(boost::asio::ip::make_address("127.0.0.1"), 0);
    acceptors.emplace_back(context, any);
    members[id] = "127.0.0.1:" + std::to_string(acceptors.back().local_endpoint().port());
  }
  return members;
}

/// The machine first: it outlives the server.
struct Share {
  Jobs jobs;
  std::unique_ptr<raft::Server> server;
};

std::string sentence_of(const raft::ServerOptions& options) {
  Jobs jobs;
  try {
    raft::Server server(options, jobs);
  } catch (const std::runtime_error& error) {
    return error.what();
  }
  return "no error";
}

}  // namespace

TEST_CASE("a server runs a further group on its node, whose failure is not its own",
          "[node][server][group-life]") {
  const test::TemporaryFolder folder;
  Jobs jobs;
  Jobs others;
  raft::ServerOptions options{.id = 1, .data_dir = folder.path() + "/1"};
  options.node.listen = "127.0.0.1:0";
  options.group.founding.bootstrap = true;
  raft::Server server(options, jobs);
  raft::Group* other =
      server.node().start_group({.group = {7}, .founding = {.bootstrap = true}}, others).value();
  CHECK_THROWS(other->async_propose("fall over\n", boost::asio::use_future).get());
  CHECK(server.node().groups() == std::vector<raft::GroupId>{{0}, {7}});
  CHECK(server.execute("job") == "1");
  CHECK_THROWS_WITH(server.execute_at_version(2, "job"),
                    Catch::Contains("the cluster has version"));
}

// Catches a session that two threads share, a retry that is executed again, and a server that does
// not wait for a leader, or not for the next one.
TEST_CASE("threads on three servers execute each command once, while the leader leaves",
          "[node][server]") {
  test::TemporaryFolder folder;
  raft::ServerOptions options;
  options.members = free_members(3);
  std::map<std::uint64_t, Share> shares;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    options.id = id;
    options.data_dir = folder.path() + "/" + std::to_string(id);
    shares[id].server = std::make_unique<raft::Server>(options, shares[id].jobs);
  }
  CHECK(shares[1].server->execute("first") == "1");
  std::uint64_t leader = 0;  // A status may be a tick old.
  while (leader == 0) leader = shares[1].server->group().status().leader.value;

  constexpr int threads_per_server = 3;
  constexpr int commands = 30;
  std::vector<std::thread> threads;
  for (auto& [id, share] : shares) {
    if (id == leader) continue;
    for (std::uint64_t thread = 0; thread < threads_per_server; ++thread) {
      threads.emplace_back([&server = *share.server, name = std::to_string(id * 10 + thread)] {
        for (int i = 0; i < commands; ++i) server.execute(name + "-" + std::to_string(i));
      });
    }
  }
  shares[leader].server.reset();
  for (std::thread& thread : threads) thread.join();

  auto& [id, share] = *std::find_if(shares.begin(), shares.end(),
                                    [](const auto& item) { return item.second.server != nullptr; });
  std::istringstream words(share.server->read([&jobs = share.jobs] { return jobs.jobs; }));
  const std::vector<std::string> jobs{std::istream_iterator<std::string>(words), {}};
  CHECK(jobs.size() == 1 + 2 * threads_per_server * commands);
  CHECK(std::set(jobs.begin(), jobs.end()).size() == jobs.size());
}

TEST_CASE("a server alone answers, and says in words what is wrong", "[node][server]") {
  test::TemporaryFolder folder;
  raft::ServerOptions options{.id = 1, .data_dir = folder.path(), .members = free_members(1)};
  Jobs jobs;
  {
    raft::Server server(options, jobs);
    jobs.self = &server;
    CHECK(server.execute("one") == "1");
    CHECK(server.read([&] { return jobs.jobs; }) == " one");
    server.read([&] { CHECK(jobs.jobs == " one"); });
    CHECK_THROWS_WITH(server.read([&]() -> int { throw std::logic_error("mine"); }), "mine");
    CHECK_THROWS_WITH(server.execute(std::string(std::size_t{5} << 20, 'x')),
                      Catch::Contains("size limit"));
    CHECK(sentence_of(options).find("is in use by") != std::string::npos);
  }
  // It is there again, and one command too many is named to whoever must mend the machine.
  Jobs again;
  raft::Server server(options, again);
  CHECK(server.execute("two") == "2");
  try {
    server.execute("fall over\n");
    FAIL("executed");
  } catch (const raft::Failure& failure) {
    CHECK_THAT(failure.what(), Catch::Contains("no such job (command \"fall over\\x0a\" at "));
  }
  CHECK_THROWS_WITH(server.execute("three"), Catch::Contains("no such job"));
}

// Catches a founder that fails without a line in its log, and callers who are told something else.
TEST_CASE("servers whose lists differ say so, to callers and in their logs", "[node][server]") {
  const auto members = free_members(4);
  std::array<std::vector<std::string>, 2> errors;
  std::array<std::thread, 2> threads;
  std::latch both_failed(2);  // Each learns it from the other, which must not have ended by then.
  for (std::uint64_t at = 0; at < 2; ++at) {
    threads[at] = std::thread([&, at] {
      test::TemporaryFolder folder;
      raft::ServerOptions options{.id = at + 1, .data_dir = folder.path()};
      options.members = {{1, members.at(1)}, {2, members.at(2)}, {3, members.at(3 + at)}};
      options.node.log = [&](raft::LogLevel level, std::string_view, std::string_view line) {
        if (level == raft::LogLevel::error) errors[at].emplace_back(line);
      };
      Jobs jobs;
      raft::Server server(options, jobs);
      try {
        server.execute("one");
        errors[at].emplace_back("executed");
      } catch (const raft::Failure& failure) {
        errors[at].emplace_back(failure.what());
      }
      both_failed.arrive_and_wait();
    });
  }
  for (std::thread& thread : threads) thread.join();
  for (const auto& lines : errors) {
    REQUIRE(lines.size() == 2);
    for (const std::string& line : lines) CHECK_THAT(line, Catch::Contains("members differ"));
  }
}

TEST_CASE("a server that is asked by its own thread refuses to wait for itself", "[node][server]") {
  test::TemporaryFolder folder;
  Jobs jobs;
  jobs.is_slow = GENERATE(false, true);
  raft::Server server({.id = 1, .data_dir = folder.path(), .members = free_members(1)}, jobs);
  jobs.self = &server;
  CHECK_THROWS_WITH(server.execute("ask yourself"), Catch::Contains("by a thread that answers"));
}

TEST_CASE("a server's options are refused in one sentence", "[node][server]") {
  test::TemporaryFolder folder;
  const raft::ServerOptions good{.id = 1, .data_dir = folder.path(), .members = free_members(3)};
  raft::ServerOptions options = good;
  options.id = 4;
  CHECK(sentence_of(options) ==
        "node 4 is not among the members 1, 2, 3: add its own address to the list");
  options.id = 0;
  CHECK(sentence_of(options) ==
        "node 0 is not among the members 1, 2, 3: add its own address to the list");
  options = good;
  options.members[2] = options.members[3];
  CHECK(sentence_of(options) == "two members have the address " + options.members[3]);
  options.members = {};
  CHECK_THAT(sentence_of(options), Catch::StartsWith("members is empty: "));
  options = good;
  options.patience = std::chrono::hours(1);
  CHECK(sentence_of(options) == "patience must be above 0 and at most half an hour");
  options = good;
  options.data_dir.clear();
  CHECK(sentence_of(options) == "data_dir is empty");
  options = good;
  options.members[1] = "here";
  CHECK(sentence_of(options).find("here") != std::string::npos);
  options = good;
  options.members.clear();
  CHECK(sentence_of(options) != "no error");
}
