// Prepares a RocksDB database for compactions that need little free space.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/sst_partitioner.h>

namespace raft::storage {

/// Splits table files so that compacting one needs little disk space. A compaction rewrites a file
/// together with all files that it overlaps in the next level. To keep that overlap small, a file
/// is cut wherever the key range of a file in a deeper level ends.
///
/// Install this object as the database's partitioner factory. No other compaction may run during
/// split_all() or rewrite().
class TableSplitter final : public rocksdb::SstPartitionerFactory {
 public:
  /// Empties level 0, and splits table files until each overlaps at most about one file in the next
  /// level.
  rocksdb::Status split_all(rocksdb::DB& db);
  /// Compacts one table into `level`, which is its own level or the next one.
  rocksdb::Status rewrite(rocksdb::DB& db, const std::string& table, int level);

  const char* Name() const override { return "TableSplitter"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& context) const override;

 private:
  std::vector<std::string> ends_;  // During rewrite(): the last keys of the deeper tables, sorted.
};

}  // namespace raft::storage
