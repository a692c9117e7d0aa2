// An iterator over a RocksDB database that reports every error. It brings RocksDB with it.
#pragma once

#include <cstdint>
#include <memory>

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>

namespace raft::storage {

/// Where range tombstones may be that cover keys of a scan.
enum class RangeTombstones : std::uint8_t { in_tables_only, anywhere };

/// Use this instead of DB::NewIterator(). Before 8.6, RocksDB's iterator drops the rest of a level
/// with a good status if it cannot read the next table. It then lacks keys and shows old values.
std::unique_ptr<rocksdb::Iterator> open_iterator(rocksdb::DB& db,
                                                 const rocksdb::ReadOptions& options,
                                                 RangeTombstones tombstones);

}  // namespace raft::storage
