// Prepares a RocksDB database for compactions that need little free space.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/sst_partitioner.h>

namespace raft::storage {

/// A compaction needs room for a copy of its table and of all that this overlaps in the next level.
/// So the splitter cuts tables where deeper ones end. It must be the database's partitioner
/// factory, and no other compaction may run during its calls.
class TableSplitter final : public rocksdb::SstPartitionerFactory {
 public:
  /// Empties level 0, and leaves no table that overlaps more than about one in the next level.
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
