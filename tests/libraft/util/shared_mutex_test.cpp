#include "util/shared_mutex.hpp"

#include <atomic>
#include <catch2/catch.hpp>
#include <mutex>
#include <shared_mutex>
#include <thread>

namespace raft::util {

// Catches a lock that prefers writers, such as libc++'s std::shared_mutex. A waiting writer cannot
// be observed, so the reader nests many times and lets the writer run in between.
TEST_CASE("reads nest while a writer waits", "[util][threads]") {
  SharedMutex mutex;
  std::atomic<bool> has_started{false};
  bool has_written = false;
  std::shared_lock outer(mutex);
  std::thread writer([&] {
    has_started = true;
    has_started.notify_one();
    const std::lock_guard writing(mutex);
    has_written = true;
  });
  has_started.wait(false);
  bool is_admitted = true;
  for (int round = 0; round < 200 && is_admitted; ++round) {
    std::this_thread::yield();
    is_admitted = std::shared_lock(mutex, std::try_to_lock).owns_lock();
  }
  CHECK(is_admitted);
  if (is_admitted) {
    const std::shared_lock inner(mutex);
    CHECK_FALSE(has_written);
  }
  outer.unlock();
  writer.join();
  CHECK(has_written);
}

}  // namespace raft::util
