// A power cut may tear the last record of a manifest, and rot may look the same. Catches a database
// that does not open although nothing is lost, and one that deletes what a rotten record names.
#include <filesystem>
#include <functional>
#include <vector>

#include "fault_file_system.hpp"
#include "map/rocks/map_database.hpp"
#include "real_log.hpp"
#include "storage/rocks/synced_ends.hpp"
#include "storage/rocks/wal_framing.hpp"
#include "storage/rocks/wal_tail.hpp"
#include "temporary_folder.hpp"
#include "watched_env.hpp"

namespace raft::torn_manifest_cases {
namespace {

namespace fs = std::filesystem;
using namespace real_log;

constexpr std::size_t sector_bytes = 512;
constexpr std::size_t block_bytes = 32768;

/// A manifest names the first key of each table. So the records cross sectors, and some a block.
Bytes key_of(std::uint64_t step) { return std::to_string(100 - step) + Bytes(900, 'k'); }

DiskImage files_of(const std::string& folder) {
  DiskImage image;
  for (const auto& file : fs::directory_iterator(folder)) {
    image[file.path().filename()] = content_of(file.path());
  }
  return image;
}

void set_files(const std::string& folder, const DiskImage& image) {
  fs::remove_all(folder);
  fs::create_directory(folder);
  for (const auto& [name, bytes] : image) overwrite(fs::path(folder) / name, bytes);
}

std::string manifest_in(const DiskImage& image) {
  const auto current = image.find("CURRENT");
  return current == image.end() ? "" : current->second.substr(0, current->second.find('\n'));
}

Bytes zeroed_from(Bytes file, std::size_t from) {
  return file.replace(from, file.size() - from, file.size() - from, '\0');
}

void record_as_synced(const std::string& folder, const std::string& manifest, std::size_t bytes) {
  storage::SyncedEndsWriter writer;
  check_done(writer.begin(folder));
  writer.appended(manifest, bytes);
  writer.synced(manifest);
  writer.opened();
}

/// As release 0.6.0 does, which lets RocksDB read a short manifest itself.
bool opens_unaided(const std::string& folder) {
  const rocksdb::Options options =
      storage::common_options(std::make_shared<storage::RocksWarnings>(util::Log()));
  std::unique_ptr<rocksdb::DB> db;
  return storage::open_database(options, folder, true, db).ok();
}

struct Cut {
  DiskImage image;
  std::size_t synced = 0;          ///< Bytes of the manifest.
  std::uint64_t acknowledged = 0;  ///< The last mark.
};

/// Tears each unsynced end of the manifest in force: it keeps its length, and has zeros from its
/// beginning on or from a sector on. Returns the offsets at which the zeros began within a record.
std::vector<std::size_t> tear_everywhere(const DiskJournal& journal,
                                         const std::function<void(const Cut&)>& check) {
  std::vector<std::size_t> offsets;
  std::vector<std::string> names;
  DiskState state;
  std::uint64_t acknowledged = 0;
  for (const DiskChange& change : journal) {
    state.apply(change);
    if (change.kind == DiskChange::Kind::create) names.push_back(change.name);
    if (change.kind == DiskChange::Kind::mark) acknowledged = static_cast<unsigned>(change.mark);
    if (!state.appended() || !names[change.file].starts_with("MANIFEST")) continue;
    const DiskState::File& file = state.file(change.file);
    Cut cut{state.after_kill(), file.durable, acknowledged};
    if (manifest_in(cut.image) != names[change.file]) continue;
    for (std::size_t at = file.durable; at < file.content.size();
         at = (at / sector_bytes + 1) * sector_bytes) {
      INFO("zeros from " << at << " in " << file.durable << " to " << file.content.size());
      cut.image[names[change.file]] = zeroed_from(file.content, at);
      check(cut);
      if (at != file.durable) offsets.push_back(at);
    }
  }
  return offsets;
}

void check_covers_sectors_and_a_block(const std::vector<std::size_t>& offsets) {
  CHECK(offsets.size() >= 60);
  CHECK(std::ranges::count(offsets, block_bytes) > 0);
}

/// A log on a journalled disk, which makes no real syncs.
struct Log {
  explicit Log(const std::string& folder, const DiskImage& image = {})
      : files(std::make_shared<FaultFileSystem>(image)) {
    options.folder = folder;
    options.write_buffer_bytes = std::size_t{64} << 10;
    options.env = &env;
  }

