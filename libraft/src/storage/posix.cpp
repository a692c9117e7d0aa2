#include "storage/posix.hpp"

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace raft::storage {
namespace {

constexpr mode_t private_folder = 0700;

// "a/b" for "a/b/c", "." for "a", "/" for "/a".
std::string parent_of(const std::string& path) {
  const std::size_t end = path.find_last_not_of('/');
  if (end == std::string::npos) return "/";
  const std::size_t slash = path.rfind('/', end);
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

Result<void> sync_directory(const std::string& path) {
  const FileDescriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder) return posix_error(errno, "open", path);
  if (::fsync(folder.get()) != 0) {
    return sync_error(errno, path);
  }
  return {};
}

}  // namespace

FileDescriptor::~FileDescriptor() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

Error posix_error(int error_number, std::string_view doing, const std::string& path) {
  return storage_error("cannot " + std::string(doing) + " " + path + ": " +
                       std::generic_category().message(error_number));
}

Error sync_error(int error_number, const std::string& path) {
  Error error = posix_error(error_number, "sync", path);
  error.code = Errc::storage_failed;
  return error;
}

std::string absolute_path(const std::string& path) {
  std::error_code error;
  const std::filesystem::path here = std::filesystem::current_path(error);
  if (path.empty() || error || !std::filesystem::exists(here, error)) return path;
  return here / path;
}

bool can_open_files(std::size_t count) {
  std::vector<FileDescriptor> opened;
  while (opened.size() < count) {
    opened.emplace_back(::open("/", O_PATH | O_CLOEXEC));
    if (!opened.back()) return false;
  }
  return true;
}

// Nothing is put into a folder before its name is synced. So only an empty one may have been left
// unsynced by a killed process, and only where this user can make folders.
Result<void> make_private_folder(const std::string& path) {
  const std::string parent = parent_of(path);
  if (::access(path.c_str(), F_OK) == 0) {
    std::error_code ignored;
    const bool may_be_unsynced =
        std::filesystem::is_empty(path, ignored) && ::access(parent.c_str(), R_OK | W_OK) == 0;
    return may_be_unsynced ? sync_directory(parent) : Result<void>{};
  }
  if (errno != ENOENT || parent == path) return posix_error(errno, "create", path);
  if (const Result<void> made = make_private_folder(parent); !made) return made;
  if (::mkdir(path.c_str(), private_folder) != 0 && errno != EEXIST) {
    return posix_error(errno, "create", path);
  }
  return sync_directory(parent);
}

}  // namespace raft::storage
