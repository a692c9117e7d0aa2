// Damage to each file of a map on disk and of a log, both with many tables in one level: a read
// gives all that was written or an error, never less.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <set>

#include <libraft/bytes.hpp>
#include "log_samples.hpp"
#include "map/rocks/map_database.hpp"
#include "storage/rocks/rocks_engine.hpp"
#include "temporary_folder.hpp"
#include "tests/support/no_descriptors.hpp"

namespace raft::rocks_damage_cases {
namespace {

namespace fs = std::filesystem;
using Content = std::map<Bytes, Bytes>;
using Read = std::function<Result<void>(const OrderedMap::Visitor&)>;

constexpr int records = 1'000;
// More than RocksDB opens at its start.
constexpr std::size_t tables_min = 20;

Bytes key_of(int number) { return "k" + std::to_string(10'000 + number); }
Bytes value_for(int number, std::size_t bytes) {
  return Bytes(bytes, static_cast<char>('a' + number % 26));
}

void check_ok(const rocksdb::Status& status) {
  if (!status.ok()) FAIL(status.ToString());
}

void split_into_tables(rocksdb::DB& db) {
  check_ok(db.SetOptions({{"target_file_size_base", "10000"}}));
  rocksdb::CompactRangeOptions all;
  all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  check_ok(db.CompactRange(all, nullptr, nullptr));
  std::vector<rocksdb::LiveFileMetaData> tables;
  db.GetLiveFilesMetaData(&tables);
  REQUIRE(tables.size() >= tables_min);
}

/// With `reused`, the second half lies over erased keys, as after a replacement into a generation
/// that was used before.
Content make_map(const std::string& folder, bool reused) {
  const auto database = value_of(storage::MapDatabase::open(folder, {}));
  Content content;
  rocksdb::WriteBatch batch;
  for (int number = 0; number < records; ++number) {
    check_ok(batch.Put("a" + key_of(number), content[key_of(number)] = value_for(number, 300)));
  }
  check_done(database->write(batch));
  split_into_tables(*database->get());
  if (!reused) return content;

  batch.Clear();
  check_ok(batch.DeleteRange("a" + key_of(records / 2), "b"));
  content.erase(content.find(key_of(records / 2)), content.end());
  for (int number = records / 2 + 1; number < records - 1; number += 3) {
    check_ok(batch.Put("a" + key_of(number), content[key_of(number)] = "new"));
  }
  check_done(database->write(batch));
  check_done(database->flush());
  return content;
}

Result<std::unique_ptr<storage::RocksEngine>> open_log(const std::string& folder) {
  storage::RocksOptions options;
  options.folder = folder;
  return storage::RocksEngine::open(options);
}

/// Tables, a blob file and a write-ahead log; a prefix and a suffix are erased as ranges.
Content make_log(const std::string& folder) {
  Content content;
  const auto write = [&](int first, int last, storage::KvBatch batch) {
    for (int number = first; number < last; ++number) {
      const std::size_t bytes = number % 100 == 50 ? 2'000 : 300;
      batch.put(key_of(number), content[key_of(number)] = value_for(number + first, bytes));
    }
    check_done(value_of(open_log(folder))->write(batch, true));
  };
  const auto erase = [&](int first, int last) {
    content.erase(content.lower_bound(key_of(first)), content.lower_bound(key_of(last)));
    storage::KvBatch batch;
    batch.erase_range(key_of(first), key_of(last));
    return batch;
  };
  write(0, records, {});
  write(0, 1, {});
  {
    rocksdb::Options options =
        storage::common_options(std::make_shared<storage::RocksWarnings>(util::Log()));
    options.enable_blob_files = true;
    options.min_blob_size = 512;
    std::unique_ptr<rocksdb::DB> db;
    check_ok(storage::open_database(options, folder, false, db));
    split_into_tables(*db);
  }
  write(records - 100, records - 90, erase(records - 100, records));
  write(records - 90, records - 80, erase(0, 40));
  return content;
}

std::map<std::string, Read> reads_of(DurableMap& map) {
  return {
      {"scan up", [&](const auto& visit) { return map.scan({}, visit); }},
      {"scan down", [&](const auto& visit) { return map.scan({.descending = true}, visit); }},
      {"view",
       [&](const auto& visit) -> Result<void> {
         const auto view = map.view();
         Result<bool> more = true;
         while (more && *more) more = view->next(visit);
         return more ? Result<void>{} : more.error();
       }},
      {"walk",
       [&](const auto& visit) {
         map.walk({}, visit);
         return map.commit({1}, {});
       }},
  };
}

Read scan_of(const storage::RocksEngine& log) {
  return [&](const auto& visit) { return log.scan({"k", "l"}, visit); };
}

/// Whatever was visited must be right, and without an error it must be everything.
Result<void> check_read(const Read& read, const Content& expected) {
  Content seen;
  Result<void> result = read([&](BytesView key, BytesView value) {
    seen.emplace(key, value);
    return true;
  });
  CHECK(std::ranges::includes(expected, seen));
  if (result) CHECK(seen.size() == expected.size());
  return result;
}

void check_names_damage(const Error& error, const std::string& folder) {
  INFO(error.detail);
  CHECK((error.code == Errc::corrupt || error.code == Errc::data_missing));
  CHECK_THAT(error.detail, Catch::Contains(folder));
}

void change_byte(const fs::path& path, std::uintmax_t offset) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const int byte = file.seekg(static_cast<std::streamoff>(offset)).get();
  REQUIRE(file.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(byte ^ 0x40)));
}

/// Calls `check` for copies of `whole`, each with one byte changed at the head, in the middle or at
/// the end of one file. Returns the kinds of files, by their extensions or names.
std::set<std::string> damage_each_file(const std::string& whole, const std::string& copy,
                                       const std::function<void()>& check) {
  std::set<std::string> kinds;
  for (const fs::directory_entry& file : fs::directory_iterator(whole)) {
    const std::string name = file.path().filename();
    const std::uintmax_t size = file.file_size();
    if (size == 0) continue;
    kinds.insert(file.path().has_extension() ? file.path().extension().string()
                                             : name.substr(0, name.find('-')));
    for (const std::uintmax_t offset : {std::uintmax_t{0}, size / 2, size - 1}) {
      INFO("byte " << offset << " of " << size << " in " << name);
      fs::remove_all(copy);
      fs::copy(whole, copy);
      change_byte(fs::path(copy) / name, offset);
      check();
    }
  }
  return kinds;
}

}  // namespace

// Would catch a backup, a snapshot or a list that lacks the rest of a level, and replicas that
// differ because a walk ended early on one of them.
TEST_CASE("a damaged map gives all of its keys or an error", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  const Content content = make_map(folder / "whole", GENERATE(false, true));
  std::size_t refused = 0;
  const auto kinds = damage_each_file(folder / "whole", folder / "copy", [&] {
    const Result<Index> verified = verify_disk_map(folder / "copy");
    if (!verified) check_names_damage(verified.error(), folder / "copy");
    const auto map = open_disk_map(folder / "copy");
    if (!map) {
      CHECK_FALSE(verified);
      return check_names_damage(map.error(), folder / "copy");
    }
    for (const auto& [name, read] : reads_of(**map)) {
      INFO(name);
      const Result<void> result = check_read(read, content);
      if (result) continue;
      check_names_damage(result.error(), folder / "copy");
      CHECK((*map)->damage());
      CHECK_FALSE(verified);
      ++refused;
    }
  });
  CHECK(refused >= 4 * tables_min);
  CHECK(std::ranges::includes(kinds, std::set<std::string>{".sst", "CURRENT", "MANIFEST"}));
}

// Would catch a start with a log that is shorter than was promised, or has erased entries again.
TEST_CASE("a damaged log gives all of its records or an error", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  const Content content = make_log(folder / "whole");
  check_done(check_read(scan_of(*value_of(open_log(folder / "whole"))), content));
  fs::remove_all(folder / "whole");
  make_log(folder / "whole");
  const auto kinds = damage_each_file(folder / "whole", folder / "copy", [&] {
    const auto log = open_log(folder / "copy");
    const Result<void> result = log ? check_read(scan_of(**log), content) : log.error();
    if (!result) check_names_damage(result.error(), folder / "copy");
  });
  CHECK(std::ranges::includes(
      kinds, std::set<std::string>{".blob", ".log", ".sst", "CURRENT", "MANIFEST"}));
}

// Would catch a database that opens with an older list of its tables, and deletes the newer ones.
TEST_CASE("a damaged length in a manifest is not taken for its end", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  const bool is_log = GENERATE(false, true);
  is_log ? make_log(folder / "whole") : make_map(folder / "whole", true);
  std::string name;
  std::ifstream(folder / "whole/CURRENT") >> name;
  std::ifstream file(folder / ("whole/" + name), std::ios::binary);
  const Bytes manifest(std::istreambuf_iterator<char>(file), {});
  REQUIRE(manifest.size() > 100);
  // A record is crc:u32 length:u16 type:u8 and its bytes.
  for (std::size_t at = 0; at < manifest.size();
       at += std::size_t{7} + util::Reader(BytesView(manifest).substr(at + 4, 2)).u16()) {
    INFO("record at " << at << " of " << manifest.size());
    fs::remove_all(folder / "copy");
    fs::copy(folder / "whole", folder / "copy");
    change_byte(folder / ("copy/" + name), at + 5);
    const auto check_refused = [&](const auto& opened) {
      REQUIRE_FALSE(opened);
      CHECK(opened.code() == Errc::corrupt);
      CHECK_THAT(opened.error().detail, Catch::Contains(name));
    };
    is_log ? check_refused(open_log(folder / "copy"))
           : check_refused(open_disk_map(folder / "copy"));
  }
}

// Would catch erased keys that come back because scans ignore range tombstones.
TEST_CASE("keys under a range tombstone stay erased", "[storage][rocks]") {
  const TemporaryFolder folder;
  const Content content = make_map(folder / "map", true);
  const auto map = value_of(open_disk_map(folder / "map"));
  for (const auto& [name, read] : reads_of(*map)) {
    INFO(name);
    check_done(check_read(read, content));
  }
}

TEST_CASE("a scan that cannot open a table says so", "[storage][rocks][errors]") {
  const TemporaryFolder folder;
  const Content in_map = make_map(folder / "map", false);
  const Content in_log = make_log(folder / "log");
  const auto map = value_of(open_disk_map(folder / "map"));
  const auto log = value_of(open_log(folder / "log"));
  for (const auto& [read, content] :
       {std::pair(reads_of(*map).at("view"), in_map), std::pair(scan_of(*log), in_log)}) {
    const Read starved = [&read = read](const auto& visit) {
      const test_support::NoDescriptors none;
      return read(visit);
    };
    const Result<void> result = check_read(starved, content);
    REQUIRE_FALSE(result);
    CHECK(result.code() == Errc::storage_full);
    check_done(check_read(read, content));
  }
}

}  // namespace raft::rocks_damage_cases
