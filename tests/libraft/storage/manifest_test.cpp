// RocksDB's manifests stay small, and a change of manifest loses nothing. A manifest names the
// first and last key of each table, so long keys make it grow in a few flushes.
#include <atomic>
#include <filesystem>
#include <fstream>
#include <functional>
#include <mutex>
#include <set>

#include "counted_heap.hpp"
#include "fault_file_system.hpp"
#include "map/rocks/map_database.hpp"
#include "real_log.hpp"
#include "storage/rocks/manifest_summary.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/rocks/synced_ends.hpp"
#include "storage/rocks/wal_framing.hpp"
#include "storage/rocks/wal_tail.hpp"
#include "temporary_folder.hpp"
#include "tests/support/wait_until.hpp"
#include "watched_env.hpp"

namespace raft::manifest_cases {
namespace {

namespace fs = std::filesystem;
using namespace real_log;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

constexpr std::size_t mib = std::size_t{1} << 20;
constexpr std::size_t block_bytes = 32768;
constexpr std::size_t long_key_bytes = 50'000;
constexpr int steps_max = 100;  ///< So many flushes would write a manifest of 10 MB.

fs::path current_manifest(const fs::path& folder) {
  const Bytes line = content_of(folder / "CURRENT");
  return folder / line.substr(0, line.find('\n'));
}

enum class Call : std::uint8_t { create, sync, rename, remove };

/// Asks `before` ahead of each call, which fails if the answer is an error.
class Intercepted final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "Intercepted"; }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IODebugContext* context) override {
    IOStatus status = before(Call::create, path);
    if (status.ok()) status = target()->NewWritableFile(path, options, file, context);
    if (!status.ok()) return status;
    *file = std::make_unique<File>(std::move(*file), *this, path);
    return status;
  }
  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* folder,
                        IODebugContext* context) override {
    IOStatus status = target()->NewDirectory(path, options, folder, context);
    if (status.ok()) *folder = std::make_unique<Folder>(std::move(*folder), *this);
    return status;
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* context) override {
    const IOStatus status = before(Call::rename, to);
    return status.ok() ? target()->RenameFile(from, to, options, context) : status;
  }
  IOStatus DeleteFile(const std::string& path, const IOOptions& options,
                      IODebugContext* context) override {
    const IOStatus status = before(Call::remove, path);
    return status.ok() ? target()->DeleteFile(path, options, context) : status;
  }

  std::function<IOStatus(Call, const std::string& path)> before;

 private:
  struct File final : rocksdb::FSWritableFileOwnerWrapper {
    File(std::unique_ptr<rocksdb::FSWritableFile> file, Intercepted& owner, std::string name)
        : FSWritableFileOwnerWrapper(std::move(file)), files(owner), path(std::move(name)) {}
    IOStatus Sync(const IOOptions& options, IODebugContext* context) override {
      const IOStatus status = files.before(Call::sync, path);
      return status.ok() ? target()->Sync(options, context) : status;
    }
    Intercepted& files;
    std::string path;
  };
  struct Folder final : rocksdb::FSDirectoryWrapper {
    Folder(std::unique_ptr<rocksdb::FSDirectory> folder, Intercepted& owner)
        : FSDirectoryWrapper(std::move(folder)), files(owner) {}
    IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* context,
                                 const rocksdb::DirFsyncOptions& reason) override {
      const IOStatus status = files.before(Call::sync, reason.renamed_new_name);
      return status.ok() ? FSDirectoryWrapper::FsyncWithDirOptions(options, context, reason)
                         : status;
    }
    Intercepted& files;
  };
};

/// A journalled disk that makes no real syncs.
struct Disk {
  using Before = decltype(Intercepted::before);
  explicit Disk(Before before = [](Call, const std::string&) { return IOStatus::OK(); }) {
    files->before = std::move(before);
  }

  Result<std::unique_ptr<storage::RocksEngine>> open_log(const std::string& folder,
                                                         bool read_only = false) {
    storage::RocksOptions options;
    options.folder = folder;
    options.write_buffer_bytes = std::size_t{64} << 10;
    options.read_only = read_only;
    options.env = &env;
    return storage::RocksEngine::open(options);
  }

