#include "storage/rocks/engine_options.hpp"

#include <rocksdb/cache.h>
#include <rocksdb/table.h>

namespace raft::storage {
namespace {

constexpr std::size_t own_cache_bytes = std::size_t{8} << 20;
constexpr int write_buffers_max = 5;  ///< One is being flushed, and the others fill meanwhile.
constexpr int background_jobs = 2;
constexpr int file_opening_threads = 1;  // There are few files; RocksDB would start 16 threads.

void set_table_options(const RocksOptions& from, rocksdb::Options& options) {
  const auto cache = from.block_cache ? from.block_cache : rocksdb::NewLRUCache(own_cache_bytes);
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(common_table_options(cache)));
}

// Entries leave the log in the order in which they came, so merging them is wasted work. They are
// written once, to blob files, which RocksDB deletes when all their entries are erased; it merges
// only the keys.
void set_blob_options(rocksdb::Options& options) {
  options.enable_blob_files = true;
  options.min_blob_size = 512;
  options.blob_garbage_collection_age_cutoff = collected_share;
}

void set_durability_options(rocksdb::Options& options) {
  // In the default mode RocksDB drops everything behind a damaged record without an error.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  options.track_and_verify_wals_in_manifest = true;
  options.paranoid_checks = true;
  // A killed process may leave its last batch in the page cache only, and after a failed sync no
  // other sync would write it. So a start writes what it reads to a synced table before it returns.
  options.avoid_flush_during_recovery = false;
  // It must not resume by itself: after a failed sync that would hide a loss.
  options.max_bgerror_resume_count = 0;
#if RAFT_ROCKSDB_VERSION < 900
  // RocksDB's file of options is not needed, but a failed sync of it must be reported. Later
  // versions do so by default.
  options.fail_if_options_file_error = true;
#endif
}

}  // namespace

rocksdb::Options make_options(const RocksOptions& from,
                              const std::shared_ptr<RocksWarnings>& warnings) {
  rocksdb::Options options = common_options(warnings);
  options.create_if_missing = true;
  options.max_write_buffer_number = write_buffers_max;
  options.level0_file_num_compaction_trigger = files_merged;
  options.write_buffer_manager = from.write_buffer_manager;
  options.max_total_wal_size = from.write_buffer_bytes * (write_buffers_max + 1);
  options.write_buffer_size = from.write_buffer_bytes;
  options.arena_block_size = from.write_buffer_bytes / 16;
  options.max_background_jobs = background_jobs;
  options.max_file_opening_threads = file_opening_threads;
  // Only one thread writes.
  options.allow_concurrent_memtable_write = false;
  options.enable_write_thread_adaptive_yield = false;
  options.wal_bytes_per_sync = options.bytes_per_sync;
  set_table_options(from, options);
  set_blob_options(options);
  set_durability_options(options);
  return options;
}

}  // namespace raft::storage