  std::shared_ptr<FaultFileSystem> files;
  WatchedEnv env{rocksdb::NewCompositeEnv(storage::with_checked_reads(files))};
  storage::RocksOptions options;
};

/// The `bytes` fill the memtable, but no table.
void put(storage::RocksEngine& engine, std::uint64_t step, std::size_t bytes) {
  storage::KvBatch batch;
  batch.put(key_of(step), Bytes(bytes, 'v'));
  batch.put(key_of(step), "value");
  check_done(engine.write(batch, true));
}

/// What inspect() does, and then a start. Both must agree, and only a start may change files.
Result<void> inspect_and_start(const std::string& folder, std::uint64_t acknowledged) {
  const DiskImage before = files_of(folder);
  Log log(folder, before);
  const auto open = [&](bool read_only) -> Result<void> {
    log.options.read_only = read_only;
    const auto engine = storage::RocksEngine::open(log.options);
    if (!engine) return engine.error();
    for (std::uint64_t step = 1; step <= acknowledged; ++step) {
      REQUIRE(value_of((*engine)->get(key_of(step))));
    }
    return {};
  };
  const auto checked = storage::find_torn_batch(folder);
  const Result<void> inspected = checked ? open(true) : checked.error();
  CHECK((files_of(folder) == before));
  Result<void> started = open(false);
  REQUIRE(started.has_value() == inspected.has_value());
  if (!started) CHECK(started.code() == inspected.code());
  if (!started) CHECK((files_of(folder) == before));
  return started;
}

/// A stopped log with three steps, whose manifest is recorded as synced.
struct StoppedLog {
  StoppedLog() {
    for (std::uint64_t step = 1; step <= 3; ++step) put(*value_of(open_log(path)), step, 1);
    manifest = newest(path, "MANIFEST");
    whole = content_of(manifest);
  }

  TemporaryFolder folder;
  std::string path = folder / "log";
  fs::path manifest;
  Bytes whole;
};

Bytes varint(std::uint64_t number) {
  return number < 0x80 ? Bytes(1, static_cast<char>(number))
                       : static_cast<char>(number | 0x80) + varint(number >> 7);
}

/// With a record that RocksDB skips.
Bytes with_record(Bytes manifest, std::size_t bytes) {
  storage::append_record(manifest, varint(9000) + varint(bytes) + Bytes(bytes, 'x'));
  return manifest;
}

/// A key in which every sector has bytes that look like a record.
Bytes key_of_records(std::size_t bytes) {
  Bytes record;
  storage::append_record(record, Bytes(100, 'r'));
  Bytes key;
  while (key.size() < bytes) key += record;
  return key;
}

Result<void> commit_step(DurableMap& map, std::uint64_t step) {
  map.put(key_of(step), "value").value();
  return map.commit({step}, {});
}

std::uint64_t count_keys(const DurableMap& map) {
  std::uint64_t keys = 0;
  check_done(map.scan({}, [&](BytesView, BytesView) { return ++keys > 0; }));
  return keys;
}

void compact(storage::MapDatabase& database) {
  REQUIRE(database->CompactRange({}, nullptr, nullptr).ok());
}

/// A closed map with three steps. The end of its manifest has become zeros after its sync.
struct RottenMap {
  explicit RottenMap(bool ends_with_compaction = false) {
    {
      const auto database = value_of(storage::MapDatabase::open(path, {}));
      const auto map = value_of(storage::map_over(database));
      for (std::uint64_t step = 1; step <= 3; ++step) {
        check_done(commit_step(*map, step));
        last_record = fs::file_size(newest(path, "MANIFEST"));
        check_done(database->flush());
      }
      if (ends_with_compaction) {
        last_record = fs::file_size(newest(path, "MANIFEST"));
        compact(*database);
      }
    }
    overwrite(path + "/000001.sst.trash", "a table that waits for its deletion");
    manifest = newest(path, "MANIFEST");
    whole = content_of(manifest);
    overwrite(manifest, zeroed_from(whole, (last_record / sector_bytes + 1) * sector_bytes));
  }

