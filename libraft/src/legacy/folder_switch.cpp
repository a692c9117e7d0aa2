#include "legacy/folder_switch.hpp"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "storage/posix.hpp"
#include "storage/rocks/posix_files.hpp"
#include "util/ignored_files.hpp"

namespace raft::legacy {
namespace {

namespace fs = std::filesystem;

// Each folder being converted keeps its new files in a subfolder. The subfolder is renamed from
// `building_name` to `moving_name` once the folder's old files have been removed.
constexpr const char* building_name = "converted.tmp";
constexpr const char* moving_name = "converted.move";
// Renaming RocksDB's CURRENT file to `decided_name` commits the switch to the converted files.
// Without CURRENT, no libraft release can open the log while its files are only partly replaced.
constexpr const char* current_name = "CURRENT";
constexpr const char* decided_name = "CURRENT.aa8bf2e";
// The marker log/converted.tmp/NAME.pending means that the old files in the folder NAME have not
// yet been replaced by the converted ones.
constexpr const char* pending_ending = ".pending";

fs::path pending_mark_of(const fs::path& folder) {
  return folder.parent_path() / "log" / building_name /
         (folder.filename().string() + pending_ending);
}

bool is_there(const fs::path& path) {
  std::error_code ignored;
  return fs::exists(path, ignored);
}

Result<std::vector<fs::path>> list(const fs::path& folder) {
  std::vector<fs::path> paths;
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    paths.push_back(at->path());
  }
  if (error) return storage::posix_error(error.value(), "list", folder);
  std::sort(paths.begin(), paths.end());
  return paths;
}

Result<void> sync_folder(const fs::path& folder) {
  const auto files = storage::PosixFiles::open_present(folder);
  return files ? (*files)->sync_folder() : files.error();
}

Result<void> remove_tree(const fs::path& path) {
  std::error_code error;
  fs::remove_all(path, error);
  if (error) return storage::posix_error(error.value(), "remove", path);
  return {};
}

Result<void> move_durably(const std::vector<fs::path>& paths, const fs::path& folder,
                          const char* new_name = nullptr) {
  for (const fs::path& path : paths) {
    std::error_code error;
    fs::rename(path, folder / (new_name != nullptr ? new_name : path.filename()), error);
    if (error) return storage::posix_error(error.value(), "rename", path);
  }
  return sync_folder(folder);
}

bool is_replaced(const fs::path& path) {
  const std::string name = path.filename();
  if (path.parent_path().filename() == "snapshots") return name.starts_with("snapshot-");
  return name != building_name && name != decided_name && !util::is_ignored_file(name);
}

Result<void> remove_old_files(const fs::path& folder) {
  const auto paths = list(folder);
  if (!paths) return paths.error();
  for (const fs::path& path : *paths) {
    if (!is_replaced(path)) continue;
    if (auto removed = remove_tree(path); !removed) return removed;
  }
  if (auto synced = sync_folder(folder); !synced) return synced;
  return move_durably({folder / building_name}, folder, moving_name);
}

Result<void> move_new_files(const fs::path& folder) {
  const fs::path work = folder / moving_name;
  auto paths = list(work);
  if (!paths) return paths.error();
  const bool has_current = std::erase(*paths, work / current_name) > 0;
  Result<void> done = move_durably(*paths, folder);
  if (done && has_current) done = move_durably({work / current_name}, folder);
  if (const fs::path mark = pending_mark_of(folder); done && is_there(mark.parent_path())) {
    done = remove_tree(mark);
    if (done) done = sync_folder(mark.parent_path());
  }
  return done ? remove_tree(work) : done;
}

/// Fails if a folder still has a .pending marker but its subfolder of converted files is missing,
/// as when its disk is not mounted. Without this check, the folder would seem to be converted
/// already, because a finished folder has no such subfolder either.
Result<void> check_pending_folders(const fs::path& log) {
  if (!is_there(log / building_name)) return {};
  const auto paths = list(log / building_name);
  if (!paths) return paths.error();
  for (const fs::path& mark : *paths) {
    const fs::path folder = log.parent_path() / mark.stem();
    if (mark.extension() != pending_ending) continue;
    if (is_there(folder / building_name) || is_there(folder / moving_name)) continue;
    return Error{Errc::data_missing,
                 "the converted files in " + folder.string() +
                     " are missing; bring that folder back (is its disk mounted?)"};
  }
  return {};
}

Result<void> switch_folder(const fs::path& folder) {
  if (is_there(folder / building_name)) {
    if (auto removed = remove_old_files(folder); !removed) return removed;
  }
  return is_there(folder / moving_name) ? move_new_files(folder) : Result<void>{};
}

Result<void> discard_work(const fs::path& folder) {
  if (!is_there(folder / building_name)) return {};
  const Result<void> removed = remove_tree(folder / building_name);
  return removed ? sync_folder(folder) : removed;
}

}  // namespace

Result<std::string> make_work_folder(const std::string& folder) {
  std::string work = folder + "/" + building_name;
  if (const auto made = storage::make_private_folder(work); !made) return made.error();
  return work;
}

Result<void> decide_switch(const std::string& directory) {
  const fs::path log = fs::path(directory) / "log";
  const auto folders = list(directory);
  if (!folders) return folders.error();
  for (const fs::path& folder : *folders) {
    if (folder == log || !is_there(folder / building_name)) continue;
    if (auto marked = storage::make_private_folder(pending_mark_of(folder)); !marked) return marked;
  }
  return move_durably({log / current_name}, log, decided_name);
}

bool is_switching(const std::string& directory) {
  return is_there(fs::path(directory) / "log" / decided_name);
}

Result<void> settle_switch(const std::string& directory) {
  const fs::path log = fs::path(directory) / "log";
  const bool is_decided = is_switching(directory);
  if (!is_decided && !is_there(log / building_name)) return {};
  // Sync the log folder first. An earlier process may have committed the switch by renaming
  // CURRENT, and crashed before that rename was durable.
  if (auto synced = sync_folder(log); !synced) return synced;
  if (auto found = is_decided ? check_pending_folders(log) : Result<void>{}; !found) return found;
  auto folders = list(directory);
  if (!folders) return folders.error();
  // Switch the log folder last, because that gives it a CURRENT file again. Until then, other
  // libraft releases cannot open the half-switched data, and a restart resumes the switch.
  std::erase(*folders, log);
  folders->push_back(log);
  for (const fs::path& folder : *folders) {
    if (auto done = is_decided ? switch_folder(folder) : discard_work(folder); !done) return done;
  }
  const Result<void> removed = remove_tree(log / decided_name);
  return removed ? sync_folder(log) : removed;
}

}  // namespace raft::legacy
