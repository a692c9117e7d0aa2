#include "storage/rocks/open_folder.hpp"

#include <cerrno>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/posix.hpp"

namespace raft::storage {
namespace {

namespace fs = std::filesystem;

constexpr mode_t owner_only_file = 0600;

// Not /proc/self, which shows no descriptors once the main thread has ended.
std::string link_to(int descriptor) { return "/proc/thread-self/fd/" + std::to_string(descriptor); }

std::string with_replaced(std::string text, const std::string& from, const std::string& to) {
  for (auto at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size())) {
    text.replace(at, from.size(), to);
  }
  return text;
}

}  // namespace

struct OpenFolder::Descriptor {
  explicit Descriptor(FileDescriptor opened) : file(std::move(opened)) {}
  // A forked process that still has the descriptor would keep the lock.
  ~Descriptor() { ::flock(file.get(), LOCK_UN); }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;

  const FileDescriptor file;
};

// With the last "/.", the path is no symbolic link, and no prefix of another descriptor's path.
std::string pinned_path(int folder, const std::string& path) {
  const std::string link = link_to(folder);
  struct stat ignored {};
  return ::lstat(link.c_str(), &ignored) == 0 ? link + "/." : path;
}

OpenFolder::OpenFolder(std::shared_ptr<const Descriptor> descriptor, std::string path)
    : descriptor_(std::move(descriptor)),
      path_(std::move(path)),
      pinned_(pinned_path(descriptor_->file.get(), path_)) {}

Result<OpenFolder> OpenFolder::open_as(const std::string& place, std::string path) {
  int file = ::open(place.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  // A folder above the data may permit only to pass through it.
  if (file < 0 && errno == EACCES) file = ::open(place.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (file >= 0) {
    return OpenFolder(std::make_shared<Descriptor>(FileDescriptor(file)), std::move(path));
  }
  const int error_number = errno;
  Error error = posix_error(error_number, "open", path);
  if (error_number == ENOENT) error.code = Errc::data_missing;
  return error;
}

Result<OpenFolder> OpenFolder::open(const std::string& path) { return open_as(path, path); }

Result<OpenFolder> OpenFolder::make(const std::string& path) {
  const Result<void> made = make_private_folder(path);
  return made ? open(path) : made.error();
}

Result<OpenFolder> OpenFolder::open_within(const std::string& name) const {
  return open_as(pinned_ + "/" + name, path_ + "/" + name);
}

Result<OpenFolder> OpenFolder::make_within(const std::string& name) const {
  const Result<void> made = shown(make_private_folder(pinned_ + "/" + name));
  return made ? open_within(name) : made.error();
}

std::string OpenFolder::shown(std::string text) const {
  return with_replaced(std::move(text), pinned_, path_);
}

util::Log OpenFolder::shown(util::Log log) const {
  const auto pass_on = [to = std::move(log), pinned = pinned_, path = path_](
                           LogLevel level, std::string_view, std::string_view line) {
    to.write(level, with_replaced(std::string(line), pinned, path));
  };
  return {pass_on, LogLevel::debug};
}

Result<void> OpenFolder::check_path() const {
  struct stat named {};
  struct stat own {};
  if (::stat(path_.c_str(), &named) != 0 || !S_ISDIR(named.st_mode) ||
      ::fstat(descriptor_->file.get(), &own) != 0 ||
      (named.st_dev == own.st_dev && named.st_ino == own.st_ino)) {
    return {};
  }
  if (std::error_code error; own.st_nlink == 0 && (fs::is_empty(path_, error) || error)) return {};
  return Error{Errc::stopped,
               path_ +
                   " is now another directory than the one that was opened; if a disk was mounted "
                   "there, start the node again, and make each start wait for that disk"};
}

bool OpenFolder::is_in_place() const {
  std::error_code error;
  const fs::path own = fs::read_symlink(link_to(descriptor_->file.get()), error);
  return !error && own == fs::canonical(path_, error);
}

bool OpenFolder::is_deleted() const {
  struct stat own {};
  return ::fstat(descriptor_->file.get(), &own) == 0 && own.st_nlink == 0;
}

// Where folders cannot be locked, RocksDB's own lock still keeps other processes out.
bool OpenFolder::try_lock() const {
  return ::flock(descriptor_->file.get(), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK;
}

// Failures are ignored, since some file systems have no modes.
void OpenFolder::hide_from_others() const {
  struct stat own {};
  if (::fstat(descriptor_->file.get(), &own) != 0 || (own.st_mode & S_IRWXO) == 0) return;
  const bool is_shared = (own.st_mode & S_ISVTX) != 0;  // Like /tmp.
  if (!is_shared && ::chmod(pinned_.c_str(), own.st_mode & (ALLPERMS ^ S_IRWXO)) == 0) return;
  std::error_code error;
  for (fs::directory_iterator at(pinned_, error), end; !error && at != end; at.increment(error)) {
    const fs::path ending = at->path().extension();
    struct stat file {};
    if ((ending == ".sst" || ending == ".blob" || ending == ".log" || ending == ".trash" ||
         at->path().filename().native().starts_with("MANIFEST-")) &&
        ::lstat(at->path().c_str(), &file) == 0 && S_ISREG(file.st_mode)) {
      ::chmod(at->path().c_str(), owner_only_file);
    }
  }
}

void create_private_if_exposed(const std::string& file) {
  struct stat folder {};
  if (::stat(fs::path(file).parent_path().c_str(), &folder) != 0) return;
  if ((folder.st_mode & S_IXOTH) != 0) ::mknod(file.c_str(), S_IFREG | owner_only_file, 0);
}

}  // namespace raft::storage
