// Builds a summary of a RocksDB manifest: a cleaned copy in memory, which RocksDB reads in place of
// the file. A summary is needed in three cases:
// - A power cut has torn the manifest's last record. RocksDB would report a corruption.
// - The manifest is long. While replaying it, RocksDB would remember every file ever listed, and
//   need up to three times the manifest's size in memory.
// - The manifest still lists a write-ahead log whose data was flushed. RocksDB would report that
//   log missing. Before RocksDB 7.10 this happens after a flush, a switch to a new manifest, and
//   then a write.
#pragma once

#include <memory>
#include <string>

#include <rocksdb/file_system.h>

namespace raft::storage {

/// Returns an in-memory manifest that describes the same state as the one at `path`. Changes
/// nothing on disk. The copy omits:
/// - A torn last record.
/// - All obsolete files, if the manifest is long or lists a flushed write-ahead log. This step is
///   skipped if the manifest has an unknown field.
///
/// Returns null if neither applies, or if the manifest is corrupt or unreadable. RocksDB must then
/// read the file itself.
std::unique_ptr<rocksdb::FSSequentialFile> summarize_manifest(const std::string& path);

}  // namespace raft::storage
