// For all POSIX file calls: an owner of descriptors, and errors that name the file.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include <libraft/error.hpp>

namespace raft::storage {

/// Owns a file descriptor; negative: none.
class FileDescriptor {
 public:
  FileDescriptor() = default;
  explicit FileDescriptor(int descriptor) : descriptor_(descriptor) {}
  FileDescriptor(FileDescriptor&& other) noexcept
      : descriptor_(std::exchange(other.descriptor_, -1)) {}
  FileDescriptor& operator=(FileDescriptor&& other) noexcept {
    std::swap(descriptor_, other.descriptor_);
    return *this;
  }
  ~FileDescriptor();

  explicit operator bool() const { return descriptor_ >= 0; }
  int get() const { return descriptor_; }
  /// The caller closes it from now on.
  int release() { return std::exchange(descriptor_, -1); }

 private:
  int descriptor_ = -1;
};

/// "cannot open data/LOCK: Permission denied", as storage_error().
Error posix_error(int error_number, std::string_view doing, const std::string& path);
/// After a failed sync the kernel marks the pages clean, so the next one may succeed although data
/// was lost. So the error is always storage_failed, also if its number says "no space".
Error sync_error(int error_number, const std::string& path);

/// A path that leads to the same place after the process has changed its directory. A path stays as
/// it is if it is empty, or if the process may not enter the folders above its directory.
std::string absolute_path(const std::string& path);

/// Whether this process can open so many more files now.
bool can_open_files(std::size_t count);

/// Makes the folder and its missing parents, mode 0700, and syncs each into its parent, also one
/// that a killed process has just made.
Result<void> make_private_folder(const std::string& path);

}  // namespace raft::storage
