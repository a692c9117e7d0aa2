// RocksDB's own files after a power cut, and after rot. A copy of the files of an open database is
// what a crash at that moment leaves; pages are then taken from its un-synced end.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>

#include <catch2/catch.hpp>

#include "core/random.hpp"
#include "crash_copy.hpp"
#include "log_samples.hpp"
#include "storage/rocks/rocks_engine.hpp"
#include "storage/rocks/synced_ends.hpp"
#include "temporary_folder.hpp"

namespace raft::rocks_power_cut_cases {
namespace {

namespace fs = std::filesystem;
using storage::KvBatch;
using storage::RocksEngine;

constexpr std::size_t page_bytes = 4096;

Result<std::unique_ptr<RocksEngine>> open(const std::string& folder) {
  storage::RocksOptions options;
  options.folder = folder;
  return RocksEngine::open(options);
}

Bytes read_file(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  REQUIRE(file);
  return {std::istreambuf_iterator<char>(file), {}};
}

void write_file(const std::string& path, const Bytes& bytes) {
  std::ofstream file(path, std::ios::binary | std::ios::trunc);
  file << bytes;
  REQUIRE(file);
}

std::string only_wal_in(const std::string& folder) {
  std::string wal;
  for (const fs::directory_entry& entry : fs::directory_iterator(folder)) {
    if (entry.path().extension() != ".log") continue;
    REQUIRE(wal.empty());
    wal = entry.path().filename().string();
  }
  REQUIRE_FALSE(wal.empty());
  return wal;
}

// A database with two synced batches and the last one, of a given size, that may be torn.
class World {
 public:
  explicit World(std::size_t last_bytes, const Bytes& last_end = {}) {
    {
      const auto engine = value_of(open(folder_ / "live"));
      put(*engine, "a", random_bytes(5'000));
      put(*engine, "b", random_bytes(300));
      wal_ = only_wal_in(folder_ / "live");
      synced_ = end_of(read_file(folder_ / ("live/" + wal_)));
      const Bytes ends = read_file(folder_ / "live/synced");
      put(*engine, "c", random_bytes(last_bytes) + last_end);
      copy_as_crashed(folder_ / "live", folder_ / "cut");
      write_file(folder_ / "cut/synced", ends);
    }
    whole_ = read_file(folder_ / ("cut/" + wal_));
    closed_bytes_ = fs::file_size(folder_ / ("live/" + wal_));
  }

  /// As it was, with the zeros that were written ahead.
  const Bytes& whole() const { return whole_; }
  /// Its size after the database was closed in order.
  std::size_t closed_bytes() const { return closed_bytes_; }
  /// Where the last batch ends.
  std::size_t end() const { return end_of(whole_); }
  std::size_t synced() const { return synced_; }
  std::string wal_path() const { return folder_ / ("crash/" + wal_); }
  std::string path() const { return folder_ / "crash"; }

  /// A power cut may also take the record of the synced ends.
  void lose_synced_ends() const { fs::remove(folder_ / "cut/synced"); }

  /// Opens what a crash leaves when the log looks like this.
  Result<std::unique_ptr<RocksEngine>> open_with(const Bytes& wal) {
    fs::remove_all(path());
    fs::copy(folder_ / "cut", path(), fs::copy_options::recursive);
    write_file(wal_path(), wal);
    return open(path());
  }

  static std::string keys_in(const RocksEngine& engine) {
    std::string keys;
    check_done(engine.scan({"", "~"}, [&](BytesView key, BytesView) {
      keys += key;
      return true;
    }));
    return keys;
  }

  static void put(RocksEngine& engine, const Bytes& key, const Bytes& value) {
    KvBatch batch;
    batch.put(key, value);
    check_done(engine.write(batch, true));
  }

 private:
  static std::size_t end_of(const Bytes& wal) { return wal.find_last_not_of('\0') + 1; }

  // Never zeros, so that what looks like a hole is one.
  Bytes random_bytes(std::size_t size) {
    Bytes bytes(size, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random_.between(1, 256));
    return bytes;
  }

  core::Random random_{7};
  TemporaryFolder folder_;
  std::string wal_;
  std::size_t synced_ = 0;
  Bytes whole_;
  std::size_t closed_bytes_ = 0;
};

void check_opens(World& world, const Bytes& wal) {
  {
    const auto engine = value_of(world.open_with(wal));
    const std::string keys = World::keys_in(*engine);
    const bool is_whole = wal.substr(0, world.end()) == world.whole().substr(0, world.end());
    CHECK(keys == (is_whole ? "abc" : "ab"));
    World::put(*engine, "d", "after");
  }
  const std::string again = World::keys_in(*value_of(open(world.path())));
  CHECK((again == "abd" || again == "abcd"));
}

void check_refused(World& world, const Bytes& wal) {
  const auto engine = world.open_with(wal);
  REQUIRE_FALSE(engine.has_value());
  CHECK(engine.code() == Errc::corrupt);
  CHECK_THAT(engine.error().detail, Catch::Contains(world.wal_path()));
  // It must not have been repaired behind anybody's back.
  CHECK(read_file(world.wal_path()) == wal);
}

}  // namespace

// Would catch: a log whose every sync also writes the file's size, and takes half as long again.
TEST_CASE("the write-ahead log has zeros ahead of it until it is closed", "[storage][rocks]") {
  const World world(100);
  CHECK(world.whole().size() > world.end() + page_bytes);
  CHECK(world.closed_bytes() == world.end());
}

// Would catch: a node that does not start after a plain power cut, because a page in the middle of
// the batch being written was lost while a later one was not (DU-05).
TEST_CASE("whichever pages of the last batch are lost, the database opens without it",
          "[storage][rocks][crash][DU-05]") {
  World world(GENERATE(100u, 9'000u, 70'000u));
  for (std::size_t page = world.synced() / page_bytes * page_bytes; page < world.end();
       page += page_bytes) {
    Bytes wal = world.whole();
    const std::size_t begin = std::max(page, world.synced());
    const std::size_t end = std::min(page + page_bytes, world.end());
    std::fill(wal.begin() + static_cast<std::ptrdiff_t>(begin),
              wal.begin() + static_cast<std::ptrdiff_t>(end), '\0');
    INFO("page at " << page);
    check_opens(world, wal);
  }
}

// Would catch: a node that takes a power cut for rot and does not start, because of what a client
// had stored.
TEST_CASE("a torn batch may hold bytes that look like a log", "[storage][rocks][crash][DU-05]") {
  const Bytes of_another = World(100).whole().substr(0, 6'000);
  Bytes empty_records;
  for (int i = 0; i < 100; ++i) empty_records.append("\x05\x2b\x28\x43\0\0\x01", 7);
  World world(9'000, of_another + empty_records);
  Bytes wal = world.whole();
  std::fill_n(wal.begin() + 8'192, page_bytes, '\0');
  check_opens(world, wal);
}

TEST_CASE("any mixture of kept, lost and torn pages of the last batch opens",
          "[storage][rocks][crash][DU-05]") {
  World world(70'000);
  core::Random random(GENERATE(range(1u, 13u)));
  Bytes wal = world.whole();
  for (std::size_t at = world.synced(); at < world.end();) {
    const std::size_t end = std::min((at / page_bytes + 1) * page_bytes, world.end());
    // Lost, kept, or kept up to some sector of 512 bytes.
    const std::uint64_t outcome = random.between(0, 3);
    const std::size_t sectors = static_cast<std::size_t>(random.between(0, 8));
    const std::size_t kept = outcome == 0 ? 0 : outcome == 1 ? page_bytes : sectors * 512;
    const std::size_t from = std::max(at, at / page_bytes * page_bytes + kept);
    for (std::size_t i = from; i < end; ++i) wal[i] = '\0';
    at = end;
  }
  SECTION("in full length") {}
  SECTION("cut short") {
    wal.resize(static_cast<std::size_t>(random.between(world.synced(), world.end() + 1)));
  }
  check_opens(world, wal);
}

// Would catch: a log that opens with fewer batches than were promised, because a record in its
// middle has rotted (DU-06).
TEST_CASE("lost sectors in front of another batch are refused by name",
          "[storage][rocks][rot][DU-06]") {
  World world(GENERATE(300U, 70'000U));
  if (GENERATE(false, true)) world.lose_synced_ends();
  Bytes wal = world.whole();
  // In the first batch, or in the one just before the last.
  const std::size_t begin = GENERATE(512U, 5120U);
  const std::size_t end = std::min(begin + 7 * 512, world.synced());
  wal.replace(begin, end - begin, end - begin, '\0');
  check_refused(world, wal);
}

TEST_CASE("rot in the files that describe the database is refused by name",
          "[storage][rocks][rot][DU-06]") {
  World world(300);
  value_of(world.open_with(world.whole())).reset();
  std::string manifest;
  for (const fs::directory_entry& entry : fs::directory_iterator(world.path())) {
    if (entry.path().filename().string().starts_with("MANIFEST")) manifest = entry.path().string();
  }
  REQUIRE_FALSE(manifest.empty());
  Bytes bytes = read_file(manifest);
  bytes[bytes.size() / 2] = static_cast<char>(bytes[bytes.size() / 2] ^ 1);
  write_file(manifest, bytes);
  const auto engine = open(world.path());
  REQUIRE_FALSE(engine.has_value());
  CHECK(engine.code() == Errc::corrupt);
  CHECK_THAT(engine.error().detail, Catch::Contains(manifest));
}

// Would catch: a client's value that is taken for a record after the damage, and so for rot.
TEST_CASE("a torn first batch is cut off although its value is a log of RocksDB",
          "[storage][rocks]") {
  const TemporaryFolder folder;
  {
    const auto engine = value_of(open(folder / "live"));
    const Bytes current = read_file(folder / "live/CURRENT");
    const Bytes records = read_file(folder / ("live/" + current.substr(0, current.size() - 1)));
    const Bytes ends = read_file(folder / "live/synced");
    World::put(*engine, "a", Bytes(page_bytes, 'x') + records);
    copy_as_crashed(folder / "live", folder / "cut");
    write_file(folder / "cut/synced", ends);
  }
  const std::string wal = folder / ("cut/" + only_wal_in(folder / "cut"));
  SECTION("the first sector shows that records have marks") {
    write_file(wal, read_file(wal).replace(512, 512, 512, '\0'));
    CHECK(World::keys_in(*value_of(open(folder / "cut"))).empty());
  }
  SECTION("the synced ends show that no batch was acknowledged") {
    write_file(wal, read_file(wal).replace(0, 512, 512, '\0'));
    CHECK(World::keys_in(*value_of(open(folder / "cut"))).empty());
  }
  SECTION("without both they may be synced records of release aa8bf2e, and stay") {
    fs::remove(folder / "cut/synced");
    if (const bool has_run_later_release = GENERATE(false, true); has_run_later_release) {
      storage::SyncedEndsWriter ends;
      check_done(ends.begin(folder / "cut"));
      ends.synced("MANIFEST-000001");
      ends.opened();
    }
    const Bytes damaged = read_file(wal).replace(0, 512, 512, '\0');
    write_file(wal, damaged);
    const auto engine = open(folder / "cut");
    REQUIRE_FALSE(engine);
    CHECK(engine.error().code == Errc::corrupt);
    CHECK(read_file(wal) == damaged);
  }
}

// Would catch: a first batch that is cut off with all later ones, because its mark is lost.
TEST_CASE("a lost first sector is refused once its batch was acknowledged",
          "[storage][rocks][rot]") {
  World world(300);
  if (GENERATE(false, true)) world.lose_synced_ends();
  check_refused(world, Bytes(world.whole()).replace(0, 512, 512, '\0'));
}

}  // namespace raft::rocks_power_cut_cases
