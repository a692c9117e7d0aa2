// What RocksEngine makes of errors from below, given by a file system that fails on demand.
#include <filesystem>
#include <memory>
#include <thread>

#include <rocksdb/rate_limiter.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fault_file_system.hpp"
#include "log_samples.hpp"
#include "map/rocks/map_database.hpp"
#include "storage/file_system.hpp"
#include "storage/rocks/rocks_common.hpp"
#include "storage/rocks/rocks_engine.hpp"
#include "temporary_folder.hpp"
#include "tests/support/no_descriptors.hpp"

namespace raft::rocks_errors_cases {
namespace {

using storage::KvBatch;
using storage::RocksEngine;

struct World {
  World() { open(); }
  void open() {
    engine.reset();
    storage::RocksOptions options;
    options.folder = folder / "log";
    options.env = env.get();
    options.log = log;
    engine = value_of(RocksEngine::open(options));
  }
  Result<void> put(const Bytes& key) {
    KvBatch batch;
    batch.put(key, Bytes(2'000, 'x'));
    return engine->write(batch, true);
  }
  bool has(const Bytes& key) { return value_of(engine->get(key)).has_value(); }

  TemporaryFolder folder;
  std::shared_ptr<FaultFileSystem> files = std::make_shared<FaultFileSystem>();
  std::unique_ptr<rocksdb::Env> env = files->make_env(files);
  util::Log log;
  std::unique_ptr<RocksEngine> engine;
};

}  // namespace

TEST_CASE("RocksDB's repeated warnings are held back, its errors are not", "[storage][rocks]") {
  std::vector<std::string> lines;
  const auto keep = [&](LogLevel, std::string_view, std::string_view line) {
    lines.emplace_back(line);
  };
  storage::RocksWarnings warnings(util::Log(keep, LogLevel::warning));
  for (int i = 0; i < 2; ++i) rocksdb::Warn(&warnings, "stall %d", i);
  rocksdb::Warn(&warnings, "another");
  for (int i = 0; i < 2; ++i) rocksdb::Error(&warnings, "error %d", i);
  CHECK(lines == std::vector<std::string>{"stall 0", "another", "error 0", "error 1"});
}

TEST_CASE("RocksDB's warnings and errors name their database", "[storage][rocks]") {
  std::string text;
  const auto keep = [&](LogLevel, std::string_view, std::string_view line) { text += line; };
  storage::RocksWarnings warnings(util::Log(keep, LogLevel::warning), "/data/log");
  rocksdb::Warn(&warnings, "stall; ");
  rocksdb::Error(&warnings, "error");
  CHECK(text == "the database in /data/log: stall; the database in /data/log: error");
}

// Would catch a restore that finds no space, since what the last one left is deleted slowly.
TEST_CASE("dropped files of a map are gone at once", "[storage][rocks]") {
  const TemporaryFolder folder;
  {
    const auto database = value_of(storage::MapDatabase::open(folder / "map", {}));
    rocksdb::WriteBatch batch;
    REQUIRE(batch.Put("b1", Bytes(std::size_t{16} << 20, 'x')).ok());
    check_done(database->write(batch));
    REQUIRE((*database)->CompactRange({}, nullptr, nullptr).ok());
    REQUIRE(database->drop_files("b").ok());
  }  // Closing does not wait for files that are deleted slowly.
  for (const auto& file : std::filesystem::directory_iterator(folder / "map")) {
    CHECK(file.file_size() < std::size_t{1} << 20);
  }
}

// Would catch: a full disk that ends the node, or one after which a write is there in part (DU-14).
TEST_CASE("no space is a pause", "[storage][rocks][errors][DU-14]") {
  World world;
  check_done(world.put("a"));
  for (int times = 0; times < 3; ++times) {
    const std::string key = "b" + std::to_string(times);
    world.files->set_full(true);
    const Result<void> written = world.put(key);
    REQUIRE_FALSE(written.has_value());
    CHECK(written.code() == Errc::storage_full);
    CHECK_THAT(written.error().detail, Catch::Contains(world.folder / "log"));
    CHECK(world.put(key).code() == Errc::storage_full);
    CHECK(world.has("a"));
    CHECK_FALSE(world.has(key));
    CHECK(world.engine->resume().code() == Errc::storage_full);

    world.files->set_full(false);
    check_done(world.engine->resume());
    check_done(world.put(key));
    CHECK(world.has(key));
  }
  world.open();
  CHECK(world.has("a"));
  CHECK(world.has("b0"));
  CHECK(world.has("b2"));
}

// Would catch: clients that end a node by taking its descriptors: the log needs a new file now and
// then.
TEST_CASE("too few descriptors are a pause, and the error names the limit",
          "[storage][rocks][errors][O01]") {
  const TemporaryFolder folder;
  storage::RocksOptions options;
  options.folder = folder / "log";
  options.write_buffer_bytes = std::size_t{64} << 10;
  const auto engine = value_of(RocksEngine::open(options));
  const auto put = [&](int key) {
    KvBatch batch;
    batch.put(std::to_string(key), Bytes(5'000, 'x'));
    return engine->write(batch, true);
  };
  int written = 0;
  Result<void> result;
  Result<void> resumed;
  Result<std::optional<Bytes>> read = std::optional<Bytes>();
  {
    // No checks in here: the undefined-behaviour sanitizer needs descriptors for its own.
    const test_support::NoDescriptors none;
    while ((result = put(written))) ++written;
    resumed = engine->resume();
    read = engine->get("0");
  }
  INFO(result.error().detail);
  CHECK(result.code() == Errc::storage_full);
  CHECK_THAT(result.error().detail, Catch::Contains("LimitNOFILE"));
  CHECK(resumed.code() == Errc::storage_full);
  CHECK(value_of(read).has_value());
  check_done(engine->resume());
  for (int key = written; key < written + 100; ++key) check_done(put(key));
  for (int key = 0; key < written + 100; ++key) {
    CHECK(value_of(engine->get(std::to_string(key))).has_value());
  }
}

// Would catch: a reader that takes the log for lost, and ends the node, because the database is
// closed until there is space to open it again.
TEST_CASE("a database that waits to be opened again says that there is no space",
          "[storage][rocks][errors][DU-14]") {
  World world;
  check_done(world.put("a"));
  world.files->set_full(true);
  REQUIRE(world.put("b").code() == Errc::storage_full);
  world.files->set_full(false);
  world.files->fill_after(0);
  REQUIRE(world.engine->resume().code() == Errc::storage_full);
  const auto read = world.engine->get("a");
  REQUIRE_FALSE(read.has_value());
  CHECK(read.code() == Errc::storage_full);
  const auto scanned = world.engine->scan({"a", "z"}, [](BytesView, BytesView) { return true; });
  REQUIRE_FALSE(scanned.has_value());
  CHECK(scanned.code() == Errc::storage_full);
  world.files->set_full(false);
  check_done(world.engine->resume());
  CHECK(world.has("a"));
  CHECK_FALSE(world.has("b"));
}

// Would catch: four lines a second for as long as the disk is full.
TEST_CASE("a database that finds no space again and again says why once",
          "[storage][rocks][errors][DU-14]") {
  World world;
  int failures = 0;
  const auto count = [&](LogLevel, std::string_view, std::string_view line) {
    failures += line.find("Open() failed") != line.npos ? 1 : 0;
  };
  world.log = util::Log(count, LogLevel::warning);
  world.open();
  for (int times = 1; times < 3; ++times) {
    world.files->set_full(true);
    REQUIRE(world.put("a").code() == Errc::storage_full);
    for (int tries = 0; tries < 5; ++tries) {
      world.files->set_full(false);
      world.files->fill_after(0);
      REQUIRE(world.engine->resume().code() == Errc::storage_full);
    }
    CHECK(failures == times);
    world.files->set_full(false);
    check_done(world.engine->resume());
    check_done(world.put("a"));
  }
}

// Would catch: a retry after a failed sync, which may succeed and mean nothing (DU-04). This one
// even says "no space".
TEST_CASE("an error from a sync is final whatever its code", "[storage][rocks][errors][DU-04]") {
  World world;
  check_done(world.put("a"));
  world.files->set_syncs_fail(true);
  CHECK(world.put("b").code() == Errc::storage_failed);
  world.files->set_syncs_fail(false);
  CHECK(world.engine->resume().code() == Errc::storage_failed);
  CHECK(world.put("c").code() == Errc::storage_failed);
  CHECK(world.engine->get("a").code() == Errc::storage_failed);
  CHECK(world.engine->scan({"a", "z"}, [](BytesView, BytesView) { return true; }).code() ==
        Errc::storage_failed);
  world.open();
  CHECK(world.has("a"));
}

TEST_CASE("an error from a write is final", "[storage][rocks][errors]") {
  World world;
  check_done(world.put("a"));
  world.files->set_writes_fail(true);
  CHECK(world.put("b").code() == Errc::storage_failed);
  world.files->set_writes_fail(false);
  CHECK(world.put("b").code() == Errc::storage_failed);
  world.open();
  CHECK(world.has("a"));
}

// Would catch: two processes on one log, if the lock of the directory is ever forgotten (DU-10).
TEST_CASE("a database that is open elsewhere is refused by name",
          "[storage][rocks][errors][DU-10]") {
  World world;
  storage::RocksOptions options;
  options.folder = world.folder / "log";
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    const auto second = RocksEngine::open(options);
    const bool refused = !second && second.code() == Errc::busy &&
                         second.error().detail.find(options.folder) != std::string::npos;
    ::_exit(refused ? 0 : 1);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  REQUIRE(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == 0);
}

TEST_CASE("a lock file that cannot be opened is not taken for another process",
          "[storage][rocks][errors]") {
  const TemporaryFolder folder;
  std::filesystem::create_directories(folder / "log/LOCK");
  storage::RocksOptions options;
  options.folder = folder / "log";
  CHECK(RocksEngine::open(options).code() == Errc::storage_failed);
  CHECK(open_disk_map(folder / "log").code() == Errc::storage_failed);
}

// Would catch space that RocksDB allocates ahead: on a short disk it takes what the start needs.
TEST_CASE("new databases take little space", "[storage][rocks]") {
  const TemporaryFolder folder;
  storage::RocksOptions options;
  options.folder = folder / "log";
  const auto engine = value_of(RocksEngine::open(options));
  KvBatch batch;
  batch.put("key", "value");
  check_done(engine->write(batch, true));
  const auto map = value_of(open_disk_map(folder / "map"));
  for (const auto& file : std::filesystem::recursive_directory_iterator(folder.path())) {
    struct stat status {};
    if (::stat(file.path().c_str(), &status) != 0) continue;  // Deleted meanwhile.
    INFO(file.path());
    CHECK(status.st_blocks * 512 < 2 << 20);
  }
}

// Would catch RocksDB's own limiter, which aborts at a request above its burst and may leave one of
// two threads asleep.
TEST_CASE("writers of tables share one rate, whatever they ask for", "[storage][rocks]") {
  constexpr std::uint64_t request_bytes = std::uint64_t{8} << 20;
  const auto limiter = storage::common_options(nullptr).rate_limiter;
  const auto write = [&] {
    for (int i = 0; i < 4; ++i) limiter->Request(request_bytes, rocksdb::Env::IO_LOW, nullptr);
  };
  const auto begun = std::chrono::steady_clock::now();
  std::thread other(write);
  write();
  other.join();
  CHECK(std::chrono::steady_clock::now() - begun >= storage::time_to_grow(7 * request_bytes));
}

// RocksDB's own limiter aborts if its rate falls between the cut of a request and the request, and
// lets a flush that waits behind a merge sleep on when the merge ends.
TEST_CASE("a flush ends beside a merge and beside a change of the rate", "[storage][rocks]") {
  const auto limiter = storage::common_options(nullptr).rate_limiter;
  const std::int64_t burst = limiter->GetSingleBurstBytes();
  const auto write = [&](rocksdb::Env::IOPriority priority, int requests) {
    for (int i = 0; i < requests; ++i) limiter->Request(burst, priority, nullptr);
  };
  std::jthread beside;
  SECTION("the merge ends first") { beside = std::jthread(write, rocksdb::Env::IO_LOW, 2); }
  SECTION("the rate is lowered") { limiter->SetBytesPerSecond(1); }
  write(rocksdb::Env::IO_HIGH, 16);
  CHECK(limiter->GetSingleBurstBytes() == burst);
  CHECK(limiter->GetBytesPerSecond() == storage::growth_per_second);
}

TEST_CASE("a database folder that cannot be made is named", "[storage][rocks][errors]") {
  storage::RocksOptions options;
  options.folder = "/proc/no-such-folder/log";
  const auto engine = RocksEngine::open(options);
  REQUIRE_FALSE(engine.has_value());
  CHECK_THAT(engine.error().detail, Catch::Contains("/proc/no-such-folder"));
}

}  // namespace raft::rocks_errors_cases