  std::shared_ptr<FaultFileSystem> journalled = std::make_shared<FaultFileSystem>();
  std::shared_ptr<Intercepted> files = std::make_shared<Intercepted>(journalled);
  WatchedEnv env{rocksdb::NewCompositeEnv(storage::with_checked_reads(files))};
};

/// Overwrites the log's only key with the number of the step. Each step fills a memtable.
Result<void> write_step(storage::RocksEngine& engine, int step) {
  storage::KvBatch batch;
  batch.put(Bytes(long_key_bytes, 'k'), std::to_string(step) + Bytes(20'000, ' '));
  return engine.write(batch, true);
}

int last_step(const storage::RocksEngine& engine) {
  return std::stoi(value_of(engine.get(Bytes(long_key_bytes, 'k'))).value());
}

/// Returns the step during which the manifest has changed. `done` follows each step.
int write_until_change(
    Disk& disk, storage::RocksEngine& engine, const std::string& folder,
    const std::function<void()>& done = [] {}) {
  const fs::path first = current_manifest(folder);
  for (int step = 1;; ++step) {
    REQUIRE(step < steps_max);
    check_done(write_step(engine, step));
    done();
    disk.env.wait_until_idle();
    if (current_manifest(folder) != first) return step;
  }
}

void write_folder(const fs::path& folder, const DiskImage& image) {
  fs::remove_all(folder);
  fs::create_directory(folder);
  for (const auto& [name, bytes] : image) overwrite(folder / name, bytes);
}

void flush_key(storage::MapDatabase& database, const Bytes& key) {
  rocksdb::WriteBatch batch;
  REQUIRE(batch.Put(key, "value").ok());
  check_done(database.write(batch));
  check_done(database.flush());
}

Bytes varints(std::initializer_list<std::uint64_t> numbers) {
  Bytes bytes;
  for (std::uint64_t number : numbers) {
    for (; number >= 0x80; number >>= 7) bytes.push_back(static_cast<char>(number | 0x80));
    bytes.push_back(static_cast<char>(number));
  }
  return bytes;
}

/// Appends months of history to the manifest of a closed database: each flush adds a table and a
/// blob file, and a compaction deletes both.
void age_manifest(const std::string& folder, std::size_t bytes) {
  Bytes manifest = content_of(current_manifest(folder));
  const Bytes key = varints({88}) + Bytes(80, 'k') + varints({1, 1, 0, 0, 0, 0, 0, 0});
  const Bytes keys = key + key;
  for (std::uint64_t file = 1'000'000; manifest.size() < bytes; file += 2) {
    storage::append_record(manifest, varints({103, 0, file, mib}) + keys +
                                         varints({1, 1, 1, 400, file + 1, 9, mib, 0, 0, 0}));
    storage::append_record(manifest, varints({6, 0, file, 401, file + 1, 9, mib, 0}));
  }
  overwrite(current_manifest(folder), manifest);
}

/// Fills a manifest up to `bytes` with a field that RocksDB skips. All blocks but the last end in
/// three bytes of padding.
Bytes padded(Bytes manifest, std::size_t bytes) {
  for (std::size_t end = manifest.size() / block_bytes * block_bytes + 2 * block_bytes;
       end <= bytes; end += block_bytes) {
    const std::size_t headers = end - manifest.size() > block_bytes + 7 ? 14 : 7;
    const std::size_t from = std::max(manifest.size(), headers == 7 ? end - block_bytes : 0);
    const std::size_t text = end - from - headers - 5 - (end < bytes ? 3 : 0);
    storage::append_record(manifest, varints({9000, text}) + Bytes(text, 'x'));
  }
  return manifest;
}

/// All that RocksDB knows of the files of a closed database.
std::string describe(const std::string& folder, rocksdb::Env* env) {
  rocksdb::Options options =
      storage::common_options(std::make_shared<storage::RocksWarnings>(util::Log()));
  options.env = env;
  options.track_and_verify_wals_in_manifest = true;
  std::unique_ptr<rocksdb::DB> db;
  const rocksdb::Status status = storage::open_database(options, folder, true, db);
  if (!status.ok()) return status.ToString();
  std::string files;
  std::string oldest_wal;
  REQUIRE(db->GetProperty(rocksdb::DB::Properties::kSSTables, &files));
  REQUIRE(db->GetProperty(rocksdb::DB::Properties::kMinLogNumberToKeep, &oldest_wal));
  return files + oldest_wal + " " + std::to_string(db->GetLatestSequenceNumber());
}

void record_manifest_as_synced(const std::string& folder) {
  const fs::path manifest = current_manifest(folder);
  storage::SyncedEndsWriter writer;
  check_done(writer.begin(folder));
  writer.appended(manifest.native(), fs::file_size(manifest));
  writer.synced(manifest.native());
  writer.opened();
}

}  // namespace

TEST_CASE("a database with a manifest of 64 MiB opens in little memory", "[storage][rocks]") {
  const TemporaryFolder folder;
  const std::string log = folder / "log";
  const std::string map = folder / "map";
  check_done(write_step(*value_of(open_log(log)), 7));
  flush_key(*value_of(storage::MapDatabase::open(map, {})), "key");
  for (const std::string& database : {log, map}) age_manifest(database, 64 * mib);
  record_manifest_as_synced(log);

  const std::ptrdiff_t peak = peak_heap_bytes_of([&] {
    CHECK(last_step(*value_of(open_log(log))) == 7);
    CHECK(value_of(storage::MapDatabase::open(map, {}))->tables().size() == 1);
  });
  CHECK(peak < static_cast<std::ptrdiff_t>(16 * mib));
  for (const std::string& database : {log, map}) {
    CHECK(fs::file_size(current_manifest(database)) < mib);
  }
}

TEST_CASE("RocksDB finds in the summary of a manifest what it finds in the manifest",
          "[storage][rocks]") {
  const TemporaryFolder folder;
  Disk disk;
  auto engine = value_of(disk.open_log(folder.path()));
  // The steps leave tables on two levels, and blob files with and without garbage.
  for (int step = 0; step < 120; ++step) {
    storage::KvBatch batch;
    for (int part = 0; part < 4; ++part) {
      batch.put(std::to_string(1000 + 4 * step + part), Bytes(5'000, 'x'));
    }
    if (step % 10 == 9) batch.erase_range("", std::to_string(1000 + 2 * step + 1));
    check_done(engine->write(batch, true));
    disk.env.wait_until_idle();
  }
  engine.reset();
  const fs::path manifest = current_manifest(folder.path());
  const Bytes content = content_of(manifest);
  const Bytes long_content = padded(content, 32 * mib);
  // Appends a record and cuts off its end. RocksDB itself reads the short manifest.
  const auto compare_with = [&](const Bytes& record, std::size_t cut = 0) {
    const auto describe_after = [&](Bytes changed, rocksdb::Env* env) {
      storage::append_record(changed, record);
      changed.resize(changed.size() - cut);
      overwrite(manifest, changed);
      return describe(folder.path(), env);
    };
    std::string expected = describe_after(content, rocksdb::Env::Default());
    CHECK((storage::summarize_manifest(manifest) != nullptr) == (cut > 0));
    CHECK(describe_after(long_content, &disk.env) == expected);
    return expected;
  };
  const Bytes skipped = varints({9000, 0});
  const Bytes deletion_of_unknown_table = varints({6, 0, 9'999});
  CHECK_THAT(compare_with(skipped), Catch::Contains("garbage_blob_count"));
  CHECK(storage::summarize_manifest(manifest));
  CHECK_THAT(compare_with(deletion_of_unknown_table, 1), Catch::Contains("garbage_blob_count"));
  CHECK(storage::summarize_manifest(manifest));
  CHECK_THAT(compare_with(varints({8199, 5, 9'999, 2, 7, 1})), Catch::Contains("Missing WAL"));
  CHECK(storage::summarize_manifest(manifest));
  CHECK_THAT(compare_with(deletion_of_unknown_table), Catch::StartsWith("Corruption"));
  CHECK_THAT(compare_with(varints({77, 0})), Catch::StartsWith("Corruption"));
  REQUIRE(fs::remove(newest(folder.path(), ".sst")));
  CHECK_THAT(compare_with(skipped), Catch::Contains("No such file"));

  overwrite(manifest, Bytes(long_content).replace(mib + 100, 1, "?"));
  CHECK_FALSE(storage::summarize_manifest(manifest));
}

TEST_CASE("damage is found in every piece of a long manifest", "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  check_done(write_step(*value_of(open_log(folder.path())), 7));
  const fs::path manifest = current_manifest(folder.path());
  const Bytes whole = padded(content_of(manifest), 3 * mib);
  overwrite(manifest, whole);
  record_manifest_as_synced(folder.path());
  const auto code_with = [&](const Bytes& content) {
    overwrite(manifest, content);
    return storage::find_torn_batch(folder.path()).code();
  };
  for (const std::size_t at : {mib - 100, mib, 2 * mib + 100, 3 * mib - 1}) {
    CAPTURE(at);
    CHECK(code_with(whole.substr(0, at)) == Errc::data_missing);
    CHECK(code_with(Bytes(whole).replace(at, 1, "?")) == Errc::corrupt);
  }
  CHECK(code_with(whole.substr(0, mib) + Bytes(2 * mib, '\0')) == Errc::data_missing);
  CHECK(code_with(Bytes(whole).replace(mib, mib, mib, '\0')) == Errc::corrupt);
}

TEST_CASE("the log's manifest is limited, and its successor is refused if it was cut short",
          "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  Disk disk;
  auto engine = value_of(disk.open_log(folder.path()));
  int last = write_until_change(disk, *engine, folder.path(), [&] {
    CHECK(value_of(read_synced_ends(*value_of(storage::PosixFiles::open_present(folder.path()))))
              .manifest.bytes < 5 * mib);
  });
  if (GENERATE(false, true)) check_done(write_step(*engine, ++last));
  disk.env.wait_until_idle();
  engine.reset();

  const fs::path manifest = current_manifest(folder.path());
  const Bytes whole = content_of(manifest);
  overwrite(manifest, whole.substr(0, whole.size() - 1));
  CHECK(open_log(folder.path()).code() == Errc::data_missing);
  overwrite(manifest, whole);
  CHECK(last_step(*value_of(open_log(folder.path()))) == last);
}

// Would catch a file `synced` that names a manifest before CURRENT does: after a power cut RocksDB
// may give the same number to a shorter one.
TEST_CASE("a power cut at any step of a change of manifest loses nothing",
          "[storage][rocks][crash]") {
  constexpr int acknowledged_mark = -1;
  const TemporaryFolder folder;
  const std::string log = folder / "log";
  std::mutex mutex;
  std::vector<Bytes> versions;  // Of `synced`; the other marks are indexes into this.
  Disk disk([&](Call, const std::string&) {
    const std::lock_guard lock(mutex);
    versions.push_back(content_of(log + "/synced"));
    disk.journalled->mark(static_cast<int>(versions.size()) - 1);
    return IOStatus::OK();
  });
  auto engine = value_of(disk.open_log(log));
  const auto acknowledge = [&] { disk.journalled->mark(acknowledged_mark); };
  const int change = write_until_change(disk, *engine, log, acknowledge);
  check_done(write_step(*engine, change + 1));
  acknowledge();
  engine.reset();

  DiskState state;
  int acknowledged = 0;
  Bytes synced;
  std::set<Bytes> currents;
  std::set<std::size_t> opened;
  const std::string cut = folder / "cut";
  for (const DiskChange& step : disk.journalled->journal()) {
    state.apply(step);
    if (step.kind == DiskChange::Kind::mark) {
      acknowledged += step.mark == acknowledged_mark;
      if (step.mark >= 0) synced = versions[static_cast<std::size_t>(step.mark)];
    }
    if (acknowledged < change - 1) continue;
    for (std::size_t names = 0; names <= state.unsynced_names(); ++names) {
      for (const auto survivor : {DiskState::whole, DiskState::durable, DiskState::hollow}) {
        DiskImage image = state.after_cut(names, survivor);
        image["synced"] = synced;
        // An image is opened once. Its files differ from other images' in size or in the last
        // bytes.
        Bytes outline = std::to_string(acknowledged);
        for (const auto& [name, bytes] : image) {
          outline += name + std::to_string(bytes.size());
          outline += bytes.substr(bytes.size() - std::min<std::size_t>(bytes.size(), 64));
        }
        if (!opened.insert(std::hash<Bytes>()(outline)).second) continue;
        currents.insert(image["CURRENT"]);
        write_folder(cut, image);
        const auto ends = read_synced_ends(*value_of(storage::PosixFiles::open_present(cut)));
        CHECK(value_of(ends).manifest.file <=
              storage::manifest_number(current_manifest(cut).filename().native()).value());
        const int found = last_step(*value_of(Disk().open_log(cut)));
        CHECK((found == acknowledged || found == acknowledged + 1));
      }
    }
  }
  CHECK(currents.size() == 2);
}

TEST_CASE("the log continues after a change of manifest has found no space",
          "[storage][rocks][shortage]") {
  const auto [failing, part] = GENERATE(table<Call, std::string>(
      {{Call::create, "/MANIFEST"}, {Call::create, ".dbtmp"}, {Call::rename, "/CURRENT"}}));
  const TemporaryFolder folder;
  std::atomic<bool> is_armed = false;
  Disk disk([&, failing = failing, part = part](Call call, const std::string& path) {
    const bool fails = call == failing && path.find(part) != path.npos && is_armed.exchange(false);
    return fails ? IOStatus::NoSpace("full") : IOStatus::OK();
  });
  auto engine = value_of(disk.open_log(folder.path()));
  is_armed = true;
  int step = 0;
  Result<void> written;
  while (written && ++step < steps_max) {
    written = write_step(*engine, step);
    disk.env.wait_until_idle();
  }
  REQUIRE(written.code() == Errc::storage_full);
  check_done(engine->resume());
  CHECK(last_step(*engine) >= step - 1);
  check_done(write_step(*engine, step));
  engine.reset();
  CHECK(last_step(*value_of(open_log(folder.path()))) == step);
}

// A write lists the previous write-ahead log in the manifest. Here a slow sync lets the flush of
// that log come first, so the write lists a file that is about to be deleted.
TEST_CASE("a log opens although its new manifest lists a flushed write-ahead log",
          "[storage][rocks]") {
  const TemporaryFolder folder;
  std::atomic<bool> is_armed = false;
  std::atomic<bool> awaits_flush = false;
  std::atomic<bool> is_syncing = false;
  std::atomic<bool> has_changed = false;
  Disk disk([&](Call call, const std::string& path) {
    if (call == Call::rename && path.ends_with("/CURRENT")) has_changed = is_armed.load();
    const bool is_wal = path.ends_with(".log");
    if (call == Call::create && is_wal) awaits_flush = is_armed && !has_changed;
    if (call == Call::sync && path.find("/MANIFEST") != path.npos) awaits_flush = false;
    // A flush that ends before the write's sync begins would leave the write nothing to list.
    if (call == Call::create && path.ends_with(".sst")) {
      test_support::wait_until([&] { return is_syncing || !awaits_flush; });
    }
    if (call == Call::sync && is_wal) {
      is_syncing = true;
      test_support::wait_until([&] { return !awaits_flush; });
      is_syncing = false;
    }
    return IOStatus::OK();
  });
  auto engine = value_of(disk.open_log(folder.path()));
  is_armed = true;
  const int last = write_until_change(disk, *engine, folder.path());
  engine.reset();

  if (RAFT_ROCKSDB_VERSION == 708) {  // Without the summary, RocksDB refuses the folder.
    CHECK_THAT(describe(folder.path(), rocksdb::Env::Default()), Catch::Contains("Missing WAL"));
  }
  CHECK(last_step(*value_of(Disk().open_log(folder.path(), true))) == last);
  CHECK(last_step(*value_of(open_log(folder.path()))) == last);
}

TEST_CASE("a log is refused without an older write-ahead log that was not flushed",
          "[storage][rocks][rot]") {
  const TemporaryFolder folder;
  std::atomic<bool> is_written = false;
  Disk disk([&](Call call, const std::string& path) {
    if (call != Call::create || !path.ends_with(".sst")) return IOStatus::OK();
    test_support::wait_until([&] { return is_written.load(); });
    return IOStatus::NoSpace("full");
  });
  auto engine = value_of(disk.open_log(folder.path()));
  const fs::path older = newest(folder.path(), ".log");
  for (const int step : {1, 2}) CHECK(write_step(*engine, step));
  is_written = true;
  engine.reset();

  REQUIRE(newest(folder.path(), ".log") != older);
  REQUIRE(fs::remove(older));
  const auto opened = Disk().open_log(folder.path(), GENERATE(false, true));
  REQUIRE_FALSE(opened);
  CHECK_THAT(opened.error().detail, Catch::Contains("Missing WAL"));
}

TEST_CASE("a map keeps its manifest when the change to a new one fails", "[storage][rocks]") {
  const TemporaryFolder folder;
  std::atomic<bool> is_armed = false;
  const Disk disk([&](Call call, const std::string& path) {
    const bool fails = call == Call::create && path.ends_with(".dbtmp") && is_armed.exchange(false);
    return fails ? IOStatus::NoSpace("full") : IOStatus::OK();
  });
  auto database = value_of(storage::MapDatabase::open(folder.path(), {}, disk.files));
  flush_key(*database, "a");
  REQUIRE((*database)->CompactRange({}, nullptr, nullptr).ok());
  flush_key(*database, Bytes(3 * mib, 'b'));
  is_armed = true;
  REQUIRE_FALSE(database->drop_files("a").ok());
  // RocksDB now looks for obsolete files, as it does by itself every six hours.
  REQUIRE((*database)->DisableFileDeletions().ok());
#if RAFT_ROCKSDB_VERSION < 900
  REQUIRE((*database)->EnableFileDeletions(true).ok());
#else
  REQUIRE((*database)->EnableFileDeletions().ok());
#endif
  database.reset();
  CHECK(value_of(storage::MapDatabase::open(folder.path(), {}))->tables().size() == 2);
}

TEST_CASE("a map's manifest is limited, but not to less than its list of tables",
          "[storage][rocks]") {
  const TemporaryFolder folder;
  const Disk disk;
  auto database = value_of(storage::MapDatabase::open(folder.path(), {}, disk.files));
  const fs::path first = current_manifest(folder.path());
  for (const char letter : {'a', 'b', 'c', 'd'}) flush_key(*database, Bytes(mib * 3 / 4, letter));
  CHECK(current_manifest(folder.path()) != first);

  database.reset();
  database = value_of(storage::MapDatabase::open(folder.path(), {}));
  const fs::path large = current_manifest(folder.path());
  REQUIRE(fs::file_size(large) > 4 * mib);
  for (const char* key : {"e", "f"}) flush_key(*database, key);
  CHECK(current_manifest(folder.path()) == large);
}

TEST_CASE("starts leave no files behind", "[storage][rocks]") {
  const TemporaryFolder folder;
  const auto count_files_after_start = [&] {
    value_of(Disk().open_log(folder.path()));
    return std::ranges::count_if(fs::directory_iterator(folder.path()), [](const auto& file) {
      return file.path().extension() != ".trash" && file.path().extension() != ".log";
    });
  };
  count_files_after_start();
  const auto files = count_files_after_start();
  overwrite(folder / "OPTIONS-000002.dbtmp", "[Version]");
  for (int start = 0; start < 3; ++start) CHECK(count_files_after_start() == files);
}

}  // namespace raft::manifest_cases
