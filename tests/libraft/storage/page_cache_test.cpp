// What get_cached() of a map on disk takes from the kernel's page cache. This program defines the
// system's calls for reading, so that the cases depend on no file system.
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <filesystem>
#include <future>

#include <libraft/ordered_map.hpp>
#include "map/rocks/map_database.hpp"
#include "real_log.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::page_cache_cases {
namespace {

namespace fs = std::filesystem;

struct Kernel {
  std::atomic<int> refusal{0};  ///< The error of each read with RWF_NOWAIT.
  std::atomic<bool> has_half_only{false};
  std::atomic<int> attempts{0};  ///< Reads with RWF_NOWAIT.
  std::atomic<bool> is_stalled{false};
  std::atomic<bool> has_stalled{false};
};
Kernel kernel;
thread_local int waiting_reads = 0;

ssize_t read_waiting(int descriptor, void* into, size_t bytes, off_t from) {
  ++waiting_reads;
  if (kernel.is_stalled) {
    kernel.has_stalled = true;
    test_support::wait_until([] { return !kernel.is_stalled; });
  }
  return ::syscall(SYS_pread64, descriptor, into, bytes, from);
}

ssize_t read_with(int flags, int descriptor, const iovec& into, off_t from) {
  if (flags != RWF_NOWAIT) return read_waiting(descriptor, into.iov_base, into.iov_len, from);
  ++kernel.attempts;
  errno = kernel.refusal;
  if (errno != 0) return -1;
  const size_t bytes = kernel.has_half_only ? into.iov_len / 2 : into.iov_len;
  return ::syscall(SYS_pread64, descriptor, into.iov_base, bytes, from);
}

Bytes key_of(int number) { return std::to_string(10'000 + number); }

/// A map that has just been opened. Each value has a block of its own.
struct ColdMap {
  explicit ColdMap(int tables = 1, int keys_per_table = 100, std::size_t bytes = 5'000)
      : value_bytes(bytes) {
    kernel.refusal = kernel.attempts = 0;
    kernel.has_half_only = kernel.has_stalled = false;
    write_tables(tables, keys_per_table);
    map = value_of(open_disk_map(folder.path()));
  }

  // Without the record of a commit the tables do not overlap, so no compaction joins them.
  void write_tables(int tables, int keys_per_table) const {
    const auto database = value_of(storage::MapDatabase::open(folder.path(), {}));
    for (int table = 0; table < tables; ++table) {
      rocksdb::WriteBatch batch;
      for (int key = table * keys_per_table; key < (table + 1) * keys_per_table; ++key) {
        REQUIRE(batch.Put(Bytes(storage::generations[0]) + key_of(key), value_for(key)).ok());
      }
      check_done(database->write(batch));
      check_done(database->flush());
    }
    REQUIRE((*database)->CompactRange({}, nullptr, nullptr).ok());
  }

  Bytes value_for(int key) const { return key_of(key) + Bytes(value_bytes, 'v'); }

  /// False: busy. Checks the values, and that this thread has not waited for the disk.
  bool has_cached(const std::vector<int>& numbers) const {
    std::vector<Bytes> keys;
    keys.reserve(numbers.size());
    for (const int number : numbers) keys.push_back(key_of(number));
    std::size_t visits = 0;
    waiting_reads = 0;
    const Result<void> read = map->get_cached(keys, [&](BytesView, BytesView value) {
      CHECK((value == value_for(numbers[visits++])));
      return true;
    });
    CHECK(waiting_reads == 0);
    CHECK((read ? visits == keys.size() : read.code() == Errc::busy));
    return read.has_value();
  }

  Result<void> get(int number) const {
    Bytes found;
    const Result<void> read =
        map->get(std::vector{key_of(number)}, [&](BytesView, BytesView value) {
          found = value;
          return true;
        });
    return !read || found == value_for(number) ? read : Errc::invalid_argument;
  }

  /// The names of the tables that this process has open, once for each descriptor.
  std::vector<fs::path> open_tables() const {
    std::vector<fs::path> tables;
    std::error_code ignored;
    for (const auto& descriptor : fs::directory_iterator("/proc/self/fd")) {
      const fs::path file = fs::read_symlink(descriptor, ignored);
      if (file.extension() == ".sst") tables.push_back(file.filename());
    }
    return tables;
  }

  const std::size_t value_bytes;
  const TemporaryFolder folder;
  std::unique_ptr<DurableMap> map;
};

}  // namespace
}  // namespace raft::page_cache_cases

extern "C" ssize_t pread(int descriptor, void* into, size_t bytes, off_t from) {
  return raft::page_cache_cases::read_waiting(descriptor, into, bytes, from);
}

extern "C" ssize_t pread64(int descriptor, void* into, size_t bytes, off64_t from) {
  return raft::page_cache_cases::read_waiting(descriptor, into, bytes, from);
}

extern "C" ssize_t preadv2(int descriptor, const iovec* into, int, off_t from, int flags) {
  return raft::page_cache_cases::read_with(flags, descriptor, *into, from);
}

namespace raft::page_cache_cases {

// Catches reads of a large store that change threads, although the kernel has their pages.
TEST_CASE("a cached read takes blocks from the page cache", "[storage][rocks]") {
  const ColdMap cold;
  for (int key = 0; key < 50; ++key) REQUIRE(cold.has_cached({key}));
  CHECK(cold.has_cached({50, 51, 52, 53}));
  CHECK(cold.map->get_cached(std::vector<Bytes>{key_of(70) + "x"}, {}));
  CHECK(cold.open_tables().size() == 1);
  kernel.attempts = 0;
  CHECK(cold.has_cached({7}));  // Now it is in the block cache.
  CHECK(kernel.attempts == 0);
}

TEST_CASE("a block that is not wholly in the page cache is left to get()", "[storage][rocks]") {
  const ColdMap cold;
  kernel.refusal = GENERATE(0, EAGAIN, EIO);
  kernel.has_half_only = true;
  CHECK_FALSE(cold.has_cached({10}));
  CHECK(kernel.attempts > 0);
  check_done(cold.get(10));
  CHECK_FALSE(cold.map->damage());
  kernel.refusal = 0;
  kernel.has_half_only = false;
  CHECK(cold.has_cached({20}));
}

// Catches the partitions of an index, which RocksDB reads even if it is told to use only its cache.
TEST_CASE("no kind of block makes a cached read wait", "[storage][rocks]") {
  const ColdMap cold(2, 500);
  kernel.refusal = GENERATE(EAGAIN, EOPNOTSUPP);
  for (int key = 0; key < 990; key += 10) {
    CHECK_FALSE(cold.has_cached({key}));
    CHECK_FALSE(cold.has_cached({key, key + 1, key + 2, key + 3, key + 4}));
  }
}

TEST_CASE("a file system without RWF_NOWAIT is asked during one read only", "[storage][rocks]") {
  const ColdMap cold;
  kernel.refusal = EOPNOTSUPP;
  CHECK_FALSE(cold.has_cached({0}));
  CHECK(kernel.attempts.exchange(0) > 0);
  for (int key = 1; key < 50; ++key) {
    REQUIRE_FALSE(cold.has_cached({key}));
    check_done(cold.get(key));
    REQUIRE(cold.has_cached({key}));
  }
  CHECK(kernel.attempts == 0);
}

// Catches a read that holds up an event loop for longer than a change of threads would.
TEST_CASE("many keys and large values are left to get()", "[storage][rocks]") {
  CHECK_FALSE(ColdMap().has_cached({1, 2, 3, 4, 5}));
  CHECK_FALSE(ColdMap(1, 3, 300'000).has_cached({1}));
}

TEST_CASE("a damaged block is reported by get(), and not by a cached read", "[storage][rocks]") {
  const ColdMap cold;
  const fs::path table = real_log::newest(cold.folder.path(), ".sst");
  real_log::flip_bit(table, real_log::content_of(table).find(cold.value_for(40)) + 100);
  CHECK_FALSE(cold.has_cached({40}));
  CHECK_FALSE(cold.map->damage());
  CHECK(cold.get(40).code() == Errc::corrupt);
  CHECK(cold.map->damage());
}

// RocksDB opens only some tables at its start. It opens the others under a mutex.
TEST_CASE("a cached read neither opens a table nor waits for that", "[storage][rocks]") {
  constexpr int tables = 40;
  const ColdMap cold(tables, 2);
  const std::size_t opened = cold.open_tables().size();
  std::vector<int> closed;
  for (int key = 0; key < 2 * tables; key += 2) {
    if (!cold.has_cached({key})) closed.push_back(key);
  }
  CHECK(cold.open_tables().size() == opened);
  REQUIRE_FALSE(closed.empty());

  kernel.is_stalled = true;
  auto reader = std::async(std::launch::async, [&] { return cold.get(closed.front()); });
  test_support::wait_until([] { return kernel.has_stalled.load(); });
  // Any look-up might get as far as that table.
  for (int key = 1; key < 2 * tables; key += 2) CHECK_FALSE(cold.has_cached({key}));
  kernel.is_stalled = false;
  check_done(reader.get());
  CHECK(cold.has_cached({closed.front() + 1}));
}

TEST_CASE("a read that waits for an open table does not keep others from the page cache",
          "[storage][rocks]") {
  const ColdMap cold;
  REQUIRE(cold.has_cached({1}));
  kernel.is_stalled = true;
  auto reader = std::async(std::launch::async, [&] { return cold.get(2); });
  test_support::wait_until([] { return kernel.has_stalled.load(); });
  CHECK(cold.has_cached({3}));
  kernel.is_stalled = false;
  check_done(reader.get());
}

}  // namespace raft::page_cache_cases
