// Quarantines a damaged disk map (a RocksDB database), normally by renaming its folder. A mount
// point cannot be renamed, and renaming a symlink would put the replacement map on another disk. In
// those two cases the files move into a subfolder:
//
// 1. FOLDER/damaged.tmp is created and synced. From then on the map counts as empty.
// 2. The files are moved into it. CURRENT goes first, so that RocksDB cannot open a partial map.
// 3. FOLDER/damaged.tmp is renamed to FOLDER/damaged.
#include "map/rocks/map_folder.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <system_error>
#include <vector>

#include <libraft/ordered_map.hpp>
#include "storage/posix.hpp"
#include "storage/rocks/posix_files.hpp"

namespace raft::storage {
namespace {

namespace fs = std::filesystem;

constexpr const char* kept_within = "/damaged";
constexpr const char* moving_within = "/damaged.tmp";

fs::path without_last_slash(const std::string& folder) {
  return (fs::path(folder) / "").parent_path();
}

// Whether `folder` is a symlink or a mount point. To detect a mount point, this tries to rename a
// nonexistent file from `folder` into its parent. Across mounts, including bind mounts, rename(2)
// fails with EXDEV before it looks for the file.
bool is_link_or_mount_point(const std::string& folder) {
  std::error_code ignored;
  if (fs::is_symlink(folder, ignored)) return true;
  const std::string absent = "/.no-such-file";
  return std::rename((folder + absent).c_str(), (folder + "/.." + absent).c_str()) != 0 &&
         errno == EXDEV;
}

Result<void> set_aside_result(const std::error_code& error, const std::string& folder) {
  if (error) return posix_error(error.value(), "set aside", folder);
  return {};
}

// Removes the damaged database that was set aside at `kept` earlier, to make room for the one in
// `folder`. Does nothing if `folder` has no table files, and thus no data worth keeping.
Result<void> remove_if_superseded(const std::string& kept, const std::string& folder) {
  std::error_code error;
  if (has_tables(folder)) fs::remove_all(kept, error);
  return set_aside_result(error, folder);
}

Result<void> keep_unless_taken(const std::string& folder, const std::string& kept) {
  std::error_code error;
  if (fs::exists(kept, error)) {
    fs::remove_all(folder, error);
  } else if (!error && fs::exists(folder, error)) {
    fs::rename(folder, kept, error);
  }
  return set_aside_result(error, folder);
}

// Only RocksDB's files are moved aside, because the folder may also hold unrelated files.
bool is_of_rocksdb(const std::string& name) {
  const auto begins = [&](const char* start) { return name.starts_with(start); };
  const auto ends = [&](const char* ending) { return name.ends_with(ending); };
  const bool is_numbered = name.front() >= '0' && name.front() <= '9';
  return name == "CURRENT" || name == "IDENTITY" || name == "LOCK" || name == "LOG" ||
         std::ranges::any_of(std::array{"LOG.old.", "MANIFEST-", "OPTIONS-"}, begins) ||
         (is_numbered &&
          std::ranges::any_of(std::array{".sst", ".blob", ".log", ".trash", ".dbtmp"}, ends));
}

Result<void> move_files_within(PosixFiles& files, const std::string& moving) {
  Result<std::vector<std::string>> names = files.list();
  if (!names) return names.error();
  std::erase_if(*names, [](const std::string& name) { return !is_of_rocksdb(name); });
  std::partition(names->begin(), names->end(),
                 [](const std::string& name) { return name == "CURRENT"; });
  for (const std::string& name : *names) {
    std::error_code error;
    fs::rename(files.path_of(name), fs::path(moving) / name, error);
    if (error) return set_aside_result(error, files.path_of(name));
  }
  const auto moved = PosixFiles::open_present(moving);
  const Result<void> synced = moved ? (*moved)->sync_folder() : moved.error();
  return synced ? files.sync_folder() : synced;
}

Result<void> quarantine_within(const std::string& folder) {
  std::error_code error;
  if (!fs::is_directory(folder, error)) {
    return Error{Errc::storage_failed,
                 "cannot set aside " + folder + ", which leads nowhere; is its disk mounted?"};
  }
  Result<void> done = remove_if_superseded(folder + kept_within, folder);
  if (done) done = make_private_folder(folder + moving_within);
  return done ? finish_quarantine(folder) : done;
}

Result<void> quarantine_beside(const std::string& folder) {
  const std::string kept = folder + ".damaged";
  Result<void> done = remove_if_superseded(kept, folder);
  if (done) done = keep_unless_taken(folder, kept);
  // make_private_folder() syncs the parent folder, which also makes the rename to `kept` durable.
  return done ? make_private_folder(folder) : done;
}

}  // namespace

bool has_tables(const std::string& folder) {
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    if (at->path().extension() == ".sst") return true;
  }
  return false;
}

bool is_quarantine_unfinished(const std::string& folder) {
  std::error_code ignored;
  return fs::exists(folder + moving_within, ignored);
}

Result<void> finish_quarantine(const std::string& folder) {
  if (!is_quarantine_unfinished(folder)) return {};
  const Result<std::unique_ptr<PosixFiles>> files = PosixFiles::open(folder);
  if (!files) return files.error();
  // Finish the interrupted move of the damaged database's files into damaged.tmp. Skip the move if
  // an older release has meanwhile created a new database in `folder`. A database has one CURRENT
  // file, which is moved first, so a CURRENT in both folders means that there is a new database.
  std::error_code ignored;
  const bool is_newer = fs::exists(folder + moving_within + "/CURRENT", ignored) &&
                        fs::exists(folder + "/CURRENT", ignored);
  Result<void> done =
      is_newer ? Result<void>() : move_files_within(**files, folder + moving_within);
  if (done) done = keep_unless_taken(folder + moving_within, folder + kept_within);
  return done ? (*files)->sync_folder() : done;
}

Result<OpenFolder> open_parent_of(const std::string& folder) {
  const fs::path parent = without_last_slash(folder).parent_path();
  return OpenFolder::open(parent.empty() ? "." : parent);
}

Result<OpenFolder> quarantine(const OpenFolder& parent, const OpenFolder& folder) {
  const std::string name = without_last_slash(folder.path()).filename();
  const std::string place = parent.pinned() + "/" + name;
  const bool stays = is_link_or_mount_point(place);
  if (stays && !folder.is_deleted()) {
    const Result<void> done = folder.shown(quarantine_within(folder.pinned()));
    return done ? Result<OpenFolder>(folder) : done.error();
  }
  const Result<void> done =
      parent.shown(stays ? quarantine_within(place) : quarantine_beside(place));
  return done ? parent.open_within(name) : done.error();
}

}  // namespace raft::storage

raft::Result<void> raft::quarantine_disk_map(const std::string& folder) {
  const std::string path = storage::without_last_slash(folder);
  return storage::is_link_or_mount_point(path) ? storage::quarantine_within(path)
                                               : storage::quarantine_beside(path);
}
