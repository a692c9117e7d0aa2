// Detects data loss that RocksDB overlooks. RocksDB treats a truncated file as torn by a power cut,
// and does not notice if its newest write-ahead log is missing. To catch both cases, a file named
// "synced" in the database folder records how far the write-ahead log and the manifest were synced.
#pragma once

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

/// These return the file number in the name of a write-ahead log or a manifest, and nullopt for any
/// other name.
std::optional<std::uint64_t> wal_number(std::string_view name);
std::optional<std::uint64_t> manifest_number(std::string_view name);

struct SyncedEnds {
  struct End {
    std::uint64_t file = 0;  ///< RocksDB's file number, or 0 if unknown.
    std::uint64_t bytes = 0;
  };
  End wal;
  End manifest;
};

/// Reads the file named "synced". Returns zeros if it is absent or invalid, which a power cut or a
/// full disk can cause. Errors: storage_full, storage_failed.
Result<SyncedEnds> read_synced_ends(const FileSystem& files);

/// Records how far RocksDB's write-ahead log and manifest have been synced, in a file named
/// "synced". Thread-safe.
///
/// Losing an update to "synced" is safe: the file then only understates how much data is durable.
/// This class therefore ignores errors writing it, and does not sync it for each batch.
class SyncedEndsWriter {
 public:
  /// Called before each attempt to open the database. Creates the file "synced" in `folder` if
  /// needed, and keeps any existing content.
  Result<void> begin(const std::string& folder) RAFT_EXCLUDES(mutex_);
  /// Called once the database is open. CURRENT then points to the new manifest, and all earlier
  /// batches are in table files.
  void opened() RAFT_EXCLUDES(mutex_);
  /// Called once both a write batch and the directory entry of its write-ahead log are durable.
  void acknowledged() RAFT_EXCLUDES(mutex_);
  void sync() RAFT_EXCLUDES(mutex_);

  /// Called after RocksDB has appended to, or synced, any of its files.
  void appended(std::string_view path, std::size_t bytes) RAFT_EXCLUDES(mutex_);
  void synced(std::string_view path) RAFT_EXCLUDES(mutex_);
  /// Called once the file CURRENT points to the newest manifest and its folder has been synced, so
  /// that the change survives a power cut.
  void changed_manifest() RAFT_EXCLUDES(mutex_);

 private:
  /// How much of the newest write-ahead log, or of the newest manifest, is written and synced.
  struct Growing {
    SyncedEnds::End synced;
    std::uint64_t written = 0;
  };

  Growing* follow(std::string_view path) RAFT_REQUIRES(mutex_);
  void write() RAFT_REQUIRES(mutex_);

  util::Mutex mutex_;
  FileDescriptor file_ RAFT_GUARDED_BY(mutex_);  ///< Stays open from the first begin() on.
  Growing wal_ RAFT_GUARDED_BY(mutex_);
  Growing manifest_ RAFT_GUARDED_BY(mutex_);
  SyncedEnds recorded_ RAFT_GUARDED_BY(mutex_);
};

}  // namespace raft::storage
