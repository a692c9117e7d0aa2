// Catches a database that follows its path to another folder, an error that names a path in /proc,
// and files that other users can read.
#include <sys/stat.h>

#include <filesystem>

#include <libraft/ordered_map.hpp>
#include "late_folder.hpp"
#include "real_log.hpp"
#include "temporary_folder.hpp"

namespace raft::open_folder_cases {
namespace {

namespace fs = std::filesystem;
using late_folder::arrive;
using late_folder::times_in;
using real_log::open_log;

Result<void> put(storage::RocksEngine& log, const Bytes& key, const Bytes& value) {
  storage::KvBatch batch;
  batch.put(key, value);
  return log.write(batch, true);
}

void fill_map(DurableMap& map, std::uint64_t index) {
  const auto replacement = map.replace();
  check_done(replacement->add("password", "open-sesame"));
  check_done(replacement->finish({index}, {}));
}

void fill_database(bool is_log, const std::string& folder) {
  if (!is_log) return fill_map(*value_of(open_disk_map(folder)), 1);
  check_done(put(*value_of(open_log(folder)), "password", "open-sesame"));
}

struct UsualUmask {
  ~UsualUmask() { ::umask(before); }
  const mode_t before = ::umask(022);
};

}  // namespace

TEST_CASE("a log writes only to the folder that it has opened", "[storage][rocks][late]") {
  const TemporaryFolder top;
  fill_database(true, top / "disk");
  auto log = value_of(open_log(top / "log"));
  const auto before = arrive(top / "disk", top / "log");
  for (int key = 0; key < 20; ++key) {
    check_done(put(*log, std::to_string(key), Bytes(100'000, 'x')));
  }
  check_done(log->resume());
  log.reset();
  CHECK(times_in(top / "log") == before);
  CHECK(value_of(value_of(open_log(top / "log.hidden"))->get("19")));
}

TEST_CASE("a map refuses commits once its path names another folder", "[storage][rocks][late]") {
  const TemporaryFolder top;
  fill_map(*value_of(open_disk_map(top / "disk")), 7);
  auto map = value_of(open_disk_map(top / "map"));
  check_done(map->commit({1}, {}));
  const auto before = arrive(top / "disk", top / "map");
  const Result<void> committed = map->commit({2}, {});
  REQUIRE(committed.code() == Errc::stopped);
  CHECK_THAT(committed.error().detail, Catch::StartsWith(top / "map is now another directory"));
  CHECK_FALSE(map->damage());
  map.reset();
  CHECK(times_in(top / "map") == before);
  CHECK(value_of(verify_disk_map(top / "map.hidden")) == Index{1});
}

TEST_CASE("a map that heals sets aside no other map", "[storage][rocks][late]") {
  const TemporaryFolder top;
  const bool is_linked = GENERATE(false, true);
  for (const std::string name : {"disk", "data"}) {
    fs::create_directories(top / name + "/target");
    if (is_linked) fs::create_directory_symlink(top / "data/target", top / name + "/map");
  }
  const std::string place = is_linked ? "/target" : "/map";
  fill_map(*value_of(open_disk_map(top / "disk" + place)), 7);
  auto map = value_of(open_disk_map(top / "data/map"));
  fill_map(*map, 3);
  const auto before = arrive(top / "disk", top / "data");
  check_done(map->quarantine());
  map.reset();
  CHECK(times_in(top / "data") == before);
  const std::string kept = top / "data.hidden" + place + (is_linked ? "/damaged" : ".damaged");
  CHECK(value_of(verify_disk_map(kept)) == Index{3});
}

TEST_CASE("a process cannot open a database twice", "[storage][rocks]") {
  const TemporaryFolder top;
  const auto log = value_of(open_log(top / "log"));
  const auto map = value_of(open_disk_map(top / "map"));
  CHECK(open_log(top / "log").code() == Errc::busy);
  CHECK(open_disk_map(top / "map").code() == Errc::busy);
  fill_map(*map, 1);
  check_done(map->quarantine());
  CHECK(open_disk_map(top / "map").code() == Errc::busy);
}

TEST_CASE("errors and warnings name a database by the caller's path", "[storage][rocks][errors]") {
  const TemporaryFolder top;
  const bool is_log = GENERATE(false, true);
  fs::create_directory(top / "disk");
  fs::create_directory_symlink("disk", top / "link");
  fill_database(is_log, top / "link");
  fill_database(is_log, top / "link");  // The log has a table from its second start on.
  fs::remove(real_log::newest(top / "link", ".sst"));
  std::string lines;
  const auto keep = [&](LogLevel, std::string_view, std::string_view line) { lines += line; };
  storage::RocksOptions options;
  options.folder = top / "link";
  options.log = {keep, LogLevel::debug};
  const Error error = is_log ? storage::RocksEngine::open(options).error()
                             : open_disk_map(top / "link", {.log = keep}).error();
  CHECK_THAT(error.detail, Catch::Contains(top / "link/0"));
  CHECK_THAT(error.detail + lines, !Catch::Contains("/proc/"));
}

TEST_CASE("an error keeps its code and cause when it gets the real path", "[storage][errors]") {
  const TemporaryFolder top;
  const auto folder = value_of(storage::OpenFolder::open(top.path()));
  const Result<void> full = Error{Errc::storage_failed, folder.pinned() + "/a", Cause::no_space};
  const Error shown = folder.shown(full).error();
  CHECK(shown.code == Errc::storage_failed);
  CHECK(shown.detail == top / "a");
  CHECK(shown.cause == Cause::no_space);
}

TEST_CASE("other users cannot enter a database's folder that existed before", "[storage][rocks]") {
  const TemporaryFolder top;
  fs::create_directory(top / "data");
  REQUIRE(::chmod((top / "data").c_str(), 02755) == 0);
  fill_database(GENERATE(false, true), top / "data");
  CHECK(static_cast<int>(fs::status(top / "data").permissions()) == 02750);
}

// A folder of another user is treated alike, but only root could make one.
TEST_CASE("a shared folder keeps its mode, and the database's files are private",
          "[storage][rocks]") {
  const UsualUmask mask;
  const TemporaryFolder top;
  const bool is_log = GENERATE(false, true);
  fill_database(is_log, top / "data");
  fill_database(is_log, top / "data");
  real_log::overwrite(top / "data/notes", "of another program");
  REQUIRE(::chmod((top / "data").c_str(), 01777) == 0);
  fill_database(is_log, top / "data");
  CHECK(static_cast<int>(fs::status(top / "data").permissions()) == 01777);
  CHECK(static_cast<int>(fs::status(top / "data/notes").permissions()) == 0644);
  int with_value = 0;
  for (const auto& file : fs::directory_iterator(top / "data")) {
    if (real_log::content_of(file).find("open-sesame") == Bytes::npos) continue;
    INFO(file.path());
    CHECK(static_cast<int>(file.status().permissions()) == 0600);
    ++with_value;
  }
  CHECK(with_value > 0);
}

}  // namespace raft::open_folder_cases
