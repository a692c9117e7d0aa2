#include "storage/rocks/damaged_ranges.hpp"

#include "storage/rocks/rocks_common.hpp"

namespace raft::storage {

// Before 8.6 a scan reads the values under a range tombstone too, until a compaction drops their
// keys. So it would meet a damaged blob again. A compaction reads no blobs, but a damaged table
// would make it fail, and with it the database. The next write reports a failure.
void purge_erased_damage(rocksdb::DB& db, DamagedRanges& damaged, const KvBatch& batch,
                         const std::function<bool()>& has_space_to_flush) {
  for (const auto& [kind, first, last] : batch.operations) {
    if (kind != KvBatch::Kind::erase_range || !damaged.take(first, last)) continue;
    if (!has_space_to_flush() || !db.VerifyChecksum().ok()) continue;
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.allow_write_stall = true;
    options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kDisable;
    const rocksdb::Slice begin = to_slice(first);
    const rocksdb::Slice end = to_slice(last);
    db.CompactRange(options, &begin, &end).PermitUncheckedError();
  }
}

}  // namespace raft::storage
