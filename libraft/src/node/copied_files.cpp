#include "node/copied_files.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <set>
#include <system_error>

#include "node/data_directory.hpp"
#include "storage/posix.hpp"
#include "util/ignored_files.hpp"

namespace raft::node {
namespace copied {
namespace {

namespace fs = std::filesystem;

// Empty if the file system keeps no birth times.
std::string birth_time_of(const std::string& file) {
  struct statx facts {};
  const bool is_known = ::statx(AT_FDCWD, file.c_str(), 0, STATX_BTIME, &facts) == 0 &&
                        (facts.stx_mask & STATX_BTIME) != 0 && facts.stx_btime.tv_sec > 0;
  if (!is_known) return {};
  return std::to_string(facts.stx_btime.tv_sec) + " " + std::to_string(facts.stx_btime.tv_nsec);
}

std::vector<fs::path> kept_entries_of(const fs::path& folder) {
  std::vector<fs::path> entries;
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    if (!util::is_ignored_file(at->path().filename().native())) entries.push_back(at->path());
  }
  return entries;
}

bool is_database(const fs::path& folder) {
  std::error_code ignored;
  return fs::exists(folder / "CURRENT", ignored);
}

// `sync` is fsync or syncfs.
Result<void> sync_if_possible(const fs::path& path, int (*sync)(int) = ::fsync) {
  const storage::FileDescriptor file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  // The file may be gone, or be a parent that this user may not read.
  if (!file || sync(file.get()) == 0) return {};
  // Any other error says that this file system has no such sync.
  if (errno != EIO && errno != ENOSPC && errno != EDQUOT) return {};
  // After a failed sync, written data may be lost, even if a later sync succeeds.
  Error error = storage::posix_error(errno, "sync", path);
  error.code = Errc::storage_failed;
  return error;
}

Result<void> sync_tree(const fs::path& path) {
  // Closing a descriptor of RocksDB's lock file would release the lock. The log syncs "synced".
  if (path.filename() == "LOCK" || path.filename() == "synced") return {};
  std::error_code ignored;
  for (const fs::path& file : kept_entries_of(path)) {
    if (fs::is_symlink(file, ignored)) continue;
    if (Result<void> synced = sync_tree(file); !synced) return synced;
  }
  return sync_if_possible(path);
}

// Returns a text that no copy of the folder shares with it. RocksDB writes IDENTITY once.
std::string stamp_of(const std::string& folder) {
  using std::to_string;
  struct stat facts {};
  if (::stat(folder.c_str(), &facts) != 0 || !S_ISDIR(facts.st_mode)) return {};
  std::string stamp = to_string(facts.st_dev) + ":" + to_string(facts.st_ino) + ":;";
  if (::stat((folder + "/IDENTITY").c_str(), &facts) != 0) return stamp;
  return stamp + to_string(facts.st_dev) + ":" + to_string(facts.st_ino) + ":" +
         to_string(facts.st_ctim.tv_sec) + ":" + to_string(facts.st_ctim.tv_nsec) + ";";
}

Result<void> sync_all(const std::string& data_dir, const std::set<std::string>& trees,
                      const std::vector<std::string>& other_stores) {
  for (const std::string& path : trees) {
    if (Result<void> synced = sync_tree(path); !synced) return synced;
  }
  // Closing a file of another kind of store could release its locks, as it does those of SQLite.
  for (const std::string& path : other_stores) {
    if (Result<void> synced = sync_if_possible(path, ::syncfs); !synced) return synced;
  }
  // These hold the names of those files, and the name of the directory itself.
  const Result<void> synced = sync_if_possible(data_dir);
  return synced ? sync_if_possible(data_dir + "/..") : synced;
}

}  // namespace
}  // namespace copied

bool is_copied_log(const std::string& log_folder) {
  const std::string file = log_folder + "/birth";
  std::ifstream lines(file);
  std::string recorded;
  // A power cut may have left a part of the line.
  if (!std::getline(lines, recorded) || lines.eof() || recorded.empty()) return false;
  const std::string present = copied::birth_time_of(file);
  return !present.empty() && present != recorded;
}

void record_birth(const std::string& log_folder) {
  const std::string file = log_folder + "/birth";
  const std::string fresh = log_folder + "/.birth";
  ::unlink(fresh.c_str());
  {
    const storage::FileDescriptor created(
        ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR));
    const std::string line = copied::birth_time_of(fresh) + "\n";
    if (!created || ::write(created.get(), line.data(), line.size()) != std::ssize(line)) return;
  }
  // A file system that changes a birth time by itself gives no evidence.
  if (std::rename(fresh.c_str(), file.c_str()) == 0 && is_copied_log(log_folder)) {
    ::unlink(file.c_str());
  }
}

Result<void> sync_if_copied(const std::string& data_dir, const std::vector<std::string>& store_dirs,
                            bool is_new) {
  std::set<std::string> trees{log_folder_in(data_dir), snapshots_folder_in(data_dir)};
  for (const std::filesystem::path& entry : copied::kept_entries_of(data_dir)) {
    if (copied::is_database(entry)) trees.insert(entry);
  }
  std::vector<std::string> other_stores;
  for (const std::string& store : store_dirs) {
    if (copied::is_database(store)) {
      trees.insert(store);
    } else if (!copied::kept_entries_of(store).empty()) {
      other_stores.push_back(store);
    }
  }
  std::string stamp;
  for (const std::string& path : trees) stamp += copied::stamp_of(path);
  for (const std::string& path : other_stores) stamp += copied::stamp_of(path);
  const std::string file = data_dir + "/.inodes";
  std::string known;
  std::ifstream(file) >> known;
  if (known == stamp) return {};
  if (!is_new) {
    if (Result<void> synced = copied::sync_all(data_dir, trees, other_stores); !synced) {
      return synced;
    }
  }
  // If the stamp gets lost, the next start merely syncs again.
  std::error_code ignored;
  std::filesystem::remove(file, ignored);
  std::ofstream(file) << stamp;
  return {};
}

}  // namespace raft::node
