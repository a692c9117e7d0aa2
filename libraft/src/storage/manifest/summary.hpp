// Gives RocksDB a summary of a manifest that it could not use as it is, for one of three reasons:
//
// A power cut has torn the manifest's last record, and RocksDB would report a corruption.
//
// The manifest is long. RocksDB's replay keeps every file that the manifest ever named, and needs
// up to three times its size in memory.
//
// The manifest lists a write-ahead log that was flushed, and RocksDB would report it missing.
// Before 7.10 this happens if a flush, a change of manifest and a write come in this order.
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