  TemporaryFolder folder;
  std::string path = folder / "map";
  fs::path manifest;
  Bytes whole;
  std::size_t last_record = 0;
};

}  // namespace

TEST_CASE("a log keeps every acknowledged write wherever its manifest is torn",
          "[storage][rocks][crash][torn]") {
  const TemporaryFolder folder;
  Log log(folder / "log");
  auto engine = value_of(storage::RocksEngine::open(log.options));
  for (int step = 1; step <= 16; ++step) {
    put(*engine, static_cast<unsigned>(step), 70'000);
    log.files->mark(step);
    log.env.wait_until_idle();
  }
  engine.reset();

  const std::string torn = folder / "torn";
  check_covers_sectors_and_a_block(tear_everywhere(log.files->journal(), [&](const Cut& cut) {
    set_files(torn, cut.image);
    overwrite(torn + "/LOCK", "");
    record_as_synced(torn, manifest_in(cut.image), cut.synced);
    check_done(inspect_and_start(torn, cut.acknowledged));
    CHECK(opens_unaided(torn));
  }));
}

TEST_CASE("a map keeps every durable commit wherever its manifest is torn",
          "[storage][rocks][crash][torn]") {
  const TemporaryFolder folder;
  const auto files = std::make_shared<FaultFileSystem>();
  {
    const auto database = value_of(storage::MapDatabase::open(folder / "map", {}, files));
    const auto map = value_of(storage::map_over(database));
    for (int step = 1; step <= 28; ++step) {
      check_done(commit_step(*map, static_cast<unsigned>(step)));
      check_done(database->flush());
      files->mark(step);
      if (step % 5 == 0) compact(*database);
    }
  }

  const std::string torn = folder / "torn";
  check_covers_sectors_and_a_block(tear_everywhere(files->journal(), [&](const Cut& cut) {
    set_files(torn, cut.image);
    const Index durable = value_of(verify_disk_map(torn));
    CHECK((files_of(torn) == cut.image));
    CHECK(durable.value >= cut.acknowledged);
    {
      const auto disk = std::make_shared<FaultFileSystem>(cut.image);
      const auto map =
          value_of(storage::map_over(value_of(storage::MapDatabase::open(torn, {}, disk))));
      CHECK(map->durable_index() == durable);
      check_done(commit_step(*map, durable.value + 1));
      CHECK(count_keys(*map) == durable.value + 1);
    }
    CHECK(opens_unaided(torn));
  }));
}

// Would catch a node that does not start after a power cut, because of what a client had stored.
TEST_CASE("a torn record of a manifest may have keys that look like records",
          "[storage][rocks][crash][torn]") {
  const TemporaryFolder folder;
  const std::string path = folder / "map";
  const std::size_t key_bytes = GENERATE(2 * sector_bytes, block_bytes * 5 / 8);
  std::size_t synced = 0;
  {
    const auto database = value_of(storage::MapDatabase::open(path, {}));
    const auto map = value_of(storage::map_over(database));
    check_done(commit_step(*map, 1));
    check_done(database->flush());
    synced = fs::file_size(newest(path, "MANIFEST"));
    check_done(map->put(key_of_records(key_bytes), "value"));
    check_done(map->commit({2}, {}));
    check_done(database->flush());
  }
  const fs::path manifest = newest(path, "MANIFEST");
  const Bytes whole = content_of(manifest);
  for (std::size_t at = (synced / sector_bytes + 1) * sector_bytes; at + 1 < whole.size();
       at += sector_bytes) {
    for (const Bytes& torn : {whole.substr(0, at), zeroed_from(whole, at)}) {
      CAPTURE(at, torn.size());
      overwrite(manifest, torn);
      CHECK(value_of(verify_disk_map(path)) == Index{1});
    }
  }

  // A header that claims a real record too is still found out.
  if (whole.size() > block_bytes) return;
  overwrite(manifest, with_record(whole, 1).replace(synced, 6, "????\xff\x3f"));
  CHECK(verify_disk_map(path).code() == Errc::corrupt);
}

TEST_CASE("a log's manifest is refused for damage that no power cut explains",
          "[storage][rocks][rot][torn]") {
  const StoppedLog log;
  const std::size_t sector = (log.whole.size() / sector_bytes + 1) * sector_bytes;
  const Bytes longer = with_record(log.whole, GENERATE(2 * sector_bytes, 2 * block_bytes));
  Errc expected = Errc::corrupt;
  SECTION("zeros before the synced end") {
    overwrite(log.manifest, zeroed_from(log.whole, sector - 2 * sector_bytes));
  }
  SECTION("zeros in a record that is recorded as synced") {
    overwrite(log.manifest, zeroed_from(longer, log.whole.size()));
    record_as_synced(log.path, log.manifest, longer.size());
    expected = Errc::data_missing;
  }
  SECTION("a valid record after a sector of zeros") {
    const std::size_t from = GENERATE(false, true) ? log.whole.size() : sector;
    const std::size_t zeros = sector + sector_bytes - from;
    overwrite(log.manifest, with_record(longer, 1).replace(from, zeros, zeros, '\0'));
  }
  SECTION("a valid record after a header that claims the rest of the file") {
    overwrite(log.manifest, with_record(longer, 1).replace(log.whole.size(), 6, "????\xff\x3f"));
  }
  SECTION("a changed byte in the last record") {
    overwrite(log.manifest, Bytes(longer).replace(longer.size() - 1, 1, "?"));
  }
  const Result<void> started = inspect_and_start(log.path, 3);
  REQUIRE(started.code() == expected);
  CHECK_THAT(started.error().detail, Catch::Contains(log.manifest));
}

// RocksDB 7.8 may write these two records after a change of manifest.
TEST_CASE("zeros do not keep a flushed write-ahead log in the manifest", "[storage][rocks][torn]") {
  const StoppedLog log;
  const auto oldest = storage::wal_number(newest(log.path, ".log").filename().native()).value();
  const Bytes wal = varint(oldest - 1) + '\2' + varint(1000) + '\1';
  Bytes manifest = log.whole;
  storage::append_record(manifest, '\2' + varint(oldest) + '\x0a' + varint(oldest));
  storage::append_record(manifest, varint(8199) + varint(wal.size()) + wal);
  overwrite(log.manifest, manifest + Bytes(147, '\0'));
  check_done(inspect_and_start(log.path, 3));
}

TEST_CASE("a torn end is dropped from a manifest that has no summary", "[storage][rocks][torn]") {
  const StoppedLog log;
  Bytes manifest = log.whole;
  storage::append_record(manifest, varint(200) + varint(0));  // The default column family.
  const std::size_t sector = (manifest.size() / sector_bytes + 1) * sector_bytes;
  overwrite(log.manifest, zeroed_from(with_record(manifest, 2 * sector_bytes), sector));
  check_done(inspect_and_start(log.path, 3));
}

TEST_CASE("a map keeps the table of a rotten flush until it is written",
          "[storage][rocks][rot][torn]") {
  const RottenMap rotten;
  const Bytes& whole = rotten.whole;
  const Bytes shapes[] = {content_of(rotten.manifest), zeroed_from(whole, rotten.last_record),
                          whole.substr(0, rotten.last_record + 100)};
  overwrite(rotten.manifest, shapes[GENERATE(0, 1, 2)]);
  const DiskImage before = files_of(rotten.path);
  auto map = value_of(open_disk_map(rotten.path));
  CHECK(map->durable_index() == Index{2});
  CHECK(count_keys(*map) == 2);
  CHECK(map->find(key_of(2)) == "value");
  CHECK(open_disk_map(rotten.path).code() == Errc::busy);
  map->request_durable({3});
  map->request_compaction();

  SECTION("the start is refused") {
    map.reset();
    CHECK((files_of(rotten.path) == before));
    overwrite(rotten.manifest, whole);
    CHECK(count_keys(*value_of(open_disk_map(rotten.path))) == 3);
  }
  SECTION("the replica heals") {
    check_done(map->quarantine());
    CHECK((files_of(rotten.path + ".damaged") == before));
    check_done(map->replace()->finish({7}, {}));
  }
  SECTION("a snapshot is restored") {
    check_done(map->replace()->finish({7}, {}));
    map.reset();
    CHECK(value_of(verify_disk_map(rotten.path)) == Index{7});
  }
}

TEST_CASE("a map is refused and unchanged if the record of a compaction has rotted",
          "[storage][rocks][rot][torn]") {
  const RottenMap rotten(true);
  const DiskImage before = files_of(rotten.path);
  CHECK(verify_disk_map(rotten.path).code() == Errc::corrupt);
  CHECK(open_disk_map(rotten.path).code() == Errc::corrupt);
  CHECK((files_of(rotten.path) == before));
  overwrite(rotten.manifest, rotten.whole);
  CHECK(count_keys(*value_of(open_disk_map(rotten.path))) == 3);
}

TEST_CASE("the first commit after a torn manifest waits for space, and keeps views",
          "[storage][rocks][shortage][torn]") {
  const RottenMap rotten;
  const auto disk = std::make_shared<FaultFileSystem>(files_of(rotten.path));
  const auto map =
      value_of(storage::map_over(value_of(storage::MapDatabase::open(rotten.path, {}, disk))));
  const auto view = map->view();
  disk->set_full(true);
  CHECK(commit_step(*map, 3).code() == Errc::storage_full);
  CHECK(count_keys(*map) == 2);
  disk->set_full(false);
  check_done(map->commit({3}, {}));
  CHECK(count_keys(*map) == 3);

  int seen = 0;
  while (value_of(view->next([&](BytesView, BytesView) { return ++seen > 0; }))) {
  }
  CHECK(seen == 2);
}

}  // namespace raft::torn_manifest_cases
