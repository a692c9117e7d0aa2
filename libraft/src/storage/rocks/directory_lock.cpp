#include "storage/rocks/directory_lock.hpp"

#include <array>
#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/printable.hpp"

namespace raft::storage {
namespace {

Error held_by_another(const FileDescriptor& file, const std::string& folder) {
  std::array<char, 32> process{};
  const ssize_t size = ::pread(file.get(), process.data(), process.size(), 0);
  std::string who = "another process";
  if (size > 0) who = "process " + std::string(process.data(), static_cast<std::size_t>(size));
  return {Errc::busy, "data directory " + folder + " is in use by " + who};
}

Result<void> lock(const FileDescriptor& file, int how, const std::string& folder) {
  if (::flock(file.get(), how | LOCK_NB) == 0) return {};
  if (errno == EWOULDBLOCK) return held_by_another(file, folder);
  return posix_error(errno, "lock", folder + "/LOCK");
}

// Writes the process id for error messages of other processes. The lock holds without it.
void write_process(const FileDescriptor& file) {
  const std::string process = std::to_string(::getpid());
  if (::ftruncate(file.get(), 0) != 0) return;
  static_cast<void>(::pwrite(file.get(), process.data(), process.size(), 0) < 0);
}

}  // namespace

Result<DirectoryLock> DirectoryLock::acquire(const std::string& folder) {
  const Result<OpenFolder> made = OpenFolder::make(folder);
  return made ? acquire(*made) : made.error();
}

Result<DirectoryLock> DirectoryLock::acquire(const OpenFolder& directory) {
  const std::string& folder = directory.path();
  const std::string path = folder + "/LOCK";
  const std::string pinned = directory.pinned() + "/LOCK";
  FileDescriptor file(::open(pinned.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file) return posix_error(errno, "open", path);
  struct stat status {};
  struct stat own {};
  if (::stat(directory.pinned().c_str(), &status) != 0) return posix_error(errno, "open", folder);
  if (::fstat(file.get(), &own) != 0) return posix_error(errno, "open", path);
  // Some file systems show everything as open: our own file tells that modes mean nothing there.
  if ((status.st_mode & S_IWOTH) != 0 && (own.st_mode & S_IWOTH) == 0) {
    if (own.st_size == 0) ::unlink(pinned.c_str());  // No process has ever held it.
    return Error{Errc::invalid_argument, "all users may write to data directory " + folder +
                                             "; run: chmod 700 " + util::shell_word(folder)};
  }
  if (const Result<void> locked = lock(file, LOCK_EX, folder); !locked) return locked.error();
  write_process(file);
  return DirectoryLock(std::move(file));
}

Result<DirectoryLock> DirectoryLock::share(const std::string& folder) {
  if (::access(folder.c_str(), F_OK) != 0) {
    return Error{Errc::data_missing, posix_error(errno, "open", folder).detail};
  }
  const std::string path = folder + "/LOCK";
  FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW));
  // No node has ever run on a copy without this file.
  if (!file && errno == ENOENT) return DirectoryLock(FileDescriptor());
  if (!file) return posix_error(errno, "open", path);
  if (const Result<void> locked = lock(file, LOCK_SH, folder); !locked) return locked.error();
  return DirectoryLock(std::move(file));
}

}  // namespace raft::storage
