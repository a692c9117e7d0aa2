// A data directory belongs to one process at a time.
#pragma once

#include <string>

#include <libraft/error.hpp>
#include "storage/posix.hpp"
#include "storage/rocks/open_folder.hpp"

namespace raft::storage {

/// Holds the file LOCK in a folder with flock(2). The kernel releases it when the process ends,
/// also by a crash.
class DirectoryLock {
 public:
  /// Makes the folder, mode 0700, if it is missing. Errors: busy names the process that holds it;
  /// invalid_argument: all users may write to the folder; storage_full, storage_failed.
  static Result<DirectoryLock> acquire(const std::string& folder);
  static Result<DirectoryLock> acquire(const OpenFolder& directory);
  /// For one who only reads, together with others who do: nothing is made or written. Errors: busy;
  /// data_missing: there is no such folder.
  static Result<DirectoryLock> share(const std::string& folder);

 private:
  explicit DirectoryLock(FileDescriptor file) : file_(std::move(file)) {}

  FileDescriptor file_;
};

}  // namespace raft::storage
