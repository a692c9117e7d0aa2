// Setting a map aside whose folder is on a disk of its own. A link stands for a mount point, which
// only root could make. Catches a healed store that leaves its disk, and a map that opens in part.
#include <filesystem>

#include <libraft/ordered_map.hpp>
#include "real_log.hpp"
#include "temporary_folder.hpp"

namespace raft::map_folder_cases {
namespace {

namespace fs = std::filesystem;

void commit_at(const std::string& folder, std::uint64_t index) {
  check_done(value_of(open_disk_map(folder))->commit({index}, {}));
}

Index index_of(const std::string& folder) { return value_of(verify_disk_map(folder)); }

struct Linked {
  Linked() {
    fs::create_directories(disk + "/lost+found");
    fs::create_directory_symlink(disk, map);
    commit_at(map, 7);
  }

  TemporaryFolder folder;
  const std::string disk = folder / "disk";
  const std::string map = folder / "map";
};

}  // namespace

TEST_CASE("a linked map is set aside on its own disk", "[storage][rocks]") {
  const Linked linked;
  SECTION("closed") { check_done(quarantine_disk_map(linked.map + "/")); }
  SECTION("open") { check_done(value_of(open_disk_map(linked.map))->quarantine()); }
  CHECK(fs::is_symlink(linked.map));
  CHECK(fs::exists(linked.disk + "/lost+found"));
  CHECK(value_of(open_disk_map(linked.map))->durable_index() == Index{});
  CHECK(index_of(linked.disk + "/damaged") == Index{7});

  // Only a map with data takes the place of the one that is kept.
  check_done(quarantine_disk_map(linked.map));
  CHECK(index_of(linked.disk + "/damaged") == Index{7});
  commit_at(linked.map, 9);
  check_done(quarantine_disk_map(linked.map));
  CHECK(index_of(linked.disk + "/damaged") == Index{9});
}

TEST_CASE("after a crash among the moves the map is empty, and all its files are kept",
          "[storage][rocks][crash]") {
  const bool is_repeated = GENERATE(false, true);
  for (std::size_t moved = 0;; ++moved) {
    const Linked linked;
    std::vector<fs::path> files;
    for (const auto& file : fs::directory_iterator(linked.disk)) {
      if (file.is_regular_file()) files.push_back(file);
    }
    if (moved > files.size()) break;
    const fs::path moving = linked.disk + "/damaged.tmp";
    fs::create_directory(moving);
    for (std::size_t at = 0; at < moved; ++at) fs::rename(files[at], moving / files[at].filename());
    CHECK(index_of(linked.map) == Index{});
    if (is_repeated) check_done(quarantine_disk_map(linked.map));
    CHECK(value_of(open_disk_map(linked.map))->durable_index() == Index{});
    CHECK(index_of(linked.disk + "/damaged") == Index{7});
  }
}

TEST_CASE("a link to a disk that is not mounted stays in place", "[storage][rocks]") {
  const Linked linked;
  fs::remove_all(linked.disk);
  CHECK(quarantine_disk_map(linked.map).code() == Errc::storage_failed);
  CHECK(open_disk_map(linked.map).code() == Errc::storage_failed);
  CHECK(fs::is_symlink(linked.map));
}

}  // namespace raft::map_folder_cases
