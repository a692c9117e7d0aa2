// A map on disk in a process that may start only a few more threads.
#include <dlfcn.h>
#include <pthread.h>

#include <atomic>
#include <cerrno>
#include <string>
#include <string_view>

#include <libraft/ordered_map.hpp>
#include "log_samples.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::thread_limit_cases {

constexpr int plenty = 1000;
std::atomic<int> threads_left{plenty};

// Would catch an exception, or an abort because the first of several threads is never joined.
TEST_CASE("opening a map fails if a thread is refused", "[storage][rocks]") {
  const TemporaryFolder folder;
  threads_left = plenty;
  value_of(open_disk_map(folder / "map"));  // RocksDB starts the threads that all databases share.
  const int allowed = GENERATE(0, 1, 2);
  threads_left = allowed;
  const auto refused = open_disk_map(folder / "map");
  REQUIRE_FALSE(refused);
  CHECK(refused.code() == Errc::busy);
  CHECK(refused.error().detail.starts_with(folder / "map: cannot start a thread"));
  threads_left = 4;  // Two compact, one deletes files, and one is RocksDB's timer.
  const auto first = value_of(open_disk_map(folder / "map"));
  threads_left = 1;
  CHECK(open_disk_map(folder / "second"));
}

// Would catch a map that waits for ever for a compaction that has never begun.
TEST_CASE("a compaction that got no thread can be requested again", "[storage][rocks]") {
  const TemporaryFolder folder;
  threads_left = plenty;
  std::atomic<bool> has_warned{false};
  DiskMapOptions options;
  options.log = [&](LogLevel, std::string_view, std::string_view line) {
    if (line.starts_with("skipping a compaction")) has_warned = true;
  };
  const auto map = value_of(open_disk_map(folder / "map", options));
  check_done(map->commit({1}, {}));
  threads_left = 0;
  map->request_compaction();
  CHECK(has_warned);
  CHECK_FALSE(map->is_compacting());
  threads_left = 1;
  map->request_compaction();
  test_support::wait_until([&] { return !map->is_compacting(); });
  CHECK(map->durable_index() == Index{1});
}

}  // namespace raft::thread_limit_cases

// The C libraries differ in how they declare this function, so it has another name in C++.
extern "C" int start_thread(pthread_t*, const pthread_attr_t*, void* (*)(void*),
                            void*) __asm__("pthread_create");
int start_thread(pthread_t* thread, const pthread_attr_t* attributes, void* (*run)(void*),
                 void* argument) {
  if (--raft::thread_limit_cases::threads_left < 0) return EAGAIN;
  const auto next = reinterpret_cast<decltype(&start_thread)>(dlsym(RTLD_NEXT, "pthread_create"));
  return next(thread, attributes, run, argument);
}
