// A map on a disk that runs short or loses its power.
#include <atomic>
#include <functional>
#include <future>

#include "fault_file_system.hpp"
#include "log_samples.hpp"
#include "map/rocks/map_database.hpp"
#include "rocks_workload.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::map_faults_cases {
namespace {

std::unique_ptr<DurableMap> open_over(const std::shared_ptr<rocksdb::FileSystem>& files,
                                      const std::string& folder,
                                      const DiskMapOptions& options = {}) {
  return value_of(storage::map_over(value_of(storage::MapDatabase::open(folder, options, files))));
}

/// Commits the entry, which adds one key, and asks for a flush.
Result<void> commit_and_flush(DurableMap& map, std::uint64_t index) {
  const Bytes key = std::to_string(index);
  map.put(key, "value").value();
  Result<void> committed = map.commit({index}, {});
  map.request_durable({index});
  return committed;
}

void make_durable(DurableMap& map, std::uint64_t index) {
  check_done(commit_and_flush(map, index));
  test_support::wait_until([&] { return map.durable_index() >= Index{index}; });
}

std::uint64_t count_keys(const DurableMap& map) {
  std::uint64_t keys = 0;
  check_done(map.scan({}, [&](BytesView, BytesView) { return ++keys > 0; }));
  return keys;
}

/// Finds no descriptor for `count` tables from the one with the number `first` on.
class ShortOfDescriptors final : public rocksdb::FileSystemWrapper {
 public:
  ShortOfDescriptors(
      int first, int count, std::function<void()> before_failing = [] {})
      : FileSystemWrapper(rocksdb::FileSystem::Default()),
        first_(first),
        end_(first + count),
        before_failing_(std::move(before_failing)) {}
  const char* Name() const override { return "ShortOfDescriptors"; }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override {
    const int table = name.ends_with(".sst") ? tables_++ : -1;
    if (table < first_ || table >= end_) {
      return target()->NewWritableFile(name, options, file, context);
    }
    before_failing_();
    return rocksdb::IOStatus::IOError(name, "Too many open files");
  }

  /// How many were asked for.
  int tables() const { return tables_; }

 private:
  const int first_;
  const int end_;
  const std::function<void()> before_failing_;
  std::atomic<int> tables_{0};
};

}  // namespace

// Would catch a log that is compacted up to an index which the map has read from an unsynced file.
TEST_CASE("the durable index that a map opens with survives a power cut",
          "[storage][rocks][crash]") {
  const TemporaryFolder folder;
  const auto files = std::make_shared<FaultFileSystem>();
  for (const std::uint64_t index : {1u, 2u}) {
    make_durable(*open_over(files, folder / "map"), index);
  }
  DiskState killed;
  Index durable;
  for (const DiskChange& change : files->journal()) {
    killed.apply(change);
    const DiskImage left = killed.after_kill();
    write_image(folder / "again", left);
    const auto again = std::make_shared<FaultFileSystem>(left);
    {
      const auto map = open_over(again, folder / "again");
      durable = map->durable_index();
      write_image(folder / "cut", killed.then(again->journal()).after_cut(0, DiskState::durable));
    }
    const auto map = open_over(std::make_shared<FaultFileSystem>(), folder / "cut");
    CHECK(map->durable_index() == durable);
    CHECK(count_keys(*map) == durable.value);
  }
  CHECK(durable == Index{2});
}

TEST_CASE("to verify a map changes nothing", "[storage][rocks]") {
  const TemporaryFolder folder;
  CHECK(verify_disk_map(folder / "map").code() == Errc::data_missing);
  CHECK(value_of(verify_disk_map(folder.path())) == Index{});
  make_durable(*value_of(open_disk_map(folder / "map")), 7);
  const DiskImage before = read_image(folder / "map");
  CHECK(value_of(verify_disk_map(folder / "map")) == Index{7});
  const auto two = [](BytesView, BytesView) { return Result<std::uint64_t>(std::uint64_t{2}); };
  CHECK(verify_disk_map(folder / "map", two).code() == Errc::corrupt);
  CHECK(read_image(folder / "map") == before);
  std::filesystem::remove(folder / "map/CURRENT");
  CHECK(verify_disk_map(folder / "map").code() == Errc::data_missing);
}

// Would catch two flushes at once: when the older one fails, RocksDB 7.8 loses the younger one's
// table, and reports a broken disk.
TEST_CASE("a flush that fails while another one waits is repeated", "[storage][rocks][errors]") {
  const TemporaryFolder folder;
  std::promise<void> may_fail;
  const auto files =
      std::make_shared<ShortOfDescriptors>(0, 1, [&] { may_fail.get_future().wait(); });
  std::atomic<bool> lost_a_table{false};
  DiskMapOptions options;
  options.log = [&](LogLevel, std::string_view, std::string_view line) {
    if (line.find("No such file") != std::string_view::npos) lost_a_table = true;
  };
  auto map = open_over(files, folder / "map", options);
  check_done(commit_and_flush(*map, 1));
  test_support::wait_until([&] { return files->tables() > 0; });
  check_done(commit_and_flush(*map, 2));
  // The pool's other thread gets to this after the second flush, if that has been started.
  rocksdb::Env::Default()->Schedule(
      [](void* promise) { static_cast<std::promise<void>*>(promise)->set_value(); }, &may_fail,
      rocksdb::Env::Priority::HIGH);
  test_support::wait_until([&] { return map->durable_index() >= Index{2} || lost_a_table; });
  CHECK_FALSE(lost_a_table);
  map.reset();
  CHECK(count_keys(*value_of(open_disk_map(folder / "map"))) == 2);
}

// Would catch a process that cannot end: RocksDB 7.8 waits for a retry that it has just cancelled.
TEST_CASE("a map closes while a flush waits to be repeated", "[storage][rocks][errors]") {
  const TemporaryFolder folder;
  const auto files = std::make_shared<ShortOfDescriptors>(0, 1'000);
  auto map = open_over(files, folder / "map");
  check_done(commit_and_flush(*map, 1));
  test_support::wait_until([&] { return files->tables() >= 2; });
  // By the end of this, the first retry has failed too, and RocksDB pauses before the next one.
  make_durable(*value_of(open_disk_map(folder / "other")), 1);
  map.reset();
  CHECK(value_of(open_disk_map(folder / "map"))->durable_index() == Index{});
}

// Would catch new content under the old index: after storage_full a replica continues with what it
// takes for its old state.
TEST_CASE("a replacement that reports a shortage has changed nothing", "[storage][rocks][errors]") {
  const int tables_before = GENERATE(0, 1);
  const TemporaryFolder folder;
  const auto map =
      open_over(std::make_shared<ShortOfDescriptors>(tables_before, 1), folder / "map");
  Result<void> finished;
  {
    const auto replacement = map->replace();
    check_done(replacement->add("new", "value"));
    finished = replacement->finish({9}, {});
  }
  REQUIRE_FALSE(finished);
  const bool has_switched = count_keys(*map) == 1;
  CHECK(has_switched == (tables_before == 1));
  CHECK(finished.code() == (has_switched ? Errc::machine_failed : Errc::storage_full));
  if (has_switched) CHECK_FALSE(map->commit({10}, {}));
}

}  // namespace raft::map_faults_cases
