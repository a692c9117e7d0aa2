// Decides when RocksDB collects the garbage in the log's blob files. It brings RocksDB with it.
#pragma once

#include <cstddef>

#include <rocksdb/db.h>

#include "storage/kv_engine.hpp"

namespace raft::storage {

class BlobCollector {
 public:
  explicit BlobCollector(std::size_t write_buffer_bytes)
      : write_buffer_bytes_(write_buffer_bytes) {}

  /// The database has been opened, so it has its usual options again.
  void opened() { collects_all_ = false; }
  /// A few entries of a quiet group keep a whole blob file. RocksDB's garbage collection copies the
  /// entries of the oldest files, needed or not, so it is on only while most of all bytes are
  /// erased.
  rocksdb::Status collect_garbage_if_due(rocksdb::DB& db, std::size_t written);
  /// Whether half of the blob files' bytes are erased, and a copy of the others fits.
  static bool is_worth_collecting(rocksdb::DB& db, const Space& space);
  /// While it is on, RocksDB rewrites all blob files without waiting for a write.
  void collect_all_garbage(rocksdb::DB& db, bool is_on);

 private:
  const std::size_t write_buffer_bytes_;
  std::size_t since_garbage_check_ = 0;  ///< Bytes written.
  bool collects_all_ = false;            ///< See collect_all_garbage().
};

}  // namespace raft::storage
