// Tests a node that runs on an executor of its program.
#include <boost/asio/io_context.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <libraft/raft.hpp>

namespace executor_test {

namespace asio = boost::asio;
using namespace std::chrono_literals;

/// Answers whether it is called where the node was asked to run.
struct Witness final : raft::MemoryMachine {
  raft::Bytes apply(const raft::AppliedEntry&) override {
    return is_there() ? "here" : "elsewhere";
  }
  raft::Bytes save() const override { return {}; }
  void load(const raft::Bytes&) override {}
  bool may_block() const override { return false; }

  std::function<bool()> is_there;
};

struct OneNode {
  OneNode() { REQUIRE(mkdtemp(folder.data()) != nullptr); }
  ~OneNode() {
    node.reset();
    std::error_code ignored;
    std::filesystem::remove_all(folder, ignored);
  }

  template <class Executor>
  void start_on(const Executor& executor) {
    witness.is_there = [executor] { return executor.running_in_this_thread(); };
    node = raft::Node::open(executor, {.id = {1}, .data_dir = folder, .listen = "127.0.0.1:0"})
               .value();
    group = node->start_group({.founding = {.bootstrap = true}}, witness).value();
  }
  raft::Bytes propose() const { return group->async_propose("", asio::use_future).get().reply; }
  void stop() const { node->async_stop(5s, asio::use_future).get(); }

  std::string folder = std::filesystem::temp_directory_path() / "libraft-executor-XXXXXX";
  asio::thread_pool pool{2};
  Witness witness;
  std::unique_ptr<raft::Node> node;
  raft::Group* group = nullptr;
};

TEST_CASE_METHOD(OneNode, "a node runs on a thread pool, which ends when it has stopped",
                 "[node][executor]") {
  start_on(pool.get_executor());
  CHECK(propose() == "here");
  stop();
  pool.join();
  const std::string stopped = make_error_code(raft::Errc::stopped).message();
  CHECK_THROWS_WITH(propose(), Catch::Matchers::StartsWith(stopped));
}

TEST_CASE_METHOD(OneNode, "a read with a callback is refused after the pool has ended",
                 "[node][executor]") {
  start_on(pool.get_executor());
  stop();
  pool.join();
  std::promise<boost::system::error_code> told;
  group->async_read(
      raft::ReadLevel::stale, [] { return 0; },
      [&](boost::system::error_code error, int) { told.set_value(error); });
  auto error = told.get_future();
  REQUIRE(error.wait_for(30s) == std::future_status::ready);
  CHECK(error.get() == raft::Errc::stopped);
}

TEST_CASE_METHOD(OneNode, "a node that has stopped counts as no work of its executor",
                 "[node][executor]") {
  node =
      raft::Node::open(asio::prefer(pool.get_executor(), asio::execution::outstanding_work.tracked),
                       {.id = {1}, .data_dir = folder, .listen = "127.0.0.1:0"})
          .value();
  stop();
  CHECK_NOTHROW(pool.join());  // It would not return.
}

// On a thread of its own it would race with the program's other handlers on that strand.
TEST_CASE_METHOD(OneNode, "a node runs on the strand that it is given", "[node][executor]") {
  start_on(asio::make_strand(pool));
  CHECK(propose() == "here");
  stop();
}

TEST_CASE_METHOD(OneNode, "a node on a pool may be destroyed without stopping it",
                 "[node][executor]") {
  start_on(pool.get_executor());
  CHECK(propose() == "here");
  pool.stop();
  pool.join();
  node.reset();
  CHECK(raft::inspect(folder, raft::MachineKind::is_volatile).value().findings.empty());
}

TEST_CASE("a node refuses an empty executor", "[node][executor]") {
  CHECK(raft::Node::open(raft::Node::Executor(), {}).code() == raft::Errc::invalid_argument);
}

}  // namespace executor_test
