// Deleting keys from a map that has filled its disk. All sizes are scaled down by one factor.
#include <atomic>
#include <cstdint>
#include <filesystem>

#include "log_samples.hpp"
#include "map/rocks/map_database.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::full_map_cases {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

constexpr std::uint64_t mib = (std::uint64_t{1} << 20) / 32;
constexpr std::uint64_t key_count = 2000;

/// Limits the size of all tables together.
struct SmallDisk final : rocksdb::FileSystemWrapper {
  SmallDisk() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "SmallDisk"; }

  struct Table final : rocksdb::FSWritableFileOwnerWrapper {
    using FSWritableFileOwnerWrapper::Append;
    Table(std::unique_ptr<FSWritableFile> file, SmallDisk& on)
        : FSWritableFileOwnerWrapper(std::move(file)), disk(on) {}
    IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                    IODebugContext* context) override {
      const bool is_taken = disk.written > disk.full_once_after;
      if (is_taken) disk.full_once_after = UINT64_MAX;
      if (is_taken || disk.free() < data.size())
        return IOStatus::NoSpace("No space left on device");
      disk.written += data.size();
      return target()->Append(data, options, context);
    }
    SmallDisk& disk;
  };

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IODebugContext* context) override {
    IOStatus opened = target()->NewWritableFile(path, options, file, context);
    if (opened.ok() && path.ends_with(".sst")) {
      *file = std::make_unique<Table>(std::move(*file), *this);
    }
    return opened;
  }
  IOStatus GetFreeSpace(const std::string&, const IOOptions&, std::uint64_t* bytes,
                        IODebugContext*) override {
    *bytes = free();
    return IOStatus::OK();
  }

  std::uint64_t used() const {
    std::uint64_t bytes = 0;
    for (const auto& file : std::filesystem::directory_iterator(folder / "map")) {
      std::error_code vanished;
      const std::uint64_t more = file.file_size(vanished);
      if (!vanished && file.path().extension() == ".sst") bytes += more;
    }
    return bytes;
  }
  std::uint64_t free() const { return size - std::min(size.load(), used()); }

  TemporaryFolder folder;
  std::atomic<std::uint64_t> size{std::uint64_t{1} << 40};
  std::atomic<std::uint64_t> written{0};
  std::atomic<std::uint64_t> full_once_after{UINT64_MAX};  ///< Compared with `written`.
};

/// Has 750 MiB in one level and 250 MiB in the level above it. Both levels span all keys.
struct FilledMap {
  FilledMap() {
    set("disable_auto_compactions", "true");
    set("target_file_size_base", std::to_string(64 * mib));
    set("max_bytes_for_level_base", std::to_string(256 * mib));
    for (const int level : {upper_level() + 1, upper_level()}) {
      for (std::uint64_t key = 0; key < key_count; ++key) {
        if ((key % 4 == 0) != (level == upper_level())) continue;
        map->put(std::to_string(key_count + key), Bytes(mib / 2, 'x')).value();
      }
      commit();
      merge_into(level);
    }
  }

  /// From 8.4 on, RocksDB fills the last levels first.
  int upper_level() const {
    const rocksdb::Options options = (*database)->GetOptions();
    return options.level_compaction_dynamic_level_bytes ? options.num_levels - 2 : 1;
  }
  void set(const std::string& name, const std::string& value) const {
    REQUIRE((*database)->SetOptions({{name, value}}).ok());
  }
  void commit() {
    applied = applied.next();
    check_done(map->commit(applied, {}));
    check_done(database->flush());
  }
  void merge_into(int level) const {
    rocksdb::CompactionOptions options;
    options.compression = rocksdb::kNoCompression;
    options.output_file_size_limit = 64 * mib;
    REQUIRE((*database)->CompactFiles(options, {database->tables().front().name}, level).ok());
  }
  /// Overwrites keys from the whole range, and flushes them into one table of level 0.
  void flush_a_table(std::uint64_t bytes, std::uint64_t first_key) {
    const std::uint64_t values = bytes / (mib / 2);
    for (std::uint64_t value = 0; value < values; ++value) {
      map->put(std::to_string(key_count + first_key + value * (key_count / values)),
               Bytes(mib / 2, 'y'))
          .value();
    }
    commit();
  }
  void erase_a_fifth() {
    for (std::uint64_t key = 0; key < key_count; key += 5) {
      map->erase(std::to_string(key_count + key));
    }
    commit();
  }
  void check_space_returns() const {
    map->request_compaction();
    test_support::wait_until([&] { return disk->used() < 820 * mib; });
    std::uint64_t kept = 0;
    check_done(map->scan({}, [&](BytesView, BytesView) { return ++kept != 0; }));
    CHECK(kept == key_count / 5 * 4);
  }

