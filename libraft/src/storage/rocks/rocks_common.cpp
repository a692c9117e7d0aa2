#include "storage/rocks/rocks_common.hpp"

#include <algorithm>
#include <array>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <limits>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <rocksdb/rate_limiter.h>
#include <rocksdb/sst_file_manager.h>

#include <libraft/bytes.hpp>
#include "storage/disk_space.hpp"
#include "storage/file_system.hpp"
#include "storage/rocks/manifest_check.hpp"
#include "storage/rocks/manifest_summary.hpp"
#include "storage/rocks/open_folder.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/rocks/synced_ends.hpp"

// CMake refuses these releases too, but cannot see a RocksDB that is downloaded during the build.
#if RAFT_ROCKSDB_VERSION == 801 || RAFT_ROCKSDB_VERSION == 802 || RAFT_ROCKSDB_VERSION == 804 || \
    ((RAFT_ROCKSDB_VERSION == 803 || RAFT_ROCKSDB_VERSION == 806) && ROCKSDB_PATCH < 3) ||       \
    (RAFT_ROCKSDB_VERSION == 805 && ROCKSDB_PATCH < 1)
#error "This release of RocksDB can lose data. Use 7.8 to 8.0, or 8.6.3 or newer."
#endif

namespace raft::storage {
namespace {

constexpr std::uint64_t trash_bytes_max = std::uint64_t{256} << 20;
// A sync of the log waits while the file system frees a piece of this size.
constexpr std::uint64_t freed_at_once = std::uint64_t{2} << 20;
// A start replays the whole manifest, to which each flush and compaction appends.
constexpr std::uint64_t manifest_bytes_max = std::uint64_t{4} << 20;

// Lets a database's tables grow at the rate of all large files. RocksDB's own limiter may leave one
// of two waiting threads asleep for ever before 8.5.3; here no thread has to wake another.
class SteadyRate final : public rocksdb::RateLimiter {
 public:
  using RateLimiter::Request;
  void Request(std::int64_t bytes, rocksdb::Env::IOPriority, rocksdb::Statistics*) override {
    std::this_thread::sleep_until(reserve(static_cast<std::uint64_t>(bytes)));
  }

  std::int64_t GetSingleBurstBytes() const override { return std::int64_t{1} << 20; }
  std::int64_t GetBytesPerSecond() const override { return growth_per_second; }
  // The rate is fixed, and there are no statistics.
  void SetBytesPerSecond(std::int64_t) override {}
  std::int64_t GetTotalBytesThrough(rocksdb::Env::IOPriority) const override { return 0; }
  std::int64_t GetTotalRequests(rocksdb::Env::IOPriority) const override { return 0; }

 private:
  using Clock = std::chrono::steady_clock;

  Clock::time_point reserve(std::uint64_t bytes) RAFT_EXCLUDES(mutex_) {
    const util::MutexLock lock(mutex_);
    due_ = next_due(due_, bytes, Clock::now());
    return due_;
  }

  util::Mutex mutex_;
  Clock::time_point due_ RAFT_GUARDED_BY(mutex_) = Clock::now();
};

// Flushes have the priority HIGH. They are short, and stay in RocksDB's pool.
class OwnCompactions final : public rocksdb::EnvWrapper {
 public:
  OwnCompactions(const std::shared_ptr<rocksdb::FileSystem>& files,
                 std::shared_ptr<CompactionPool> pool)
      : EnvWrapper(rocksdb::NewCompositeEnv(files)), pool_(std::move(pool)) {
    file_system_ = files;
    system_clock_ = target()->GetSystemClock();
  }

  void Schedule(void (*job)(void*), void* argument, Priority priority, void* tag,
                void (*cancel)(void*)) override {
    if (priority == HIGH) return target()->Schedule(job, argument, priority, tag, cancel);
    pool_->submit({job, cancel, argument, tag, static_cast<rocksdb::Env*>(this)});
  }
  int UnSchedule(void* tag, Priority priority) override {
    return priority == HIGH ? target()->UnSchedule(tag, priority) : pool_->cancel_queued(tag);
  }
  void IncBackgroundThreadsIfNeeded(int count, Priority priority) override {
    if (priority == HIGH) EnvWrapper::IncBackgroundThreadsIfNeeded(count, priority);
  }
  // If the program has threads for the last level, a compaction into it would queue a second time.
  int GetBackgroundThreads(Priority priority) override {
    return priority == BOTTOM ? 0 : target()->GetBackgroundThreads(priority);
  }

 private:
  const std::shared_ptr<CompactionPool> pool_;
};

template <class Read>
rocksdb::IOStatus corrupt_if_unreadable(Read read) {
  const auto has_met_bad_block = [](const rocksdb::IOStatus& status) {
    return status.IsIOError() && std::ranges::any_of(bad_block_errors, [&](int error_number) {
             return names_error(status, error_number);
           });
  };
  rocksdb::IOStatus status = read();
  if (has_met_bad_block(status)) status = read();
  return has_met_bad_block(status) ? rocksdb::IOStatus::Corruption(status.ToString()) : status;
}

class CheckedFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* context) const override {
    return corrupt_if_unreadable(
        [&] { return target()->Read(offset, bytes, options, result, scratch, context); });
  }
};

