// Server::read_when(), while_leading() and stop() with real threads. The tests of TestCluster have
// the cases with faults and timeouts.
#include <atomic>
#include <catch2/catch.hpp>
#include <future>
#include <optional>
#include <vector>

#include "tests/libraft/node/services.hpp"
#include "tests/support/wait_until.hpp"

namespace waiting_cases {

using namespace std::chrono_literals;
using Catch::StartsWith;
using test::failure_of;
using test_support::wait_until;

/// Counts its commands. As with the disk map, a query sees them only after a commit.
struct Tally final : raft::DurableStateMachine {
  raft::Bytes apply(const raft::AppliedEntry& entry) override {
    if (entry.command == "throw") throw raft::NewerFormat("this command");
    if (entry.command == "stop") server->stop();
    ++staged;
    return {};
  }
  raft::Result<void> commit(raft::Index, std::span<const raft::MetaRecord>) override {
    if (is_full) return raft::Errc::storage_full;
    committed = staged;
    return {};
  }
  std::unique_ptr<raft::SnapshotReader> capture() override { return raft::snapshot_of({}); }
  raft::Result<std::vector<raft::MetaRecord>> load_meta() override {
    return std::vector<raft::MetaRecord>();
  }
  raft::Index durable_index() const override { return {}; }
  void request_durable(raft::Index) override {}
  raft::Result<void> restore(raft::SnapshotReader&, raft::Index,
                             std::span<const raft::MetaRecord>) override {
    return raft::Errc::invalid_argument;
  }
  bool has_prior_state() const override { return false; }
  bool may_block() const override { return blocks; }

  bool blocks = true;
  raft::Server* server = nullptr;
  std::atomic<bool> is_full{false};
  int staged = 0;
  int committed = 0;
};

struct Alone {
  explicit Alone(bool blocks) {
    tally.blocks = blocks;
    raft::ServerOptions options{.id = 1, .data_dir = folder.path() + "/1"};
    options.node.listen = "127.0.0.1:0";
    options.group.founding = raft::bootstrap_alone();
    tally.server = &server.emplace(options, tally);
  }
  /// Waits on a new thread for that many commands, and returns once the query has run.
  std::future<std::string> await(int count) {
    const int before = runs;
    auto ended = std::async(std::launch::async, [this, count] {
      const auto query = [&] { return ++runs > 0 && tally.committed >= count; };
      return failure_of([&] { server->read_when(query); });
    });
    wait_until([&] { return runs > before; });
    return ended;
  }
  std::future<std::string> lead() {
    return std::async(std::launch::async, [this] {
      return failure_of([&] { server->while_leading([](auto& term) { term.sleep(1h); }); });
    });
  }

  test::TemporaryFolder folder;
  Tally tally;
  std::atomic<int> runs{0};
  std::optional<raft::Server> server;
};

// Would catch a lost wake-up between a query's run and the next batch.
TEST_CASE("threads on all nodes take turns by waiting", "[node][server][waiting]") {
  test::Services services;
  services.start_cluster(3);
  std::vector<std::future<void>> threads;
  threads.reserve(6);
  for (std::size_t own = 0; own < 6; ++own) {
    threads.push_back(std::async(std::launch::async, [&services, own] {
      const std::uint64_t id = own % 3 + 1;
      for (std::size_t turn = own; turn < 60; turn += 6) {
        services[id].read_when([&] { return services.words(id).size() == turn; });
        services[id].execute("word");
      }
    }));
  }
  for (auto& thread : threads) thread.get();
  CHECK(services.count(1) == 60);
}

// Would catch a query that runs on the stack of a caller whose timeout has passed.
TEST_CASE("timeouts race with applied batches", "[node][server][waiting]") {
  Alone alone(true);
  auto writer = std::async(std::launch::async, [&] {
    while (failure_of([&] { alone.server->execute("one"); }) == "no failure") continue;
  });
  for (int round = 0; round < 100; ++round) {
    const auto runs = std::make_unique<int>(0);
    const std::string failure =
        failure_of([&] { alone.server->read_when([&] { return ++*runs < 0; }, round * 30us); });
    CHECK((*runs > 0) == (failure == "no failure"));
  }
  alone.server->stop();
  writer.get();
}

// Would catch a watcher that waits for the entry after the one whose commit has failed.
TEST_CASE("a query runs again when a commit succeeds after a full disk",
          "[node][server][waiting]") {
  Alone alone(true);
  raft::Server& server = *alone.server;
  const raft::Index first = server.propose("one").id.index;
  alone.tally.is_full = true;
  std::future<raft::Bytes> written;
  const auto query = [&] {
    // The first run lets the command through, and the second one follows its failed commit.
    if (++alone.runs == 1) {
      written = std::async(std::launch::async, [&] { return server.execute("two"); });
      wait_until([&] { return server.status().commit > first; });
    }
    if (alone.tally.staged == 2) alone.tally.is_full = false;
    return alone.tally.committed == 2;
  };
  CHECK(server.read_when(query, 1min));
}

TEST_CASE("stop() ends waits and jobs from any thread", "[node][server][waiting]") {
  Alone alone(GENERATE(false, true));
  auto waited = alone.await(100);
  auto led = alone.lead();
  SECTION("from the test") { alone.server->stop(); }
  SECTION("from the machine") {
    failure_of([&] { alone.server->execute("stop"); });
  }
  SECTION("from a query") {
    const auto query = [&] {
      alone.server->stop();
      return false;
    };
    CHECK_THAT(failure_of([&] { alone.server->read_when(query); }), StartsWith("stopped"));
  }
  CHECK_THAT(waited.get(), StartsWith("stopped"));
  CHECK(led.get() == "no failure");
  CHECK_THAT(failure_of([&] { alone.server->execute("one"); }), StartsWith("stopped"));
}

TEST_CASE("stop() ends the calls of a node that waits for a cluster", "[node][server][waiting]") {
  test::Services services;
  raft::Server& server = services.start(1, raft::wait_to_be_added());
  auto waited = std::async(std::launch::async, [&] {
    return failure_of([&] { server.read_when([] { return true; }); });
  });
  auto led = std::async(std::launch::async, [&] { server.while_leading([](auto&) {}); });
  CHECK_THAT(failure_of([&] { server.read_when([] { return true; }, 0s); }),
             StartsWith("no_leader") || StartsWith("timed_out"));
  server.stop();
  CHECK_THAT(waited.get(), StartsWith("stopped"));
  CHECK_NOTHROW(led.get());
}

// A replica that is too old refuses with `stopped`, which a job must not take for stop().
TEST_CASE("a failed replica ends waits and jobs with its error", "[node][server][waiting]") {
  Alone alone(true);
  auto waited = alone.await(100);
  auto led = alone.lead();
  failure_of([&] { alone.server->execute("throw"); });
  CHECK_THAT(waited.get(), Catch::Contains("this command"));
  CHECK_THAT(led.get(), Catch::Contains("this command"));
}

}  // namespace waiting_cases