  std::shared_ptr<SmallDisk> disk = std::make_shared<SmallDisk>();
  std::shared_ptr<storage::MapDatabase> database = value_of(
      storage::MapDatabase::open(disk->folder / "map", {.write_buffer_bytes = 8 * mib}, disk));
  std::unique_ptr<DurableMap> map = value_of(storage::map_over(database));
  Index applied;
};

}  // namespace

// Would catch a compaction that needs more room than the margin which a node keeps free.
TEST_CASE("deleting keys frees space on a full disk", "[storage][rocks][shortage]") {
  FilledMap filled;
  filled.erase_a_fifth();
  const bool has_merged_tombstones = GENERATE(false, true);
  if (has_merged_tombstones) filled.merge_into(filled.upper_level());
  filled.disk->size = filled.disk->used() + 150 * mib;
  filled.check_space_returns();
  test_support::wait_until(
      [&] { return !(*filled.database)->GetOptions().disable_auto_compactions; });
}

// Would catch a step that takes all of level 0, whose size grows with the memtable's.
TEST_CASE("deleting keys frees space on a full disk with a full level 0",
          "[storage][rocks][shortage]") {
  const std::uint64_t memtable_bytes = GENERATE(8 * mib, 32 * mib);  // The default, and kvserver's.
  FilledMap filled;
  for (std::uint64_t table = 0; table < 7; ++table) filled.flush_a_table(memtable_bytes, table);
  filled.erase_a_fifth();
  filled.disk->size = filled.disk->used() + 150 * mib;
  filled.check_space_returns();
}

TEST_CASE("deleting keys frees space after a compaction has failed", "[storage][rocks][shortage]") {
  FilledMap filled;
  filled.erase_a_fifth();
  filled.disk->size = filled.disk->used() + 150 * mib;
  filled.set("disable_auto_compactions", "false");
  test_support::wait_until([&] {
    std::uint64_t errors = 0;
    return (*filled.database)->GetIntProperty("rocksdb.background-errors", &errors) && errors > 0;
  });
  filled.check_space_returns();
}

// An automatic compaction can take the room that a step needs.
TEST_CASE("a rewrite goes on after one step has found no room", "[storage][rocks][shortage]") {
  FilledMap filled;
  filled.erase_a_fifth();
  filled.disk->full_once_after = filled.disk->written + 500 * mib;
  filled.check_space_returns();
  CHECK(filled.disk->full_once_after == UINT64_MAX);
}

TEST_CASE("a rewrite that frees nothing ends", "[storage][rocks][shortage]") {
  FilledMap filled;
  filled.erase_a_fifth();
  filled.disk->full_once_after = filled.disk->written = 0;
  filled.map->request_compaction();
  test_support::wait_until([&] { return !filled.map->is_compacting(); });
  CHECK(filled.disk->written < 64 * mib);
}

// Would catch tables that are split although the disk has room.
TEST_CASE("with room, a compaction rewrites each level about once", "[storage][rocks]") {
  FilledMap filled;
  filled.erase_a_fifth();
  filled.disk->written = 0;
  filled.check_space_returns();
  CHECK(filled.disk->written < 1100 * mib);
}

}  // namespace raft::full_map_cases
