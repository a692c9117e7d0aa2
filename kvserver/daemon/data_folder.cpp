#include "kvserver/process/data_folder.hpp"

#include <fcntl.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <initializer_list>
#include <system_error>
#include <utility>
#include <vector>

#include <libraft/detail/ignored_files.hpp>
#include <libraft/detail/secrets.hpp>
#include "kvserver/input/paths.hpp"
#include "kvserver/process/exit_code.hpp"

namespace kv {
namespace {

namespace fs = std::filesystem;

// What a node keeps in its folder, in the order in which it is moved away. An identity without its
// log refuses to start, so no node runs on what an interrupted move has left.
constexpr std::array<const char*, 8> our_names{"LOCK", "log",        "store",       "snapshots",
                                               "kv",   "kv.damaged", "kv.required", "identity"};

Failure cannot(const std::string& what, const std::string& path, int error) {
  const bool forbidden = error == EACCES || error == EPERM;
  return {forbidden ? exit_code::permission : exit_code::cannot_create,
          "cannot " + what + " " + path + ": " + std::generic_category().message(error)};
}

bool is_ours(std::string_view name) {
  return std::find(our_names.begin(), our_names.end(), name) != our_names.end();
}

std::string user_name(uid_t user) {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> texts{};
  ::getpwuid_r(user, &entry, texts.data(), texts.size(), &found);
  return found != nullptr ? found->pw_name : std::to_string(user);
}

// What another user has left here would look like a broken disk later.
Failure check_owner(const std::string& folder) {
  for (const char* name : our_names) {
    const std::string path = folder + "/" + name;
    std::error_code error;
    const int needed = R_OK | W_OK | (fs::is_directory(path, error) ? X_OK : 0);
    if (::access(path.c_str(), needed) == 0 || errno == ENOENT) continue;
    Failure failure = cannot("use", path, errno);
    failure.text += "; as root, run: chown -R " + input::quoted_for_shell(user_name(::geteuid())) +
                    " " + input::quoted_for_shell(folder);
    return failure;
  }
  return {};
}

// Some file systems show the same mode for everything: that of a new folder tells.
bool has_modes(const std::string& folder) {
  std::string probe = folder + "/mode-XXXXXX";
  struct stat facts {};
  if (::mkdtemp(probe.data()) == nullptr) return true;
  const bool is_known = ::stat(probe.c_str(), &facts) == 0;
  ::rmdir(probe.c_str());
  return !is_known || (facts.st_mode & S_IWOTH) == 0;
}

// Whether the folder is a mount point or a link, which must stay in place. rename(2) compares the
// mounts before it looks for the file, which tells bind mounts apart too.
bool has_own_disk(const fs::path& folder) {
  std::error_code ignored;
  if (!fs::is_directory(folder, ignored)) return false;
  if (fs::is_symlink(folder, ignored)) return true;
  const char* const absent = ".no-such-file";
  return std::rename((folder / absent).c_str(), (folder.parent_path() / absent).c_str()) != 0 &&
         errno == EXDEV;
}

// What the node keeps in such a folder. RocksDB opens nothing without CURRENT, which comes first.
std::vector<fs::path> node_files_in(const fs::path& folder, std::error_code& error) {
  std::vector<fs::path> files;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename();
    if (raft::detail::is_ignored_file(name)) continue;
    files.insert(name == "CURRENT" ? files.begin() : files.end(), at->path());
  }
  return files;
}

bool is_unused_disk(const fs::path& folder) {
  std::error_code error;
  return has_own_disk(folder) && node_files_in(folder, error).empty() && !error;
}

Failure sync_folders(std::initializer_list<fs::path> folders) {
  for (const fs::path& folder : folders) {
    const int file = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int error = file < 0 || ::fsync(file) != 0 ? errno : 0;
    if (file >= 0) ::close(file);
    if (error != 0) return cannot("sync", folder, error);
  }
  return {};
}

bool is_node_folder(const fs::path& folder) {
  std::error_code ignored;
  return fs::is_regular_file(folder / "identity", ignored) && fs::exists(folder / "log", ignored);
}

// Searches level by level. Gives up in a large tree, such as a home directory.
std::optional<fs::path> node_folder_within(const fs::path& top) {
  constexpr std::size_t folders_max = 1000;
  std::vector<fs::path> folders{top};
  for (std::size_t next = 0; next < std::min(folders.size(), folders_max); ++next) {
    std::error_code error;
    for (const fs::path& found : node_files_in(folders[next], error)) {
      if (is_node_folder(found)) return found;
      if (fs::is_directory(fs::symlink_status(found, error))) folders.push_back(found);
    }
  }
  return std::nullopt;
}

Failure sync_file(const fs::path& path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (file < 0) return {};  // It is gone, or it is a parent that this user may not read.
  const int error = ::fsync(file) != 0 ? errno : 0;
  ::close(file);
  // Any other error says that this file system has no such sync.
  if (error != EIO && error != ENOSPC && error != EDQUOT) return {};
  return {exit_code::storage, cannot("sync", path, error).text};
}

// Syncs a file, or a folder with all that the node keeps in it.
Failure sync_tree(const fs::path& path) {
  // Closing a descriptor of RocksDB's lock file would release the lock. libraft syncs "synced".
  if (path.filename() == "LOCK" || path.filename() == "synced") return {};
  std::error_code ignored;
  for (const fs::path& file : node_files_in(path, ignored)) {
    if (fs::is_symlink(file, ignored)) continue;
    if (Failure failure = sync_tree(file)) return failure;
  }
  return sync_file(path);
}

// Returns a text that no copy of a node's folders shares with them. RocksDB writes IDENTITY once.
std::string stamp_of(const std::string& path) {
  std::string stamp;
  for (const char* name : {"/log", "/log/IDENTITY", "/snapshots", "/kv", "/kv/IDENTITY"}) {
    struct stat facts {};
    if (::stat((path + name).c_str(), &facts) != 0) continue;
    stamp += std::to_string(facts.st_dev) + ":" + std::to_string(facts.st_ino) + ":";
    if (S_ISREG(facts.st_mode)) {
      stamp += std::to_string(facts.st_ctim.tv_sec) + ":" + std::to_string(facts.st_ctim.tv_nsec);
    }
    stamp += ";";
  }
  return stamp;
}

Failure sync_node_files(const std::string& path) {
  for (const char* name : our_names) {
    if (Failure failure = sync_tree(path + "/" + name)) return failure;
  }
  // The names of those files, and the name of the directory itself.
  if (Failure failure = sync_file(path)) return failure;
  return sync_file(path + "/..");
}

Failure check_can_create_folder(const fs::path& parent) {
  std::string probe = parent / ".move-XXXXXX";
  if (::mkdtemp(probe.data()) == nullptr) return cannot("create a folder in", parent, errno);
  ::rmdir(probe.c_str());
  return {};
}

// The files move into a folder within, to which `to` gets a link. They are linked there before the
// first is removed: after a crash one of the two places has the whole log, which names the members.
Failure move_within_disk(const fs::path& folder, const fs::path& to) {
  std::error_code error;
  const std::vector<fs::path> files = node_files_in(folder, error);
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
  if (Failure failure = sync_folders({kept, folder, to, to.parent_path()})) return failure;
  for (std::size_t at = 0; at < files.size(); ++at) {
    const char* const file = files[at].c_str();
    const int result =
        is_linked[at] ? ::unlink(file) : std::rename(file, (kept / files[at].filename()).c_str());
    if (result != 0) return cannot("move", files[at], errno);
  }
  return sync_folders({kept, folder});
}

Failure move_into(const fs::path& from, const fs::path& to) {
  if (has_own_disk(from)) return move_within_disk(from, to);
  if (std::rename(from.c_str(), (to / from.filename()).c_str()) == 0) {
    return sync_folders({to, from.parent_path()});
  }
  return errno == ENOENT ? Failure{} : cannot("move", from, errno);
}

}  // namespace

