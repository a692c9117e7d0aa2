// A disk map frees the space of erased keys without a call. This program defines statvfs() and
// fallocate(), so that a test decides when the disk is short.
#include <sys/statvfs.h>
#include <sys/types.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <list>

#include "log_samples.hpp"
#include "map/rocks/map_database.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::space_reclaimer_cases {

using test_support::wait_until;

enum class Disk : std::uint8_t { roomy, tight, at_quota };
std::atomic<Disk> disk{Disk::roomy};

namespace {

constexpr int key_count = 100;
constexpr std::uint64_t value_bytes = 100'000;

/// Refuses a new table, or lets its creation wait.
struct Files final : rocksdb::FileSystemWrapper {
  Files() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "Files"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override {
    if (path.ends_with(".sst")) {
      if (refuses_once.exchange(false)) return rocksdb::IOStatus::IOError("Disk quota exceeded");
      wait_until([this] { return !holds; });
    }
    return target()->NewWritableFile(path, options, file, context);
  }

  std::atomic<bool> refuses_once{false};
  std::atomic<bool> holds{false};
};

struct Map {
  Map() {
    disk = Disk::roomy;
    open();
    for (int key = 0; key < key_count; ++key) {
      map->put(std::to_string(key), Bytes(value_bytes, 'x')).value();
    }
    commit();
    check_done(database->flush());
  }

  void open() {
    map.reset();
    database.reset();
    database = value_of(storage::MapDatabase::open(folder / "map", {}, files));
    map = value_of(storage::map_over(database));
  }
  void commit() {
    applied = applied.next();
    check_done(map->commit(applied, {}));
  }
  /// Puts a small key for each, since RocksDB itself merges a table that is mostly tombstones.
  void erase(int first, int end) {
    for (int key = first; key < end; ++key) {
      map->erase(std::to_string(key));
      map->put("erased " + std::to_string(key), "").value();
    }
    commit();
  }
  /// Whether the tables are hardly larger than so many values.
  bool has_shrunk_to(std::uint64_t values) const {
    std::uint64_t bytes = 0;
    for (const auto& table : database->tables()) bytes += table.size;
    return bytes < (values + 2) * value_bytes;
  }
  void await_size(std::uint64_t values) const {
    wait_until([&] { return has_shrunk_to(values); });
  }

  TemporaryFolder folder;
  std::shared_ptr<Files> files = std::make_shared<Files>();
  std::shared_ptr<storage::MapDatabase> database;
  std::unique_ptr<DurableMap> map;
  Index applied;
};

}  // namespace

// Would catch a disk that stays full, because no write follows the erasures.
TEST_CASE_METHOD(Map, "a map on a short disk frees erased keys", "[storage][reclaim]") {
  disk = Disk::tight;
  erase(0, 5);
  await_size(key_count - 5);
  erase(5, 10);
  await_size(key_count - 10);
  erase(10, key_count);
  await_size(0);
}

TEST_CASE_METHOD(Map, "a map frees what it erased before a restart", "[storage][reclaim]") {
  erase(0, key_count);
  open();
  REQUIRE_FALSE(has_shrunk_to(key_count - 5));
  disk = Disk::tight;
  SECTION("on a disk that is short at the start") { open(); }
  SECTION("once another map fills the disk") {}
  await_size(0);
}

// Would catch a map that forgets its erasures when a compaction begins.
TEST_CASE_METHOD(Map, "a compaction that found no room is repeated", "[storage][reclaim]") {
  erase(0, key_count);
  check_done(database->flush());
  files->refuses_once = true;
  disk = Disk::tight;
  open();
  await_size(0);
  CHECK_FALSE(files->refuses_once);
}

TEST_CASE_METHOD(Map, "a map frees erased keys at a quota that does not show",
                 "[storage][reclaim]") {
  disk = Disk::at_quota;
  erase(0, key_count);
  if (GENERATE(false, true)) open();
  await_size(0);
}

// Each compaction needs room, and together they would take the space that is left for the log.
TEST_CASE("the maps on a short disk compact one after the other", "[storage][reclaim]") {
  std::list<Map> maps(5);
  for (Map& one : maps) one.files->holds = true;
  disk = Disk::tight;
  for (Map& one : maps) one.erase(0, key_count);
  const auto is_compacting = [](const Map& one) { return one.map->is_compacting(); };
  while (!maps.empty()) {
    wait_until([&] { return std::ranges::any_of(maps, is_compacting); });
    const auto first = std::ranges::find_if(maps, is_compacting);
    first->files->holds = false;
    first->await_size(0);
    CHECK(std::count_if(maps.begin(), maps.end(), [&](const Map& one) {
            return &one != &*first && is_compacting(one);
          }) <= 1);
    maps.erase(first);
  }
}

}  // namespace raft::space_reclaimer_cases

// The C libraries differ in how they declare these functions, so they have other names in C++.
extern "C" int measure_disk(const char*, struct statvfs*) __asm__("statvfs");
int measure_disk(const char*, struct statvfs* space) {
  using namespace raft::space_reclaimer_cases;
  *space = {};
  space->f_frsize = space->f_bsize = 1 << 20;
  space->f_blocks = 10'000;
  space->f_bavail = space->f_bfree = disk == Disk::tight ? 200 : 5000;
  return 0;
}

extern "C" int allocate_space(int, int, off_t, off_t) __asm__("fallocate");
int allocate_space(int, int, off_t, off_t bytes) {
  using namespace raft::space_reclaimer_cases;
  errno = EDQUOT;
  return disk == Disk::at_quota && bytes > 100 << 20 ? -1 : 0;
}