// table  := ... properties trailer metaindex trailer footer
// footer := checksum_type:u8 metaindex_offset:varint metaindex_size:varint ...
//
// RocksDB parses the properties before it verifies their checksum. Their last bit announces a hash
// index, which they never have, and a build with assertions aborts on it. Everything else that is
// wrong with a table is left to RocksDB.
bool has_damaged_properties(const rocksdb::FSRandomAccessFile& table, std::uint64_t size) {
  constexpr std::size_t footer_bytes = 53;
  constexpr std::size_t trailer_bytes = 5;
  std::array<char, footer_bytes> scratch{};
  rocksdb::Slice bytes;
  const auto read = [&](std::uint64_t offset, std::size_t count) {
    return table.Read(offset, count, {}, &bytes, scratch.data(), nullptr).ok() &&
           bytes.size() == count;
  };
  if (size < footer_bytes || !read(size - footer_bytes, footer_bytes)) return false;
  util::Reader footer(to_view(bytes).substr(1));
  const std::uint64_t metaindex = take_varint(footer);
  const std::uint64_t metaindex_end = metaindex + take_varint(footer);
  if (metaindex <= trailer_bytes || metaindex_end + trailer_bytes + footer_bytes != size) {
    return false;
  }
  return read(metaindex - trailer_bytes - 1, 1) && static_cast<unsigned char>(bytes[0]) >= 0x80;
}

class CheckedReads final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "CheckedReads"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    rocksdb::IOStatus opened = corrupt_if_unreadable(
        [&] { return target()->NewRandomAccessFile(path, options, file, context); });
    if (!opened.ok()) return opened;
    *file = std::make_unique<CheckedFile>(std::move(*file));
    std::uint64_t size = 0;
    if (!path.ends_with(".sst") || !GetFileSize(path, {}, &size, context).ok() ||
        !has_damaged_properties(**file, size)) {
      return opened;
    }
    file->reset();
    return rocksdb::IOStatus::Corruption("the properties of " + path + " are damaged");
  }

  rocksdb::IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                      rocksdb::IODebugContext* context) override {
    const bool is_manifest = manifest_number(path.substr(path.rfind('/') + 1)).has_value();
    *file = is_manifest ? summarize_manifest(path) : nullptr;
    return *file ? rocksdb::IOStatus::OK()
                 : target()->NewSequentialFile(path, options, file, context);
  }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override {
    create_private_if_exposed(path);
    return target()->NewWritableFile(path, options, file, context);
  }

  // After a failed change of manifest, RocksDB before 9.5 takes the present one for obsolete.
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override {
    const std::size_t name = path.rfind('/') + 1;
    if (manifest_number(path.substr(name))) {
      std::string current;
      rocksdb::IOStatus read =
          rocksdb::ReadFileToString(target(), path.substr(0, name) + "CURRENT", &current);
      if (!read.ok() || current == path.substr(name) + "\n") return read;
    }
    return target()->DeleteFile(path, options, context);
  }
};

// RocksDB may delete the trash of a database also when it opens it read-only.
class Undeleting final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "Undeleting"; }
  rocksdb::IOStatus DeleteFile(const std::string&, const rocksdb::IOOptions&,
                               rocksdb::IODebugContext*) override {
    return rocksdb::IOStatus::OK();
  }
};

// A crash or a full disk can leave such a file, and RocksDB never deletes it.
void remove_unfinished_options(rocksdb::Env& env, const std::string& folder) {
  std::vector<std::string> names;
  env.GetChildren(folder, &names).PermitUncheckedError();
  for (const std::string& name : names) {
    if (!name.starts_with("OPTIONS-") || !name.ends_with(".dbtmp")) continue;
    env.DeleteFile(folder + "/" + name).PermitUncheckedError();
  }
}

rocksdb::Status open_unchecked(const rocksdb::Options& options, const std::string& folder,
                               bool read_only, std::unique_ptr<rocksdb::DB>& db) {
  db.reset();
#if RAFT_ROCKSDB_VERSION >= 1000
  std::unique_ptr<rocksdb::DB> opened;
#else
  rocksdb::DB* opened = nullptr;
#endif
  rocksdb::Status status;
  try {
    status = read_only ? rocksdb::DB::OpenForReadOnly(options, folder, &opened)
                       : rocksdb::DB::Open(options, folder, &opened);
  } catch (const std::system_error&) {
    // RocksDB starts its timer's thread last, when compactions already run. Closing could then join
    // a thread that does not exist, so the database is abandoned, and must not use its Env again.
    if (opened) opened->PauseBackgroundWork().PermitUncheckedError();
    throw;
  }
  db = std::unique_ptr<rocksdb::DB>(std::move(opened));  // NOLINT(performance-move-const-arg)
  return status;
}

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_checked_reads(
    const std::shared_ptr<rocksdb::FileSystem>& files) {
  return std::make_shared<CheckedReads>(files);
}

