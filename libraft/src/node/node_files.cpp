#include <libraft/node_files.hpp>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <initializer_list>
#include <system_error>
#include <utility>

#include "node/control/channel.hpp"
#include "node/data_directory.hpp"
#include "node/mounts.hpp"
#include "storage/posix.hpp"
#include "util/ignored_files.hpp"

namespace raft {
namespace node::files {
namespace {

namespace fs = std::filesystem;

Error cannot(std::string_view doing, const fs::path& path, int number) {
  Error error = storage::posix_error(number, doing, path);
  if (number == EACCES || number == EPERM) error.code = Errc::invalid_argument;
  return error;
}

// After a failed sync, written data may be lost, even if a later sync succeeds.
Error cannot_sync(const fs::path& path, int number) {
  Error error = storage::posix_error(number, "sync", path);
  error.code = Errc::storage_failed;
  return error;
}

std::vector<fs::path> entries_of(const fs::path& folder, std::error_code& error) {
  std::vector<fs::path> entries;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    entries.push_back(at->path());
  }
  return entries;
}

// Lists what a node keeps in a folder. RocksDB opens nothing without CURRENT, which comes first.
std::vector<fs::path> kept_in(const fs::path& folder, std::error_code& error) {
  std::vector<fs::path> kept = entries_of(folder, error);
  std::erase_if(kept,
                [](const fs::path& p) { return util::is_ignored_file(p.filename().native()); });
  std::stable_partition(kept.begin(), kept.end(),
                        [](const fs::path& p) { return p.filename() == "CURRENT"; });
  return kept;
}

// File servers add hidden folders of snapshots, but another hidden folder may be a store.
bool is_no_store(const fs::path& path) {
  const std::string name = path.filename();
  std::error_code ignored;
  return util::is_ignored_file(name) && (!name.starts_with('.') || name.starts_with(".snap") ||
                                         name == ".zfs" || !fs::is_directory(path, ignored));
}

bool holds_no_data(const fs::path& path, bool is_of_node) {
  const std::string name = path.filename();
  if (is_no_store(path) || name == "LOCK" || name == control::socket_name) return true;
  if (name.starts_with(control::restore_name)) return true;
  std::error_code error;  // Also set for a file, and for a link that leads nowhere.
  const bool is_empty = is_of_node ? kept_in(path, error).empty()
                                   : std::ranges::all_of(entries_of(path, error), is_no_store);
  return is_empty && !error;
}

bool is_node_directory(const fs::path& folder) {
  std::error_code ignored;
  return fs::is_regular_file(folder / "identity", ignored) &&
         fs::exists(log_folder_in(folder), ignored);
}

Result<void> sync_folders(std::initializer_list<fs::path> folders) {
  for (const fs::path& folder : folders) {
    const storage::FileDescriptor file(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!file) return cannot("sync", folder, errno);
    if (::fsync(file.get()) != 0) return cannot_sync(folder, errno);
  }
  return {};
}

// Whether the folder is a mount point or a link, which must stay in place.
bool has_own_disk(const fs::path& folder) {
  std::error_code ignored;
  return fs::is_directory(folder, ignored) &&
         (fs::is_symlink(folder, ignored) || is_mount_point(folder));
}

Result<void> check_can_create_folder(const fs::path& parent) {
  std::string probe = parent / ".move-XXXXXX";
  if (::mkdtemp(probe.data()) == nullptr) return cannot("create a folder in", parent, errno);
  ::rmdir(probe.c_str());
  return {};
}

// The files move into a folder within, to which `to` gets a link. They are linked there before the
// first is removed: after a crash one of the two places has the whole log, which names the members.
Result<void> move_within_disk(const fs::path& folder, const fs::path& to) {
  std::error_code error;
  const std::vector<fs::path> files = kept_in(folder, error);
  if (error) return cannot("list", folder, error.value());
  if (files.empty()) return {};
  const fs::path kept = folder / to.filename();
  if (::mkdir(kept.c_str(), S_IRWXU) != 0) return cannot("create", kept, errno);
  std::vector<bool> is_linked;
  is_linked.reserve(files.size());
  for (const fs::path& file : files) {
    is_linked.push_back(::link(file.c_str(), (kept / file.filename()).c_str()) == 0);
  }
  fs::create_directory_symlink(kept.lexically_relative(to), to / folder.filename(), error);
  if (error) return cannot("create a link in", to, error.value());
  if (Result<void> synced = sync_folders({kept, folder, to, to.parent_path()}); !synced) {
    return synced;
  }
  for (std::size_t at = 0; at < files.size(); ++at) {
    const char* const file = files[at].c_str();
    const int result =
        is_linked[at] ? ::unlink(file) : std::rename(file, (kept / files[at].filename()).c_str());
    if (result != 0) return cannot("move", files[at], errno);
  }
  return sync_folders({kept, folder});
}

Result<void> move_into(const fs::path& from, const fs::path& to) {
  if (has_own_disk(from)) return move_within_disk(from, to);
  if (std::rename(from.c_str(), (to / from.filename()).c_str()) == 0) {
    return sync_folders({to, from.parent_path()});
  }
  return errno == ENOENT ? Result<void>{} : cannot("move", from, errno);
}

}  // namespace
}  // namespace node::files

