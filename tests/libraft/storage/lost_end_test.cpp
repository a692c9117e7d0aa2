// A log that has lost synced batches is refused, and one that a power cut has torn is not. Catches
// a node that votes without entries that it has acknowledged.
#include <filesystem>

#include "crash_copy.hpp"
#include "real_log.hpp"
#include "storage/rocks/rocks_common.hpp"
#include "storage/rocks/synced_ends.hpp"
#include "storage/rocks/wal_tail.hpp"
#include "temporary_folder.hpp"
#include "util/printable.hpp"

namespace raft::lost_end_cases {
namespace {

namespace fs = std::filesystem;
using namespace real_log;

void put(storage::RocksEngine& engine, int first, int count, std::size_t bytes = 500) {
  for (int key = first; key < first + count; ++key) {
    storage::KvBatch batch;
    batch.put(std::to_string(key), Bytes(bytes, 'x'));
    check_done(engine.write(batch, true));
  }
}

int count_keys(const std::string& folder) {
  int keys = 0;
  check_done(value_of(open_log(folder))->scan({"", "~"}, [&](BytesView, BytesView) {
    return ++keys > 0;
  }));
  return keys;
}

/// At a start, and by the check that inspect() makes.
void check_refused(const std::string& folder, const fs::path& file) {
  const auto opened = open_log(folder);
  const auto inspected = storage::find_torn_batch(folder);
  REQUIRE_FALSE(opened);
  REQUIRE_FALSE(inspected);
  for (const Error& error : {opened.error(), inspected.error()}) {
    CHECK(error.code == Errc::data_missing);
    CHECK_THAT(error.detail, Catch::Contains("has lost its end") && Catch::Contains(file));
  }
}

/// As an earlier release does, which knows nothing of the file `synced`.
void put_without_recording(const std::string& folder, const std::string& key) {
  rocksdb::Options options =
      storage::common_options(std::make_shared<storage::RocksWarnings>(util::Log()));
  options.track_and_verify_wals_in_manifest = true;
  std::unique_ptr<rocksdb::DB> db;
  REQUIRE(storage::open_database(options, folder, false, db).ok());
  if (!key.empty()) REQUIRE(db->Put({}, key, "value").ok());
}

}  // namespace

TEST_CASE("a log whose newest file has lost synced batches is refused", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  const bool is_killed = GENERATE(false, true);
  // With the filler, the write-ahead log of the start is gone, and the manifest has grown.
  const int fillers = is_killed ? 0 : GENERATE(0, 8);
  {
    const auto engine = value_of(open_log(folder / "stopped"));
    put(*engine, 100, fillers, 100'000);
    put(*engine, 0, 20);
    if (is_killed) copy_as_crashed(folder / "stopped", folder / "killed");
  }
  const std::string log = folder / (is_killed ? "killed" : "stopped");
  const fs::path wal = newest(log, ".log");
  const Bytes whole = content_of(wal);
  const std::size_t end = whole.find_last_not_of('\0') + 1;
  for (const std::size_t kept : {std::size_t{0}, end / 2, end - 1}) {
    CAPTURE(kept, end);
    overwrite(wal, whole.substr(0, kept));
    check_refused(log, wal);
  }
  overwrite(wal, Bytes(whole.size(), '\0'));
  check_refused(log, wal);
  fs::remove(wal);
  check_refused(log, wal);
  overwrite(wal, whole);
  CHECK(count_keys(log) == fillers + 20);
}

// Its last record names the table with all batches of the process before.
TEST_CASE("a log whose manifest was cut short is refused", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  put(*value_of(open_log(folder.path())), 0, 20);
  put(*value_of(open_log(folder.path())), 20, 1);
  const fs::path manifest = newest(folder.path(), "MANIFEST");
  const Bytes whole = content_of(manifest);
  for (std::size_t kept = 0; kept < whole.size(); kept += 7) {
    overwrite(manifest, whole.substr(0, kept));
    check_refused(folder.path(), manifest);
  }
  overwrite(manifest, whole);
  CHECK(count_keys(folder.path()) == 21);
}

TEST_CASE("any earlier or torn record of the synced ends lets a log open", "[storage][rocks]") {
  const TemporaryFolder folder;
  const std::string synced = folder / std::string(storage::synced_ends_name);
  std::vector<Bytes> versions{""};
  for (int life = 0; life < 2; ++life) {
    const auto engine = value_of(open_log(folder.path()));
    for (int key = 0; key < 4; ++key) {
      versions.push_back(content_of(synced));
      put(*engine, 4 * life + key, 1, 100'000);
    }
  }
  const Bytes last = content_of(synced);
  versions.push_back(last.substr(0, 20));
  versions.push_back(Bytes(last).replace(24, 1, "\x7f"));
  for (const Bytes& version : versions) {
    overwrite(synced, version);
    CHECK_FALSE(value_of(storage::find_torn_batch(folder.path())));
  }
  CHECK(count_keys(folder.path()) == 8);
}

TEST_CASE("a log opens after an earlier release has used it", "[storage][rocks]") {
  const TemporaryFolder folder;
  put(*value_of(open_log(folder.path())), 0, 20);
  const bool writes = GENERATE(false, true);
  put_without_recording(folder.path(), writes ? "earlier" : "");
  CHECK(count_keys(folder.path()) == (writes ? 21 : 20));
}

TEST_CASE("the file of the synced ends has its format", "[storage][rocks][golden]") {
  const TemporaryFolder folder;
  storage::SyncedEndsWriter writer;
  check_done(writer.begin(folder.path()));
  for (const char* path :
       {"log/MANIFEST-000005", "log/000004.log", "log/000003.log", "log/7.sst"}) {
    writer.appended(path, 0x100);
    writer.appended(path, 2);
    writer.synced(path);
    writer.appended(path, 1);
  }
  writer.opened();
  writer.acknowledged();
  CHECK(util::hexadecimal(content_of(folder / "synced")) ==
        "5241465453594e4301"
        "0400000000000000"
        "0201000000000000"
        "0500000000000000"
        "0201000000000000"
        "d8b12d27");
}

}  // namespace raft::lost_end_cases
