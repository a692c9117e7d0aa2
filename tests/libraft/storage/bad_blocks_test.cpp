// Blocks that the disk cannot read, and damage that RocksDB does not report as such. Catches a node
// that keeps a store which it cannot read, and one that aborts at every start.
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <filesystem>
#include <limits>

#include <libraft/ordered_map.hpp>
#include "crash_copy.hpp"
#include "real_log.hpp"
#include "storage/rocks/posix_files.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"

namespace raft::bad_blocks_cases {
namespace {

namespace fs = std::filesystem;
using namespace real_log;

constexpr int for_ever = std::numeric_limits<int>::max();

/// While it lives, the next reads of the byte in the middle of a file fail.
class BadBlock {
 public:
  BadBlock(const fs::path& file, int error_number, int failures)
      : file_(fs::canonical(file)),
        offset_(static_cast<off_t>(fs::file_size(file) / 2)),
        error_number_(error_number),
        failures_(failures) {
    present = this;
  }
  ~BadBlock() { present = nullptr; }
  BadBlock(const BadBlock&) = delete;
  BadBlock& operator=(const BadBlock&) = delete;

  bool is_used_up() const { return failures_ <= 0; }
  /// The reads of that byte that have succeeded.
  int later_reads() const { return -failures_; }

  static ssize_t read(int descriptor, void* into, size_t bytes, off_t from) {
    BadBlock* const bad = present;
    std::error_code ignored;
    if (bad == nullptr || from > bad->offset_ || from + static_cast<off_t>(bytes) <= bad->offset_ ||
        fs::read_symlink("/proc/self/fd/" + std::to_string(descriptor), ignored) != bad->file_ ||
        bad->failures_-- <= 0) {
      return ::syscall(SYS_pread64, descriptor, into, bytes, from);
    }
    errno = bad->error_number_;
    return -1;
  }

 private:
  static inline std::atomic<BadBlock*> present{nullptr};

