// The changes of a map on disk that are not committed yet. It brings RocksDB with it.
#pragma once

#include <rocksdb/comparator.h>
#include <rocksdb/utilities/write_batch_with_index.h>

#include "map/rocks/gaps.hpp"

namespace raft::storage {

/// What the writer has staged, and the gaps that its scans have found among the staged and the
/// committed keys.
class StagedChanges {
 public:
  rocksdb::WriteBatchWithIndex& batch() { return batch_; }
  Gaps& gaps() { return gaps_; }

  rocksdb::Status put(BytesView key, BytesView value);
  rocksdb::Status erase(BytesView key);
  void clear();

 private:
  // A key that is written twice in one batch is found as it was written last.
  rocksdb::WriteBatchWithIndex batch_{rocksdb::BytewiseComparator(), 0, /*overwrite_key=*/true};
  Gaps gaps_;
};

}  // namespace raft::storage
