// RocksDB's options for the database of the log. It brings RocksDB with it.
#pragma once

#include <memory>

#include "storage/rocks/rocks_common.hpp"
#include "storage/rocks/rocks_engine.hpp"

namespace raft::storage {

inline constexpr int files_merged = 8;
inline constexpr double collected_share = 0.5;  ///< Of the blob files: see BlobCollector.

rocksdb::Options make_options(const RocksOptions& from,
                              const std::shared_ptr<RocksWarnings>& warnings);

}  // namespace raft::storage
