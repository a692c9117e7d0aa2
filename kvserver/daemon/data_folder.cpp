#include "kvserver/daemon/data_folder.hpp"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <utility>

#include <libraft/settings.hpp>
#include "kvserver/config/exit_code.hpp"
#include "kvserver/input/paths.hpp"

namespace kv {
namespace {

namespace fs = std::filesystem;

Failure cannot(const std::string& what, const std::string& path, int error) {
  const bool forbidden = error == EACCES || error == EPERM;
  return {forbidden ? exit_code::permission : exit_code::cannot_create,
          "cannot " + what + " " + path + ": " + std::generic_category().message(error)};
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
  for (const std::string& path : node_files(folder).paths()) {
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

}  // namespace

// "store" is of the first release.
raft::NodeFiles node_files(const std::string& path) {
  return raft::NodeFiles(path, {"store", "kv", "kv.damaged", "kv.required"});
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
  if (const auto files = node_files(path); !files.has_data() && !files.used_names().empty()) {
    return {exit_code::success, path + " holds files that are not a node's; better " + advice};
  }
  return {exit_code::success,
          is_open ? "the file system of " + path +
                        " has no modes: make sure that no other user can write there"
                  : ""};
}

Failure refuse_misplaced_data(const std::string& path) {
  const auto found = node_files(path).find_misplaced();
  if (!found) return {};
  return {exit_code::usage,
          raft::without_secrets(path) + " is no node's data directory, but " + *found +
              " is; start this node with --data=" + input::quoted_for_shell(*found) +
              ", or move those files here; for a new node, choose a directory elsewhere"};
}

void secure_node_files(const std::string& path) {
  std::error_code ignored;  // Some file systems have no modes.
  for (const std::string& file : node_files(path).paths()) {
    fs::permissions(file, fs::perms::group_all | fs::perms::others_all, fs::perm_options::remove,
                    ignored);
  }
}

Failure refuse_foreign_folder(const std::string& path) {
  struct stat facts {};
  const auto is_present = [&](const std::string& file) {
    return ::stat(file.c_str(), &facts) == 0;
  };
  if (std::ranges::none_of(node_files(path).paths(), is_present)) return {};
  if (facts.st_uid == ::geteuid()) return {};
  const std::string owner = user_name(facts.st_uid);
  return {exit_code::permission, "the data in " + path + " belongs to the user " + owner +
                                     ", who could not use the files that this command writes; "
                                     "run it after: runuser -u " +
                                     input::quoted_for_shell(owner) + " --"};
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
