// Remembers where the log's database is damaged, and purges the damage once its keys are erased. It
// brings RocksDB with it.
#pragma once

#include <functional>
#include <map>

#include <rocksdb/db.h>

#include "storage/kv_engine.hpp"
#include "util/mutex.hpp"

namespace raft::storage {

// The ranges of keys in which reads have met damage. Any thread.
class DamagedRanges {
 public:
  void add(BytesView first, BytesView last) RAFT_EXCLUDES(mutex_) {
    const util::MutexLock lock(mutex_);
    Bytes& known = last_by_first_[Bytes(first)];
    if (known < last) known = last;
  }

  /// Forgets those that overlap [first, last). False: there were none.
  bool take(BytesView first, BytesView last) RAFT_EXCLUDES(mutex_) {
    const util::MutexLock lock(mutex_);
    const auto overlaps = [&](const auto& one) { return one.first < last && first < one.second; };
    return std::erase_if(last_by_first_, overlaps) > 0;
  }

 private:
  util::Mutex mutex_;
  std::map<Bytes, Bytes> last_by_first_ RAFT_GUARDED_BY(mutex_);
};

/// Called after `batch` has been written.
void purge_erased_damage(rocksdb::DB& db, DamagedRanges& damaged, const KvBatch& batch,
                         const std::function<bool()>& has_space_to_flush);

}  // namespace raft::storage
