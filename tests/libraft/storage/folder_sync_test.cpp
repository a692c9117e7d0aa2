// A killed process may leave names that it has not synced. The next one must sync them before it
// relies on them.
#include <filesystem>
#include <set>

#include <sys/syscall.h>
#include <unistd.h>

#include "log_samples.hpp"
#include "storage/rocks/posix_files.hpp"
#include "temporary_folder.hpp"

namespace {

namespace fs = std::filesystem;

thread_local std::set<fs::path>* synced = nullptr;

template <class Call>
std::set<fs::path> synced_by(Call call) {
  std::set<fs::path> paths;
  synced = &paths;
  const bool succeeded = call().has_value();
  synced = nullptr;
  CHECK(succeeded);
  return paths;
}

}  // namespace

// Takes the place of the C library's function in this program.
extern "C" int fsync(int descriptor) {
  if (synced != nullptr) {
    synced->insert(fs::read_symlink("/proc/self/fd/" + std::to_string(descriptor)));
  }
  return static_cast<int>(::syscall(SYS_fsync, descriptor));
}

namespace raft::storage::folder_sync_cases {

// Would catch a data directory that a power cut takes away whole.
TEST_CASE("a folder that a killed process has just made is synced into its parent",
          "[storage][files][crash]") {
  const TemporaryFolder folder;
  const fs::path top = fs::canonical(folder.path());
  fs::create_directory(top / "a");
  SECTION("the folder itself") {
    CHECK(synced_by([&] { return make_private_folder(top / "a"); }).contains(top));
  }
  SECTION("one above it") {
    CHECK(synced_by([&] { return make_private_folder(top / "a/b/c"); }) ==
          std::set<fs::path>{top, top / "a", top / "a/b"});
  }
}

// Would catch a start that marks the log with a boot number from an identity which a power cut then
// takes back: the node would not start again.
TEST_CASE("the names in a folder are synced when it is opened for writing",
          "[storage][files][crash]") {
  const TemporaryFolder folder;
  const fs::path top = fs::canonical(folder.path());
  fs::create_directories(top / "data/log");
  CHECK(synced_by([&] { return PosixFiles::open(top / "data"); }).contains(top / "data"));
}

}  // namespace raft::storage::folder_sync_cases
