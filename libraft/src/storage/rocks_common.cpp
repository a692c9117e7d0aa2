#include "storage/rocks_common.hpp"

#include <array>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <utility>

#include <rocksdb/rate_limiter.h>

#include "storage/file_system.hpp"

namespace raft::storage {

void RocksWarnings::Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) {
  const bool is_warning =
      level >= rocksdb::InfoLogLevel::WARN_LEVEL && level < rocksdb::InfoLogLevel::HEADER_LEVEL;
  if (!is_warning || is_muted_) return;
  std::array<char, 1024> line{};
  std::vsnprintf(line.data(), line.size(), format, arguments);
  RAFT_LOG(log_, warning, line.data());
}

rocksdb::Options common_options(const std::shared_ptr<RocksWarnings>& warnings) {
  rocksdb::Options options;
  options.compression = rocksdb::kNoCompression;
  options.bottommost_compression = rocksdb::kNoCompression;
  options.max_open_files = 256;
  options.bytes_per_sync = std::size_t{1} << 20;
  options.strict_bytes_per_sync = true;
  // By default RocksDB writes the share of 100 ms in one burst, for which syncs of the log wait.
  constexpr std::int64_t refill_microseconds = 10'000;
  options.rate_limiter.reset(
      rocksdb::NewGenericRateLimiter(growth_per_second, refill_microseconds));
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.info_log = warnings;
  options.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  return options;
}

rocksdb::BlockBasedTableOptions common_table_options(std::shared_ptr<rocksdb::Cache> cache) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = std::move(cache);
  // Distributions build RocksDB without the processor's instruction for CRC32C.
  table.checksum = rocksdb::kXXH3;
  return table;
}

bool is_lock_error(const rocksdb::Status& status, const std::string& folder) {
  return status.IsIOError() && status.ToString().find(folder + "/LOCK") != std::string::npos;
}

}  // namespace raft::storage
