// One node's data: the lock, the identity, the log's database and the snapshot files.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <libraft/error.hpp>
#include <libraft/legacy.hpp>
#include <libraft/options.hpp>
#include "replica/ports.hpp"
#include "storage/identity.hpp"
#include "storage/rocks/directory_lock.hpp"
#include "storage/rocks/open_folder.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/rocks/rocks_engine.hpp"
#include "util/log.hpp"
#include "util/mutex.hpp"

namespace raft::node {

/// From the system's entropy source: two nodes must never draw the same.
std::uint64_t random_number();

// Where things are in a data directory.
std::string log_folder_in(const std::string& data_dir);
std::string snapshots_folder_in(const std::string& data_dir);

/// DIR/LOCK, DIR/identity, DIR/log/ (RocksDB), DIR/snapshots/. Each folder is opened once.
class DataDirectory final : public replica::IdentityKeeper {
 public:
  /// Creates the directory if it is missing, converts it if it is of release aa8bf2e, and
  /// increments the boot number. Syncs and marks a copy. Errors name the path: stopped
  /// (a new node's disk is not mounted), busy, id_taken (it belongs to another node id), corrupt,
  /// data_missing, newer_format, storage_full (even with the reserve given up), storage_failed.
  static Result<std::unique_ptr<DataDirectory>> open(const NodeOptions& options,
                                                     const util::Log& log,
                                                     const legacy::Converter* converter = nullptr);

  std::shared_ptr<const storage::Identity> identity() const override RAFT_EXCLUDES(mutex_);
  Result<void> change_identity(const std::function<void(storage::Identity&)>& change) override
      RAFT_EXCLUDES(changing_, mutex_);
  std::optional<Error> final_error() const override RAFT_EXCLUDES(mutex_);

  storage::RocksEngine& engine() { return *engine_; }
  storage::PosixFiles& files() const { return *files_; }
  storage::PosixFiles& snapshots() { return *snapshots_; }
  const storage::OpenFolder& folder() const { return folder_; }
  const storage::OpenFolder& log_folder() const { return *log_folder_; }
  /// Errors as OpenFolder::check_path(), for any of the three folders. Any thread.
  Result<void> check_paths() const;

 private:
  DataDirectory(storage::OpenFolder folder, storage::DirectoryLock lock,
                std::unique_ptr<storage::PosixFiles> files);

  static Result<std::unique_ptr<DataDirectory>> try_to_open(const NodeOptions& options,
                                                            const util::Log& log,
                                                            const legacy::Converter* converter);
  Result<void> open_identity(NodeId node);
  Result<void> open_subfolders();
  Result<void> notice_copy(const NodeOptions& options);
  Result<void> begin_life();
  storage::IdentityFile identity_file() const RAFT_EXCLUDES(mutex_);
  Result<void> check_log_is_there() const RAFT_REQUIRES(mutex_);

  const storage::OpenFolder folder_;
  std::unique_ptr<storage::OpenFolder> log_folder_;        ///< Set once open.
  std::unique_ptr<storage::OpenFolder> snapshots_folder_;  ///< Set once open.
  storage::DirectoryLock lock_;
  std::unique_ptr<storage::PosixFiles> files_;
  std::unique_ptr<storage::PosixFiles> snapshots_;
  std::unique_ptr<storage::RocksEngine> engine_;
  util::Mutex changing_;  ///< Held while the identity is written; taken before the other.
  mutable util::Mutex mutex_;
  std::optional<storage::IdentityFile> identity_ RAFT_GUARDED_BY(mutex_);  ///< Set once open.
};

}  // namespace raft::node