FolderContent content_of(const std::string& path) {
  std::error_code error;
  auto content = FolderContent::nothing;
  for (const fs::directory_entry& entry : fs::directory_iterator(path, error)) {
    const std::string name = entry.path().filename().native();
    if (is_ours(name) && is_unused_disk(entry.path())) continue;
    if (is_ours(name)) return FolderContent::data;
    if (!raft::detail::is_ignored_file(name)) content = FolderContent::other_files;
  }
  return content;
}

Failure prepare_data_folder(const std::string& path) {
  std::error_code ignored;
  fs::path present = fs::absolute(path, ignored).lexically_normal();
  const bool is_there = fs::exists(present, ignored);
  while (!fs::exists(present, ignored) && present.has_relative_path()) {
    present = present.parent_path();
  }
  struct stat facts {};
  if (::stat(present.c_str(), &facts) != 0) return cannot("use", present, errno);
  if (!S_ISDIR(facts.st_mode)) return cannot("use", present, ENOTDIR);
  const int needed = W_OK | X_OK | (is_there ? R_OK : 0);
  if (::access(present.c_str(), needed) != 0) return cannot("write to", present, errno);
  if (!is_there) return {};
  const std::string advice =
      "give this node a folder of its own, such as --data=" + input::quoted_for_shell(path + "/kv");
  const bool is_open = (facts.st_mode & S_IWOTH) != 0;
  if (is_open && has_modes(path)) {
    return {exit_code::permission, "every user may write to " + path +
                                       "; take that away with chmod o-w " +
                                       input::quoted_for_shell(path) + ", or " + advice};
  }
  if (Failure failure = check_owner(path)) return failure;
  if (content_of(path) == FolderContent::other_files) {
    return {exit_code::success, path + " holds files that are not a node's; better " + advice};
  }
  return {exit_code::success,
          is_open ? "the file system of " + path +
                        " has no modes: make sure that no other user can write there"
                  : ""};
}

