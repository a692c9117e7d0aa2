#include "storage/rocks/posix_files.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <thread>
#include <utility>

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/disk_space.hpp"
#include "util/assert.hpp"

namespace raft::storage {
namespace {

using Clock = std::chrono::steady_clock;

constexpr mode_t private_file = 0600;

// Repeats a call that a signal has interrupted.
template <class Call>
auto retried(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR) result = call();
  return result;
}

bool is_bad_block(int error_number) {
  return std::ranges::count(bad_block_errors, error_number) > 0;
}

// Repeats a call once that has met a bad block, which may have been a passing fault.
template <class Call>
auto reread(Call call) {
  const auto result = retried(call);
  return result < 0 && is_bad_block(errno) ? retried(call) : result;
}

Error read_error(int error_number, const std::string& path) {
  Error error = posix_error(error_number, "read", path);
  if (error_number == ENOENT) error.code = Errc::corrupt;
  return error;
}

Error reread_error(int error_number, const std::string& path) {
  Error error = read_error(error_number, path);
  if (is_bad_block(error_number)) error.code = Errc::corrupt;
  return error;
}

// Writes a file back while it grows, in windows: one is being written while the next one fills.
class WriteBack {
 public:
  Result<void> grown(int file, const std::string& path, std::size_t bytes, bool is_paced) {
    fresh_ += bytes;
    if (fresh_ < window_bytes) return {};
    // Waits for the previous window. An error counts as one of a sync, for the final sync would not
    // report it again. File systems without this call write the file at its final sync.
    const unsigned flags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE;
    if (::sync_file_range(file, 0, 0, flags) != 0 && (errno == EIO || errno == ENOSPC)) {
      return sync_error(errno, path);
    }
    const std::size_t written = std::exchange(fresh_, 0);
    due_ = is_paced ? next_due(due_, written, Clock::now()) : Clock::now();
    std::this_thread::sleep_until(due_);
    return {};
  }

 private:
  static constexpr std::size_t window_bytes = std::size_t{1} << 20;

  std::size_t fresh_ = 0;  // Written, but not yet written back.
  Clock::time_point due_ = Clock::now();
};

class PosixWriter final : public FileSystem::Writer {
 public:
  PosixWriter(FileDescriptor file, std::string path)
      : file_(std::move(file)), path_(std::move(path)) {}

  Result<void> append(BytesView bytes) override {
    while (!bytes.empty()) {
      const ssize_t written =
          retried([&] { return ::write(file_.get(), bytes.data(), bytes.size()); });
      if (written < 0) return posix_error(errno, "write", path_);
      const auto size = static_cast<std::size_t>(written);
      bytes.remove_prefix(size);
      const auto grown = write_back_.grown(file_.get(), path_, size, is_paced_);
      if (!grown) return grown;
    }
    return {};
  }

  void set_paced(bool is_paced) override { is_paced_ = is_paced; }

  Result<void> sync() override {
    if (retried([&] { return ::fdatasync(file_.get()); }) != 0) return sync_error(errno, path_);
    return {};
  }

 private:
  const FileDescriptor file_;
  const std::string path_;
  WriteBack write_back_;
  bool is_paced_ = true;
};

struct CloseFolder {
  void operator()(DIR* folder) const { ::closedir(folder); }
};

bool is_plain(const std::string& name) {
  return !name.empty() && name.find('/') == std::string::npos && name != "." && name != "..";
}

}  // namespace

Result<std::unique_ptr<PosixFiles>> PosixFiles::open(const std::string& folder) {
  const Result<OpenFolder> made = OpenFolder::make(folder);
  return made ? open(*made) : made.error();
}

Result<std::unique_ptr<PosixFiles>> PosixFiles::open(const OpenFolder& folder) {
  FileDescriptor descriptor(::open(folder.pinned().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!descriptor) return posix_error(errno, "open", folder.path());
  auto files = std::make_unique<PosixFiles>(std::move(descriptor), folder.path());
  if (const Result<void> synced = files->sync_folder(); !synced) return synced.error();
  return files;
}

Result<std::unique_ptr<PosixFiles>> PosixFiles::open_present(const std::string& folder) {
  FileDescriptor descriptor(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!descriptor) {
    const bool is_missing = errno == ENOENT || errno == ENOTDIR;
    Error error = posix_error(errno, "open", folder);
    if (is_missing) error.code = Errc::data_missing;
    return error;
  }
  return std::make_unique<PosixFiles>(std::move(descriptor), folder);
}

Result<std::unique_ptr<PosixFiles>> PosixFiles::open_around(const std::string& file) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(file, error)) {
    return Error{Errc::data_missing, "there is no file " + file};
  }
  const std::string folder = std::filesystem::path(file).parent_path();
  return open_present(folder.empty() ? "." : folder);
}

