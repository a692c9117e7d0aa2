// Builds a summary of a RocksDB manifest, which RocksDB reads in place of the original. A summary
// is needed in three cases:
//
// A power cut has torn the manifest's last record, and RocksDB would report a corruption.
//
// The manifest is long. While replaying it, RocksDB remembers every file ever listed, and needs up
// to three times the manifest's size in memory.
//
// The manifest lists a write-ahead log that was flushed, and RocksDB would report that log missing.
// Before RocksDB 7.10 this happens after a flush, a switch to a new manifest, and then a write.
#pragma once

#include <memory>
#include <string>

#include <rocksdb/file_system.h>

namespace raft::storage {

/// Returns an in-memory manifest that describes the same state as the one at `path`, without the
/// deleted files and without a torn last record. Changes nothing on disk.
///
/// Returns null if the manifest needs no summary, is corrupt or has an unknown field. RocksDB must
/// then read the file itself. As an exception, a torn manifest with an unknown field is returned
/// with only the torn record removed.
std::unique_ptr<rocksdb::FSSequentialFile> summarize_manifest(const std::string& path);

}  // namespace raft::storage