Failure refuse_misplaced_data(const std::string& path) {
  std::error_code ignored;
  if (path.empty() || fs::exists(path + "/identity", ignored)) return {};
  const fs::path parent = fs::absolute(path + "/..", ignored).lexically_normal();
  const auto found = is_node_folder(parent) ? parent : node_folder_within(path);
  if (!found) return {};
  return {exit_code::usage,
          raft::detail::without_secrets(path) + " is no node's data directory, but " +
              found->native() +
              " is; start this node with --data=" + input::quoted_for_shell(*found) +
              ", or move those files here; for a new node, choose a directory elsewhere"};
}

Failure secure_node_files(const std::string& path, bool is_new) {
  std::error_code ignored;  // Some file systems have no modes.
  for (const char* name : our_names) {
    fs::permissions(path + "/" + name, fs::perms::group_all | fs::perms::others_all,
                    fs::perm_options::remove, ignored);
  }
  const std::string file = path + "/.inodes";
  const std::string stamp = stamp_of(path);
  std::string known;
  std::ifstream(file) >> known;
  if (known == stamp) return {};
  if (Failure failure = is_new ? Failure{} : sync_node_files(path)) return failure;
  // If the stamp gets lost, the next start merely syncs again.
  fs::remove(file, ignored);
  std::ofstream(file) << stamp;
  return {};
}

Failure refuse_foreign_folder(const std::string& path) {
  struct stat facts {};
  if (::stat((path + "/log").c_str(), &facts) != 0 || facts.st_uid == ::geteuid()) return {};
  const std::string owner = user_name(facts.st_uid);
  return {exit_code::permission, "the data in " + path + " belongs to the user " + owner +
                                     ", who could not use the files that this command writes; "
                                     "run it after: runuser -u " +
                                     input::quoted_for_shell(owner) + " --"};
}

Failure check_move(const std::string& path) {
  if (content_of(path) != FolderContent::data) return {};
  for (const char* name : our_names) {
    const std::string folder = path + "/" + name;
    std::error_code ignored;
    if (fs::is_symlink(folder, ignored) && !fs::exists(folder, ignored)) {
      return {exit_code::cannot_create,
              "the link " + folder +
                  " leads nowhere; mount its disk, or create its target, or remove the link"};
    }
    if (!has_own_disk(folder)) continue;
    if (Failure failure = check_can_create_folder(folder)) return failure;
  }
  return check_can_create_folder(path);
}

Failure move_node_files(const std::string& path, const std::string& to) {
  // libraft's lock, which stays in place. A node may have been started since it was last free.
  const std::string lock = path + "/LOCK";
  const int file = ::open(lock.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (file < 0) return cannot("use", lock, errno);
  Failure failure;
  if (::flock(file, LOCK_EX | LOCK_NB) != 0) failure = cannot("lock", lock, errno);
  if (!failure && ::mkdir(to.c_str(), S_IRWXU) != 0) failure = cannot("create", to, errno);
  for (const char* name : our_names) {
    const std::string from = path + "/" + name;
    if (!failure && from != lock) failure = move_into(from, to);
  }
  ::close(file);
  return failure;
}

raft::Result<std::unique_ptr<TemporaryFolder>> TemporaryFolder::make() {
  std::error_code error;
  std::string path = (fs::temp_directory_path(error) / "kvserver-XXXXXX").native();
  if (error || ::mkdtemp(path.data()) == nullptr) {
    return raft::Error{raft::Errc::storage_failed, "cannot create a temporary directory"};
  }
  return std::unique_ptr<TemporaryFolder>(new TemporaryFolder(std::move(path)));
}

TemporaryFolder::~TemporaryFolder() {
  std::error_code ignored;
  fs::remove_all(path_, ignored);
}

}  // namespace kv