  const fs::path file_;
  const off_t offset_;
  const int error_number_;
  std::atomic<int> failures_;
};

Result<void> commit_keys(DurableMap& map, std::uint64_t index) {
  for (int number = 0; number < 100; ++number) {
    const Bytes key = std::to_string(number);
    map.put(key, Bytes(1'000, 'x')).value();
  }
  Result<void> committed = map.commit({index}, {});
  map.request_durable({index});
  return committed;
}

void make_map(const std::string& folder) {
  check_done(commit_keys(*value_of(open_disk_map(folder)), 1));
}

/// The second start writes the values to a table or, if they are large, to a blob file.
void make_log(const std::string& folder, std::size_t value_bytes) {
  storage::KvBatch batch;
  for (int key = 0; key < 100; ++key) batch.put(std::to_string(key), Bytes(value_bytes, 'x'));
  check_done(value_of(open_log(folder))->write(batch, true));
  value_of(open_log(folder));
}

bool visit_all(BytesView /*key*/, BytesView /*value*/) { return true; }

/// The properties end before a trailer and the metaindex, whose offset the footer begins with.
void flip_last_bit_of_properties(const fs::path& table) {
  const Bytes content = content_of(table);
  std::uintmax_t metaindex = 0;
  unsigned shift = 0;
  for (const char byte : content.substr(content.size() - 52)) {
    metaindex |= static_cast<std::uintmax_t>(byte & 0x7f) << std::exchange(shift, shift + 7);
    if ((byte & 0x80) == 0) break;
  }
  flip_bit(table, metaindex - 6);
}

}  // namespace
}  // namespace raft::bad_blocks_cases

extern "C" ssize_t pread(int descriptor, void* into, size_t bytes, off_t from) {
  return raft::bad_blocks_cases::BadBlock::read(descriptor, into, bytes, from);
}

extern "C" ssize_t pread64(int descriptor, void* into, size_t bytes, off64_t from) {
  return raft::bad_blocks_cases::BadBlock::read(descriptor, into, bytes, from);
}

namespace raft::bad_blocks_cases {

TEST_CASE("a block of a map that stays unreadable is damage", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  make_map(folder.path());
  const int error_number = GENERATE(EIO, EBADMSG, EUCLEAN, EINVAL);
  const BadBlock bad(newest(folder.path(), ".sst"), error_number, for_ever);
  const Errc expected = error_number == EINVAL ? Errc::storage_failed : Errc::corrupt;
  CHECK(verify_disk_map(folder.path()).code() == expected);
  const auto map = value_of(open_disk_map(folder.path()));
  CHECK(map->scan({}, visit_all).code() == expected);
  CHECK(map->damage().has_value() == (expected == Errc::corrupt));
}

TEST_CASE("a read that fails once is repeated", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  make_map(folder.path());
  const fs::path file = newest(folder.path(), GENERATE(".sst", "MANIFEST"));
  const BadBlock bad(file, EIO, 1);
  const auto map = value_of(open_disk_map(folder.path()));
  check_done(map->scan({}, visit_all));
  CHECK(bad.is_used_up());
  CHECK_FALSE(map->damage());
}

// Each further read of a blob costs a restart as much as the first.
TEST_CASE("a scan of the log reads a blob once, and passes over erased ones", "[storage][rocks]") {
  const TemporaryFolder folder;
  make_log(folder.path(), 1'000);
  const fs::path blobs = newest(folder.path(), ".blob");
  auto log = value_of(open_log(folder.path()));
  storage::KvBatch batch;
  batch.erase_range("8", "9");
  check_done(log->write(batch, true));
  if (GENERATE(false, true)) {  // A start moves the tombstone into a table.
    log.reset();
    log = value_of(open_log(folder.path()));
  }
  const BadBlock counted(blobs, EIO, 0);
  int keys = 0;
  check_done(log->scan({"", "~"}, [&](BytesView, BytesView) { return ++keys > 0; }));
  CHECK(keys == 89);
  CHECK(counted.later_reads() == 1);
}

TEST_CASE("a map whose list of files is unreadable is corrupt", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  make_map(folder.path());
  const BadBlock bad(newest(folder.path(), GENERATE("CURRENT", "MANIFEST")), EIO, for_ever);
  CHECK(open_disk_map(folder.path()).code() == Errc::corrupt);
}

TEST_CASE("unreadable entries of a log, and unreadable snapshots, are corrupt",
          "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  const bool is_blob = GENERATE(false, true);
  make_log(folder.path(), is_blob ? 1'000 : 400);
  const fs::path file = newest(folder.path(), is_blob ? ".blob" : ".sst");
  const BadBlock bad(file, EIO, for_ever);
  CHECK(value_of(open_log(folder.path()))->scan({"", "~"}, visit_all).code() == Errc::corrupt);
  const auto files = value_of(storage::PosixFiles::open_present(folder.path()));
  CHECK(files->read(file.filename(), 0, Bytes().max_size()).code() == Errc::corrupt);
}

TEST_CASE("the bit of a table on which RocksDB aborts is reported", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  make_map(folder / "map");
  make_log(folder / "log", 400);
  const auto open_map = value_of(open_disk_map(folder / "map"));
  for (const char* name : {"map", "log"})
    flip_last_bit_of_properties(newest(folder / name, ".sst"));
  copy_as_crashed(folder / "map", folder / "closed");
  CHECK(read_all(*OrderedMap::capture(open_map->verifying_view(), {})).code() == Errc::corrupt);
  CHECK(verify_disk_map(folder / "closed").code() == Errc::corrupt);
  CHECK(open_disk_map(folder / "closed").code() == Errc::corrupt);
  const auto log = open_log(folder / "log");
  CHECK((log ? (*log)->scan({"", "~"}, visit_all).code() : log.code()) == Errc::corrupt);
}

TEST_CASE("a map whose files vanish while it is open is damaged, and can begin anew",
          "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  make_map(folder / "map");
  const auto map = value_of(open_disk_map(folder / "map"));
  // RocksDB may be deleting a file too, which would make remove_all() fail in the same folder.
  fs::rename(folder / "map", folder / "gone");
  fs::remove_all(folder / "gone");
  if (GENERATE(false, true)) fs::create_directory(folder / "map");
  std::uint64_t index = 1;
  test_support::wait_until([&] {
    if (map->damage()) return true;
    const Result<void> committed = commit_keys(*map, ++index);
    REQUIRE((committed || committed.code() == Errc::corrupt));
    REQUIRE(map->durable_index() == Index{1});
    return false;
  });
  check_done(map->quarantine());
  check_done(map->replace()->finish({1'000'000}, {}));
  CHECK_FALSE(map->damage());
  CHECK(map->durable_index() == Index{1'000'000});
}

}  // namespace raft::bad_blocks_cases
