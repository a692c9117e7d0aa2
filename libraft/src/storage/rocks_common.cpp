#include "storage/rocks_common.hpp"

#include <array>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <limits>
#include <utility>

#include <rocksdb/rate_limiter.h>
#include <rocksdb/sst_file_manager.h>

#include "storage/file_system.hpp"

namespace raft::storage {
namespace {

constexpr std::uint64_t trash_bytes_max = std::uint64_t{256} << 20;

}  // namespace

void RocksWarnings::Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) {
  const bool is_warning =
      level >= rocksdb::InfoLogLevel::WARN_LEVEL && level < rocksdb::InfoLogLevel::HEADER_LEVEL;
  if (!is_warning || is_muted_) return;
  std::array<char, 1024> line{};
  std::vsnprintf(line.data(), line.size(), format, arguments);
  if (level > rocksdb::InfoLogLevel::WARN_LEVEL) {  // Errors are never held back.
    RAFT_LOG(log_, warning, line.data());
    return;
  }
  const Duration now = std::chrono::steady_clock::now().time_since_epoch();
  const util::MutexLock lock(mutex_);
  if (const auto passed = throttle_.pass(format, line.data(), now)) {
    RAFT_LOG(log_, warning, *passed);
  }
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
  // The newest format that RocksDB 7.8 reads: a directory may go back to an older system.
  table.format_version = 5;
  return table;
}

rocksdb::Status open_database(const rocksdb::Options& options, const std::string& folder,
                              bool read_only, std::unique_ptr<rocksdb::DB>& db) {
#if RAFT_ROCKSDB_VERSION >= 1000
  std::unique_ptr<rocksdb::DB> opened;
#else
  rocksdb::DB* opened = nullptr;
#endif
  rocksdb::Status status = read_only ? rocksdb::DB::OpenForReadOnly(options, folder, &opened)
                                     : rocksdb::DB::Open(options, folder, &opened);
  db = std::unique_ptr<rocksdb::DB>(std::move(opened));  // NOLINT(performance-move-const-arg)
  return status;
}

// The limit on trash is in set_rate(), not a share of the database.
PacedDeletion::PacedDeletion(rocksdb::Env* env)
    : files_(rocksdb::NewSstFileManager(env, nullptr, {}, growth_per_second, true, nullptr,
                                        std::numeric_limits<double>::max(), freed_at_once)) {}

void PacedDeletion::set_rate(std::uint64_t bytes_per_second) {
  const bool keeps_up = files_->GetTotalTrashSize() < trash_bytes_max;
  files_->SetDeleteRateBytesPerSecond(keeps_up ? static_cast<std::int64_t>(bytes_per_second) : 0);
}

bool is_lock_error(const rocksdb::Status& status, const std::string& folder) {
  return status.IsIOError() && status.ToString().find(folder + "/LOCK") != std::string::npos;
}

}  // namespace raft::storage
