#include "map/rocks/map_options.hpp"

#include <memory>

#include <rocksdb/cache.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>

#include "storage/rocks/rocks_common.hpp"

namespace raft::storage {
namespace {

// A block that exceeds its shard is never cached, and empties the shard at each read. RocksDB's own
// shards may be as small as 512 KiB, and a block holds at least one whole value.
std::shared_ptr<rocksdb::Cache> make_block_cache(std::size_t bytes) {
  constexpr std::size_t shard_bytes_min = std::size_t{8} << 20;
  constexpr int shard_bits_max = 6;
  int shard_bits = 0;
  while (shard_bits < shard_bits_max && bytes >> (shard_bits + 1) >= shard_bytes_min) ++shard_bits;
  return rocksdb::NewLRUCache(bytes, shard_bits);
}

}  // namespace

util::Log store_log(const DiskMapOptions& options) {
  return util::Log(options.log, LogLevel::warning).named("store");
}

rocksdb::Options make_options(const DiskMapOptions& options, const OpenFolder& folder) {
  auto table = common_table_options(make_block_cache(options.block_cache_bytes));
  table.cache_index_and_filter_blocks = true;  // Else they are outside of the bound.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  // In one piece, the filter of a large file has no room in the cache and is read for each key.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  // Each look-up asks the filters of all files that have not been merged yet.
  table.pin_l0_filter_and_index_blocks_in_cache = true;

  rocksdb::Options out = common_options(
      std::make_shared<RocksWarnings>(folder.shown(store_log(options)), folder.path()));
  out.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  out.write_buffer_size = options.write_buffer_bytes;
  // Most keys are in no memtable, which a filter tells without a search.
  out.memtable_whole_key_filtering = true;
  out.memtable_prefix_bloom_size_ratio = 0.02;
  // One is written, one flushed; the third keeps writes going when a requested flush comes between.
  out.max_write_buffer_number = 3;
  // When the older of two flushes fails, RocksDB before 8.6.6 loses the younger one's table.
  out.max_background_flushes = 1;
  out.max_background_compactions = CompactionPool::map_threads;
  // Half as often as by default: each merge of new files rewrites the whole level below them.
  out.level0_file_num_compaction_trigger = 8;
  // But a file that is mostly deletions is merged at once, which frees the space of their values.
  out.table_properties_collector_factories.push_back(
      rocksdb::NewCompactOnDeletionCollectorFactory(0, 0, 0.75));
  // Clients do not wait for merging until it is 40 flushes behind: 320 MiB with default memtables.
  out.level0_slowdown_writes_trigger = 40;
  out.level0_stop_writes_trigger = 60;
  out.skip_stats_update_on_db_open = true;
  return out;
}

}  // namespace raft::storage