// The files are set aside in this order. An identity without its log refuses to start, so no node
// runs on what an interrupted move has left.
NodeFiles::NodeFiles(std::string directory, const std::vector<std::string>& own_names)
    : directory_(std::move(directory)), names_{"log", "snapshots"} {
  names_.insert(names_.end(), own_names.begin(), own_names.end());
  names_.insert(names_.end(), {"copied", "peer-names", "identity", "LOCK"});
}

std::vector<std::string> NodeFiles::used_names() const {
  std::vector<std::string> used;
  std::error_code ignored;
  for (const std::filesystem::path& path : node::files::entries_of(directory_, ignored)) {
    std::string name = path.filename();
    if (!node::files::holds_no_data(path, is_of_node(name))) used.push_back(std::move(name));
  }
  return used;
}

bool NodeFiles::has_data() const {
  return std::ranges::any_of(used_names(), std::bind_front(&NodeFiles::is_of_node, this));
}

bool NodeFiles::is_of_node(const std::string& name) const {
  return std::ranges::find(names_, name) != names_.end();
}

// Searches level by level, and gives up in a large tree, such as a home directory.
std::optional<std::string> NodeFiles::find_misplaced() const {
  namespace fs = std::filesystem;
  constexpr std::size_t folders_max = 1000;
  std::error_code ignored;
  if (directory_.empty() || fs::exists(directory_ + "/identity", ignored)) return std::nullopt;
  const fs::path parent = fs::absolute(directory_ + "/..", ignored).lexically_normal();
  if (node::files::is_node_directory(parent)) return parent.string();
  std::vector<fs::path> folders{directory_};
  for (std::size_t next = 0; next < std::min(folders.size(), folders_max); ++next) {
    for (const fs::path& found : node::files::kept_in(folders[next], ignored)) {
      if (node::files::is_node_directory(found)) return found;
      if (fs::is_directory(fs::symlink_status(found, ignored))) folders.push_back(found);
    }
  }
  return std::nullopt;
}

std::vector<std::string> NodeFiles::paths() const {
  std::vector<std::string> paths = names_;
  for (std::string& path : paths) path.insert(0, directory_ + "/");
  return paths;
}

std::vector<std::string> NodeFiles::vital_paths() const {
  return {directory_ + "/identity", node::log_folder_in(directory_) + "/CURRENT"};
}

std::string NodeFiles::snapshots_path() const { return node::snapshots_folder_in(directory_); }

Result<std::string> NodeFiles::set_aside(const std::string& label) const {
  using node::files::cannot;
  // The lock stays in place. A node may have been started since the caller last saw it free.
  const std::string lock = directory_ + "/LOCK";
  const storage::FileDescriptor file(
      ::open(lock.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file || ::flock(file.get(), LOCK_EX | LOCK_NB) != 0) return cannot("lock", lock, errno);
  // A folder on its own disk may still hold a name that is gone from the data directory.
  std::string name = util::set_aside_prefix + label;
  const auto holds_name = [&name](const std::string& folder) {
    std::error_code ignored;
    return std::filesystem::exists(folder + "/" + name, ignored);
  };
  while (holds_name(directory_) || std::ranges::any_of(paths(), holds_name)) name += '+';
  std::string to = directory_ + "/" + name;
  if (::mkdir(to.c_str(), S_IRWXU) != 0) return cannot("create", to, errno);
  for (const std::string& from : paths()) {
    if (from == lock) continue;
    if (const Result<void> moved = node::files::move_into(from, to); !moved) return moved.error();
  }
  return to;
}

Result<void> NodeFiles::check_set_aside() const {
  for (const std::string& path : paths()) {
    if (Result<void> mounted = node::check_mounted(storage::absolute_path(path)); !mounted)
      return mounted;
  }
  if (!has_data()) return {};
  for (const std::string& path : paths()) {
    std::error_code ignored;
    if (std::filesystem::is_symlink(path, ignored) && !std::filesystem::exists(path, ignored)) {
      return Error{Errc::storage_failed,
                   "the link " + path +
                       " leads nowhere; mount its disk, or create its target, or remove the link"};
    }
    if (!node::files::has_own_disk(path)) continue;
    if (Result<void> checked = node::files::check_can_create_folder(path); !checked) return checked;
  }
  return node::files::check_can_create_folder(directory_);
}

std::vector<std::string> NodeFiles::set_aside_folders() const {
  std::vector<std::string> folders;
  std::error_code ignored;
  for (const std::filesystem::path& path : node::files::entries_of(directory_, ignored)) {
    if (path.filename().native().starts_with(util::set_aside_prefix)) folders.push_back(path);
  }
  std::ranges::sort(folders, std::greater());
  return folders;
}

}  // namespace raft