std::unique_ptr<rocksdb::Env> make_env(const std::shared_ptr<rocksdb::FileSystem>& files,
                                       std::shared_ptr<CompactionPool> pool) {
  return std::make_unique<OwnCompactions>(files, std::move(pool));
}

std::uint64_t take_varint(util::Reader& in) {
  std::uint64_t number = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    const std::uint8_t byte = in.u8();
    number |= std::uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) break;
  }
  return number;
}

bool names_error(const rocksdb::Status& status, int error_number) {
  return status.ToString().find(std::generic_category().message(error_number)) != std::string::npos;
}

void RocksWarnings::Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) {
  const bool is_warning =
      level >= rocksdb::InfoLogLevel::WARN_LEVEL && level < rocksdb::InfoLogLevel::HEADER_LEVEL;
  if (!is_warning || is_muted_) return;
  std::array<char, 1024> line{};
  std::vsnprintf(line.data(), line.size(), format, arguments);
  if (level > rocksdb::InfoLogLevel::WARN_LEVEL) {  // Errors are never held back.
    RAFT_LOG(log_, warning, prefix_ + line.data());
    return;
  }
  const Duration now = std::chrono::steady_clock::now().time_since_epoch();
  const util::MutexLock lock(mutex_);
  if (const auto passed = throttle_.pass(format, line.data(), now)) {
    RAFT_LOG(log_, warning, prefix_ + *passed);
  }
}

rocksdb::Options common_options(const std::shared_ptr<RocksWarnings>& warnings) {
  rocksdb::Options options;
  options.compression = rocksdb::kNoCompression;
  options.bottommost_compression = rocksdb::kNoCompression;
  options.max_open_files = 256;
  // RocksDB would split that limit among 64 shards, and a full shard would keep reopening tables.
  options.table_cache_numshardbits = 0;
  // RocksDB would start 15 threads to open at most 16 tables, and abort if one is refused.
  options.max_file_opening_threads = 1;
  // RocksDB would allocate 22 MiB ahead, and on a short disk keep whatever part of that it gets.
  options.allow_fallocate = false;
  options.bytes_per_sync = std::size_t{1} << 20;
  options.strict_bytes_per_sync = true;
  options.rate_limiter = std::make_shared<SteadyRate>();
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

rocksdb::Status open_database(rocksdb::Options options, const std::string& folder, bool read_only,
                              std::unique_ptr<rocksdb::DB>& db) {
  if (const auto checked = check_manifests(folder); !checked) {
    const std::string& detail = checked.error().detail;
    return checked.code() == Errc::corrupt ? rocksdb::Status::Corruption(detail)
                                           : rocksdb::Status::IOError(detail);
  }
  if (read_only) {
    options.sst_file_manager.reset(rocksdb::NewSstFileManager(
        options.env, std::make_shared<Undeleting>(options.env->GetFileSystem())));
  }
  options.max_manifest_file_size = manifest_bytes_max;
  rocksdb::Status status = open_unchecked(options, folder, read_only, db);
  if (!status.ok() || read_only) return status;
  remove_unfinished_options(*options.env, folder);
  // The new manifest holds only the list of live files. If that list reached the limit, each flush
  // would rewrite it, and RocksDB 7.8 cannot raise the limit of an open database.
  std::vector<std::string> files;
  std::uint64_t list_bytes = 0;
  db->GetLiveFiles(files, &list_bytes, /*flush_memtable=*/false).PermitUncheckedError();
  options.max_manifest_file_size = 4 * list_bytes;
  if (options.max_manifest_file_size <= manifest_bytes_max) return status;
  return open_unchecked(options, folder, read_only, db);
}

// The limit on trash is in choose_rate(), not a share of the database.
PacedDeletion::PacedDeletion(rocksdb::Env* env, std::string folder, std::uint64_t bytes_per_second)
    : folder_(std::move(folder)),
      bytes_per_second_(static_cast<std::int64_t>(bytes_per_second)),
      files_(rocksdb::NewSstFileManager(env, nullptr, {}, bytes_per_second_, true, nullptr,
                                        std::numeric_limits<double>::max(), freed_at_once)) {}

PacedDeletion::~PacedDeletion() = default;

void PacedDeletion::set_options(rocksdb::Options& options) {
  choose_rate();
  options.sst_file_manager = files_;
  options.listeners.push_back(shared_from_this());
}

void PacedDeletion::hurry() { files_->SetDeleteRateBytesPerSecond(0); }

void PacedDeletion::choose_rate() {
  const bool can_wait =
      files_->GetTotalTrashSize() < trash_bytes_max && free_bytes(folder_) >= ample_space_bytes;
  files_->SetDeleteRateBytesPerSecond(can_wait ? bytes_per_second_ : 0);
}

bool is_lock_error(const rocksdb::Status& status, const std::string& folder) {
  const std::string text = status.ToString();
  return status.IsIOError() && text.find(folder + "/LOCK") != std::string::npos &&
         text.find("while open a file") == std::string::npos;
}

}  // namespace raft::storage
