#include "storage/rocks/blob_collector.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "storage/rocks/engine_options.hpp"

namespace raft::storage {

rocksdb::Status BlobCollector::collect_garbage_if_due(rocksdb::DB& db, std::size_t written) {
  since_garbage_check_ += written;
  if (collects_all_ || since_garbage_check_ < write_buffer_bytes_) return {};
  since_garbage_check_ = 0;
  const std::uint64_t all = number_of(db, rocksdb::DB::Properties::kLiveBlobFileSize);
  const std::uint64_t erased = number_of(db, rocksdb::DB::Properties::kLiveBlobFileGarbageSize);
  const bool is_due = erased > std::max<std::uint64_t>(all / 2, files_merged * write_buffer_bytes_);
  if (is_due == db.GetOptions().enable_blob_garbage_collection) return {};
  return db.SetOptions({{"enable_blob_garbage_collection", is_due ? "true" : "false"}});
}

bool BlobCollector::is_worth_collecting(rocksdb::DB& db, const Space& space) {
  const std::uint64_t all = number_of(db, rocksdb::DB::Properties::kLiveBlobFileSize);
  const std::uint64_t erased = number_of(db, rocksdb::DB::Properties::kLiveBlobFileGarbageSize);
  return erased > all / 2 && all - erased <= space.free / 2;
}

void BlobCollector::collect_all_garbage(rocksdb::DB& db, bool is_on) {
  if (std::exchange(collects_all_, is_on) == is_on) return;
  // RocksDB parses fractions in the C library's locale, in which std::to_string writes them.
  db.SetOptions(
        {{"enable_blob_garbage_collection", is_on ? "true" : "false"},
         {"blob_garbage_collection_age_cutoff", std::to_string(is_on ? 1 : collected_share)},
         {"blob_garbage_collection_force_threshold", std::to_string(is_on ? 0.5 : 1)}})
      .PermitUncheckedError();
}

}  // namespace raft::storage
