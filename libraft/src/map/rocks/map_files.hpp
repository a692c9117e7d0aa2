// The file system below a map on disk. It brings RocksDB with it.
#pragma once

#include <memory>

#include <rocksdb/file_system.h>

namespace raft::storage {

/// Marks each shortage that `files` reports so that RocksDB repeats the flush or compaction.
std::shared_ptr<rocksdb::FileSystem> with_retryable_shortages(
    const std::shared_ptr<rocksdb::FileSystem>& files);

}  // namespace raft::storage
