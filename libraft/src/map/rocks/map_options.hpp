// RocksDB's options for a map on disk. It brings RocksDB with it.
#pragma once

#include <rocksdb/options.h>

#include <libraft/ordered_map.hpp>
#include "storage/rocks/open_folder.hpp"
#include "util/log.hpp"

namespace raft::storage {

util::Log store_log(const DiskMapOptions& options);

rocksdb::Options make_options(const DiskMapOptions& options, const OpenFolder& folder);

}  // namespace raft::storage
