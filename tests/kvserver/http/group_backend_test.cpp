// Reads of a store on disk, which wait for a reader thread, over a real node.
#include "kvserver/cache/group_backend.hpp"

#include <algorithm>
#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <chrono>
#include <future>
#include <vector>

#include <libraft/node.hpp>
#include "kvserver/cache/refusal.hpp"
#include "tests/kvserver/http/raw_client.hpp"
#include "tests/libraft/storage/temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace http_test::group_backend_cases {

using namespace std::chrono_literals;

// Catches reads that pile up behind a stuck disk, and a reader that outlives its request.
TEST_CASE("a read times out while it waits for a reader, but not once it runs", "[http][cache]") {
  const raft::TemporaryFolder folder;
  boost::asio::io_context context;
  const auto store = kv::Store::on_disk(folder / "kv").value();
  const auto node =
      raft::Node::open(context, {.id = {1}, .data_dir = folder / "node", .listen = "127.0.0.1:0"})
          .value();
  kv::GroupBackend backend(*node, *store);
  backend.attach(
      *node->start_group({.founding = raft::bootstrap_alone()}, store->machine()).value());

  std::atomic<std::size_t> looks = 0;
  std::atomic<bool> is_stuck = false;
  const auto look = [&](const kv::Store&) -> raft::Result<void> {
    ++looks;
    test_support::wait_until([&] { return !is_stuck; });
    return {};
  };
  const auto read = [&](raft::Duration deadline) {
    return boost::asio::co_spawn(backend.executor(),
                                 backend.read(raft::ReadLevel::stale, deadline, look),
                                 boost::asio::use_future);
  };
  const auto has_ended = [](const std::future<void>& result) {
    return result.wait_for(0s) == std::future_status::ready;
  };
  const auto ends = [&](const std::future<void>& result) {
    return run_until(context, [&] { return has_ended(result); });
  };
  const std::future<void> first = read(5min);
  while (!ends(first)) continue;  // The bootstrap syncs, which may take long.

  looks = 0;
  is_stuck = true;
  std::vector<std::future<void>> running;
  while (running.size() < 2) {
    std::future<void> next = read(50ms);
    REQUIRE(run_until(context, [&] { return looks > running.size() || has_ended(next); }));
    // On a busy machine the deadline may pass before a free reader wakes up.
    if (looks > running.size()) running.push_back(std::move(next));
  }
  std::future<void> queued = read(50ms);
  CHECK(ends(queued));
  CHECK(std::ranges::none_of(running, has_ended));

  is_stuck = false;
  running.push_back(read(5min));
  for (std::future<void>& result : running) {
    REQUIRE(ends(result));
    CHECK_NOTHROW(result.get());
  }
  REQUIRE(ends(queued));
  CHECK_THROWS_MATCHES(queued.get(), kv::Refusal,
                       Catch::Predicate<kv::Refusal>([](const kv::Refusal& refusal) {
                         return refusal.error.code == raft::Errc::timed_out;
                       }));
  CHECK(looks == running.size());
}

}  // namespace http_test::group_backend_cases
