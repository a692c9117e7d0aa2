// When the pool of workers grows. Time comes in as a value, and jobs end when the test says so.
#include <atomic>
#include <catch2/catch.hpp>
#include <semaphore>

#include "node/workers.hpp"

namespace raft::node::workers_cases {
namespace {

constexpr std::size_t threads = 2;
constexpr std::size_t groups = 9;

/// A pool in which each of the groups always has a job.
struct Busy {
  Busy() {
    for (std::size_t group = 0; group < groups; ++group) give();
    wait_until_begun(threads);
  }
  ~Busy() {
    may_end.release(groups);
    workers.join();
  }
  Busy(const Busy&) = delete;

  void give() {
    workers.run([this] {
      ++begun;
      begun.notify_all();
      may_end.acquire();
    });
  }
  void wait_until_begun(std::size_t jobs) {
    for (std::size_t seen = begun; seen < jobs; seen = begun) begun.wait(seen);
  }
  /// So many jobs end within 10 ms.
  void tick(std::size_t jobs) {
    for (; jobs > 0; --jobs) {
      give();
      may_end.release();
      wait_until_begun(threads + ++ended);
    }
    now += std::chrono::milliseconds(10);
    workers.tick(now, groups);
  }

  std::counting_semaphore<> may_end{0};
  std::atomic<std::size_t> begun{0};
  std::size_t ended = 0;
  Instant now{std::chrono::hours(1)};
  Workers workers{threads};
};

}  // namespace

// Catches a pool that grows only while no job ends: a quick group then waits behind all slow ones.
TEST_CASE("jobs of 20 ms that keep others waiting get more threads", "[node][workers]") {
  Busy pool;
  pool.tick(100);
  for (int ticks = 0; ticks < 20; ++ticks) pool.tick(1);
  CHECK(pool.workers.threads() >= groups - 1);
}

TEST_CASE("many short jobs get no more threads", "[node][workers]") {
  Busy pool;
  for (int ticks = 0; ticks < 20; ++ticks) pool.tick(100);
  CHECK(pool.workers.threads() == threads);
}

}  // namespace raft::node::workers_cases
