// The file `synced` of the log's database: how far its write-ahead log and its manifest were
// synced. RocksDB takes a file that was cut short for one that a power cut has torn, and does not
// miss its newest write-ahead log at all.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <libraft/error.hpp>
#include "storage/file_system.hpp"
#include "storage/posix.hpp"
#include "util/mutex.hpp"

namespace raft::storage {

inline constexpr std::string_view synced_ends_name = "synced";

/// RocksDB's number in the name of a write-ahead log, or of a manifest. Absent: it is no such name.
std::optional<std::uint64_t> wal_number(std::string_view name);
std::optional<std::uint64_t> manifest_number(std::string_view name);

struct SyncedEnds {
  struct End {
    std::uint64_t file = 0;  ///< Its number; 0: nothing is known.
    std::uint64_t bytes = 0;
  };
  End wal;
  End manifest;
};

/// Nothing is known if the file is absent or invalid, which a power cut or a full disk can cause.
/// Errors: storage_full, storage_failed.
Result<SyncedEnds> read_synced_ends(const FileSystem& files);

/// Keeps the file up to date. It is written only after the syncs that it records, so every version
/// of it is true, however old. So it needs no sync per batch, and a failed write is no error.
/// Any thread.
class SyncedEndsWriter {
 public:
  /// This is called before each attempt to open the database. It creates the file if needed, and
  /// keeps its content.
  Result<void> begin(const std::string& folder) RAFT_EXCLUDES(mutex_);
  /// The database is open: CURRENT names the new manifest, and tables hold all earlier batches.
  void opened() RAFT_EXCLUDES(mutex_);
  /// A batch is durable, together with the name of its write-ahead log.
  void acknowledged() RAFT_EXCLUDES(mutex_);
  void sync() RAFT_EXCLUDES(mutex_);

  /// What RocksDB has done to any of its files.
  void appended(std::string_view path, std::size_t bytes) RAFT_EXCLUDES(mutex_);
  void synced(std::string_view path) RAFT_EXCLUDES(mutex_);
  /// CURRENT names the newest manifest, and will do so after a power cut.
  void changed_manifest() RAFT_EXCLUDES(mutex_);
  /// Whether the open database has changed its manifest since the last call.
  bool take_manifest_change() { return has_changed_manifest_.exchange(false); }

 private:
  /// The newest file of its kind.
  struct Growing {
    SyncedEnds::End synced;
    std::uint64_t written = 0;
  };

  Growing* follow(std::string_view path) RAFT_REQUIRES(mutex_);
  void write() RAFT_REQUIRES(mutex_);

  std::atomic<bool> has_changed_manifest_{false};
  util::Mutex mutex_;
  FileDescriptor file_ RAFT_GUARDED_BY(mutex_);  ///< Stays open from the first begin() on.
  Growing wal_ RAFT_GUARDED_BY(mutex_);
  Growing manifest_ RAFT_GUARDED_BY(mutex_);
  SyncedEnds recorded_ RAFT_GUARDED_BY(mutex_);
};

}  // namespace raft::storage
