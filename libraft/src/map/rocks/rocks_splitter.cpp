#include "map/rocks/rocks_splitter.hpp"

#include <algorithm>

namespace raft::storage {
namespace {

class CutAfterKeys final : public rocksdb::SstPartitioner {
 public:
  explicit CutAfterKeys(const std::vector<std::string>& keys) : keys_(keys) {}
  const char* Name() const override { return "CutAfterKeys"; }
  bool CanDoTrivialMove(const rocksdb::Slice&, const rocksdb::Slice&) override { return true; }
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& at) override {
    const auto key = std::lower_bound(keys_.begin(), keys_.end(), at.prev_user_key->ToStringView());
    const bool is_passed = key != keys_.end() && *key < at.current_user_key->ToStringView();
    return is_passed ? rocksdb::kRequired : rocksdb::kNotRequired;
  }

 private:
  const std::vector<std::string>& keys_;
};

rocksdb::LevelMetaData level_of(rocksdb::DB& db, int level) {
  rocksdb::ColumnFamilyMetaData all;
  db.GetColumnFamilyMetaData(&all);
  return all.levels[static_cast<std::size_t>(level)];
}

}  // namespace

rocksdb::Status TableSplitter::split_all(rocksdb::DB& db) {
  rocksdb::Status status;
  const auto rewrite_level = [&](int from, int to) {
    for (const auto& table : level_of(db, from).files) {
      if (status.ok()) status = rewrite(db, table.name, to);
    }
  };
  int deepest = db.NumberLevels() - 1;
  while (deepest > 0 && level_of(db, deepest).size == 0) --deepest;
  for (int level = deepest - 1; level > 0; --level) rewrite_level(level, level);
  // Split the level 0 tables by compacting them into level 1, oldest first, because RocksDB cannot
  // split a table within level 0. Keep level 1 small by moving its tables on to level 2.
  for (auto flushed = level_of(db, 0).files;; flushed.pop_back()) {
    if (level_of(db, 1).size > db.GetOptions().target_file_size_base) rewrite_level(1, 2);
    if (flushed.empty() || !status.ok()) return status;
    status = rewrite(db, flushed.back().name, 1);
  }
}

rocksdb::Status TableSplitter::rewrite(rocksdb::DB& db, const std::string& table, int level) {
  for (int deeper = level + 1; deeper < db.NumberLevels(); ++deeper) {
    for (const auto& other : level_of(db, deeper).files) ends_.push_back(other.largestkey);
  }
  std::ranges::sort(ends_);
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kNoCompression;
  options.output_file_size_limit = db.GetOptions().target_file_size_base / 2;
  rocksdb::Status status = db.CompactFiles(options, {table}, level);
  ends_.clear();
  return status;
}

std::unique_ptr<rocksdb::SstPartitioner> TableSplitter::CreatePartitioner(
    const rocksdb::SstPartitioner::Context& context) const {
  return context.is_manual_compaction ? std::make_unique<CutAfterKeys>(ends_) : nullptr;
}

}  // namespace raft::storage
