// One suite for both file systems.
#include "storage/file_system.hpp"

#include <filesystem>
#include <memory>

#include <sys/stat.h>

#include "core/random.hpp"
#include "log_samples.hpp"
#include "sim/disk/disk.hpp"
#include "storage/rocks/posix_files.hpp"
#include "temporary_folder.hpp"

namespace raft::file_system_cases {
namespace {

using storage::FileSystem;

class PosixWorld {
 public:
  FileSystem& files() { return *files_; }

 private:
  TemporaryFolder folder_;
  std::unique_ptr<storage::PosixFiles> files_ =
      value_of(storage::PosixFiles::open(folder_ / "files"));
};

class SimulatedWorld {
 public:
  FileSystem& files() { return disk_.files(); }

 private:
  sim::Disk disk_;
};

void write(FileSystem& files, const std::string& name, BytesView bytes) {
  auto writer = value_of(files.create(name));
  check_done(writer->append(bytes));
  check_done(writer->sync());
}

Bytes all_of(const FileSystem& files, const std::string& name) {
  return value_of(files.read(name, 0, std::size_t{1} << 30));
}

using Names = std::vector<std::string>;

}  // namespace

TEMPLATE_TEST_CASE("a file is written from front to back", "[storage][files]", PosixWorld,
                   SimulatedWorld) {
  TestType world;
  auto writer = value_of(world.files().create("a"));
  check_done(writer->append("one "));
  check_done(writer->append(""));
  check_done(writer->append("two"));
  check_done(writer->sync());
  CHECK(all_of(world.files(), "a") == "one two");
  CHECK(value_of(world.files().size("a")) == 7);
  CHECK(value_of(world.files().read("a", 4, 2)) == "tw");
  CHECK(value_of(world.files().read("a", 4, 20)) == "two");
  CHECK(value_of(world.files().read("a", 7, 20)).empty());
  CHECK(value_of(world.files().read("a", 99, 20)).empty());
  CHECK_THAT(world.files().path_of("a"), Catch::EndsWith("/a"));
}

TEMPLATE_TEST_CASE("create begins anew, reopen goes on", "[storage][files]", PosixWorld,
                   SimulatedWorld) {
  TestType world;
  write(world.files(), "a", "longer than");
  write(world.files(), "a", "short");
  CHECK(all_of(world.files(), "a") == "short");
  check_done(value_of(world.files().reopen("a"))->append("er"));
  CHECK(all_of(world.files(), "a") == "shorter");
  CHECK_FALSE(world.files().reopen("b").has_value());
  CHECK(value_of(world.files().list()) == Names{"a"});
}

TEMPLATE_TEST_CASE("names change, are replaced and go", "[storage][files]", PosixWorld,
                   SimulatedWorld) {
  TestType world;
  write(world.files(), "b", "old");
  write(world.files(), "a", "new");
  write(world.files(), "c", "other");
  CHECK(value_of(world.files().list()) == Names{"a", "b", "c"});
  check_done(world.files().rename("a", "b"));
  check_done(world.files().sync_folder());
  CHECK(value_of(world.files().list()) == Names{"b", "c"});
  CHECK(all_of(world.files(), "b") == "new");
  check_done(world.files().remove("c"));
  check_done(world.files().remove("c"));
  CHECK(value_of(world.files().list()) == Names{"b"});
  CHECK_FALSE(world.files().rename("c", "d").has_value());
}

TEMPLATE_TEST_CASE("what is not there is named", "[storage][files]", PosixWorld, SimulatedWorld) {
  TestType world;
  CHECK(world.files().read("gone", 0, 1).code() == Errc::corrupt);
  CHECK(world.files().size("gone").code() == Errc::corrupt);
  CHECK_THAT(world.files().read("gone", 0, 1).error().detail, Catch::Contains("gone"));
}

// Would catch: data that other users of the machine can read (S07).
// Would catch a number in blocks instead of bytes: no disk that a test runs on has so little.
TEMPLATE_TEST_CASE("the free space is told in bytes", "[storage][files][space]", PosixWorld,
                   SimulatedWorld) {
  TestType world;
  CHECK(world.files().free_bytes() > std::uint64_t{1} << 20);
}

TEST_CASE("files and folders are private", "[storage][files][S07]") {
  TemporaryFolder folder;
  const auto files = value_of(storage::PosixFiles::open(folder / "a/b/c"));
  write(*files, "file", "x");
  struct stat status {};
  for (const char* path : {"a", "a/b", "a/b/c"}) {
    REQUIRE(::stat((folder / path).c_str(), &status) == 0);
    CHECK((status.st_mode & 0777) == 0700);
  }
  REQUIRE(::stat((folder / "a/b/c/file").c_str(), &status) == 0);
  CHECK((status.st_mode & 0777) == 0600);
}

TEST_CASE("a folder that cannot be made is named", "[storage][files]") {
  TemporaryFolder folder;
  const auto files = value_of(storage::PosixFiles::open(folder.path()));
  write(*files, "file", "x");
  const auto opened = storage::PosixFiles::open(folder / "file/below");
  REQUIRE_FALSE(opened.has_value());
  CHECK_THAT(opened.error().detail, Catch::Contains(folder / "file"));
}

// Would catch a writer that pauses for the whole time of its bytes after it has written them, and
// so reaches half of the rate; and one that makes up for a long pause in one burst.
TEST_CASE("the time that a write took counts towards the rate at which files grow", "[storage]") {
  using namespace std::chrono_literals;
  const Instant begun{1h};
  CHECK(storage::next_due(begun, storage::growth_per_second, begun + 700ms) == begun + 1s);
  CHECK(storage::next_due(begun, storage::growth_per_second, begun + 60s) > begun + 59'900ms);
}

}  // namespace raft::file_system_cases
