// The identity of a data directory: a small checksummed file beside the log, replaced atomically.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "storage/file_system.hpp"
#include "storage/kv_engine.hpp"

namespace raft::storage {

struct Identity {
  NodeId node;
  InstanceId instance;
  ClusterId cluster;  ///< 0: not yet a member of any.
  BootNumber boot;    ///< Increased and written at each start of the node.
  /// Raft addresses to join each group through, for as long as this node joins it, so that a
  /// restart resumes it. No list is empty.
  std::map<GroupId, std::vector<std::string>> joining;

  bool operator==(const Identity&) const = default;
};

/// Absent: there is none. Errors: corrupt and newer_format name the file and what to do;
/// storage_failed.
Result<std::optional<Identity>> read_identity(const FileSystem& files);

/// Temporary file, sync, rename, directory sync. After an error or a crash the file holds the old
/// content or the new one, whole. Errors: storage_full, storage_failed.
Result<void> replace_file(FileSystem& files, const std::string& name, BytesView content);
Result<void> write_identity(FileSystem& files, const Identity& identity);

/// The identity of a running node.
class IdentityFile {
 public:
  /// Reads the identity, or makes a new one with `fresh` as its instance, and increases the boot
  /// number in memory. `has_log`: there is a log beside it, so a missing identity file is an error.
  /// Errors: id_taken, data_missing, those of read_identity() and of write_identity().
  static Result<IdentityFile> open(FileSystem& files, NodeId node, InstanceId fresh, bool has_log);
  /// Writes what open() has counted: a new life begins. It belongs to the cluster that began with
  /// `log`, if one did: a founding or a recovery may have been cut off before it was written here.
  /// Errors: those of begun_cluster() and of write_identity().
  Result<void> begin_life(const KvEngine& log);

  /// The present one; what it points to never changes.
  const std::shared_ptr<const Identity>& identity() const { return identity_; }
  /// After an error the old identity stays. storage_failed is final, for a second sync may report
  /// success after a failed one although data was lost.
  Result<void> change(const Identity& identity);
  /// The first storage_failed of change(), if there was one.
  const std::optional<Error>& final_error() const { return final_error_; }

 private:
  IdentityFile(FileSystem& files, Identity identity)
      : files_(&files), identity_(std::make_shared<const Identity>(std::move(identity))) {}

  FileSystem* files_;
  std::shared_ptr<const Identity> identity_;
  std::optional<Error> final_error_;
};

}  // namespace raft::storage
