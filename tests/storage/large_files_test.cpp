// Large files are freed in pieces.
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>

#include "storage/posix_files.hpp"
#include "temporary_folder.hpp"

namespace raft::storage {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t large = 3 * freed_at_once + 1;

struct LargeFiles {
  /// The stream shows what is left of the file after it has lost its name.
  std::ifstream make(const std::string& name) const {
    std::ofstream(folder / name) << Bytes(large, 'x');
    return std::ifstream(folder / name);
  }
  static bool is_freed(std::ifstream& file) { return file.seekg(0, std::ios::end).tellg() == 1; }

  TemporaryFolder folder;
  std::unique_ptr<PosixFiles> files = PosixFiles::open(folder.path()).value();
};

}  // namespace

TEST_CASE_METHOD(LargeFiles, "a copy made by linking stays whole", "[storage][files]") {
  make("linked");
  fs::create_hard_link(folder / "linked", folder / "copy");
  REQUIRE(files->remove("linked"));
  CHECK(fs::file_size(folder / "copy") == large);
}

TEST_CASE_METHOD(LargeFiles, "name and space of a removed file are free at once",
                 "[storage][files]") {
  std::ifstream old = make("file");
  REQUIRE(files->remove("file"));
  CHECK_FALSE(fs::exists(folder / "file"));
  make("file");
  CHECK(is_freed(old));
  CHECK(fs::file_size(folder / "file") == large);
}

}  // namespace raft::storage