PosixFiles::PosixFiles(FileDescriptor folder, std::string path)
    : folder_(std::move(folder)), path_(std::move(path)) {}

Result<std::unique_ptr<FileSystem::Writer>> PosixFiles::create(const std::string& name) {
  return open_writer(name, O_CREAT | O_TRUNC);
}

Result<std::unique_ptr<FileSystem::Writer>> PosixFiles::reopen(const std::string& name) {
  return open_writer(name, 0);
}

Result<std::unique_ptr<FileSystem::Writer>> PosixFiles::open_writer(const std::string& name,
                                                                    int flags) {
  RAFT_ASSERT(is_plain(name), name);
  FileDescriptor file(retried([&] {
    return ::openat(folder_.get(), name.c_str(),
                    O_WRONLY | O_APPEND | O_CLOEXEC | O_NOFOLLOW | flags, private_file);
  }));
  if (!file) return posix_error(errno, "open", path_of(name));
  std::unique_ptr<Writer> writer = std::make_unique<PosixWriter>(std::move(file), path_of(name));
  return writer;
}

Result<Bytes> PosixFiles::read(const std::string& name, std::uint64_t offset,
                               std::size_t max) const {
  RAFT_ASSERT(is_plain(name), name);
  const FileDescriptor file(
      reread([&] { return ::openat(folder_.get(), name.c_str(), O_RDONLY | O_CLOEXEC); }));
  if (!file) return reread_error(errno, path_of(name));

  // The buffer is no larger than the rest of the file.
  struct stat status {};
  if (::fstat(file.get(), &status) != 0) return read_error(errno, path_of(name));
  const auto size = static_cast<std::uint64_t>(status.st_size);
  if (offset >= size) return Bytes{};
  Bytes bytes(static_cast<std::size_t>(std::min<std::uint64_t>(max, size - offset)), '\0');

  std::size_t filled = 0;
  while (filled < bytes.size()) {
    const ssize_t got = reread([&] {
      return ::pread(file.get(), bytes.data() + filled, bytes.size() - filled,
                     static_cast<off_t>(offset + filled));
    });
    if (got < 0) return reread_error(errno, path_of(name));
    if (got == 0) break;
    filled += static_cast<std::size_t>(got);
  }
  bytes.resize(filled);
  return bytes;
}

Result<void> PosixFiles::rename(const std::string& from, const std::string& to) {
  RAFT_ASSERT(is_plain(from), from);
  RAFT_ASSERT(is_plain(to), to);
  if (::renameat(folder_.get(), from.c_str(), folder_.get(), to.c_str()) != 0) {
    return posix_error(errno, "rename", path_of(from));
  }
  return {};
}

Result<void> PosixFiles::remove(const std::string& name) {
  RAFT_ASSERT(is_plain(name), name);
  if (::unlinkat(folder_.get(), name.c_str(), 0) == 0 || errno == ENOENT) return {};
  return posix_error(errno, "remove", path_of(name));
}

Result<void> PosixFiles::sync_folder() {
  if (retried([&] { return ::fsync(folder_.get()); }) != 0) return sync_error(errno, path_);
  return {};
}

Result<std::vector<std::string>> PosixFiles::list() const {
  // A descriptor of its own, for reading a folder moves the descriptor's position.
  FileDescriptor own(::openat(folder_.get(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!own) return posix_error(errno, "list", path_);
  const std::unique_ptr<DIR, CloseFolder> folder(::fdopendir(own.get()));
  if (!folder) return posix_error(errno, "list", path_);
  own.release();

  std::vector<std::string> names;
  for (;;) {
    errno = 0;
    const dirent* entry = ::readdir(folder.get());
    if (!entry) break;
    // Some file systems report the type only through stat().
    struct stat status {};
    if (::fstatat(folder_.get(), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) != 0) {
      if (errno == ENOENT) continue;  // Removed meanwhile.
      return posix_error(errno, "list", path_);
    }
    if (S_ISREG(status.st_mode)) names.emplace_back(entry->d_name);
  }
  if (errno != 0) return posix_error(errno, "list", path_);
  std::sort(names.begin(), names.end());
  return names;
}

Result<std::uint64_t> PosixFiles::size(const std::string& name) const {
  RAFT_ASSERT(is_plain(name), name);
  struct stat status {};
  if (::fstatat(folder_.get(), name.c_str(), &status, 0) != 0) {
    return read_error(errno, path_of(name));
  }
  return static_cast<std::uint64_t>(status.st_size);
}

std::uint64_t PosixFiles::free_bytes() const { return storage::free_bytes(path_); }

bool PosixFiles::exceeds_quota(std::uint64_t bytes) const {
  return refuses_to_allocate(pinned_path(folder_.get(), path_), bytes);
}

std::string PosixFiles::path_of(const std::string& name) const { return path_ + "/" + name; }

}  // namespace raft::storage
