// A RocksDB iterator that reports every read error. Including this file pulls in RocksDB's headers.
#pragma once

#include <cstdint>
#include <memory>

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>

namespace raft::storage {

/// Where the range tombstones that affect a scan may be: only in SST files, or also in memtables.
enum class RangeTombstones : std::uint8_t { in_tables_only, anywhere };

/// Use this instead of DB::NewIterator(). Before 8.6, if RocksDB's iterator cannot read a table, it
/// skips the rest of that level and still reports OK. The scan then misses keys or shows old
/// values.
std::unique_ptr<rocksdb::Iterator> open_iterator(rocksdb::DB& db,
                                                 const rocksdb::ReadOptions& options,
                                                 RangeTombstones tombstones);

}  // namespace raft::storage
