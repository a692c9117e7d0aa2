// What the databases of the log and of a map on disk have in common. It brings RocksDB with it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/slice.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <libraft/bytes.hpp>
#include <libraft/types.hpp>
#include "storage/rocks/compaction_pool.hpp"
#include "util/log.hpp"
#include "util/log_throttle.hpp"
#include "util/mutex.hpp"

/// 708 for RocksDB 7.8.
#define RAFT_ROCKSDB_VERSION (ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR)
#if RAFT_ROCKSDB_VERSION < 708
#error "libraft needs RocksDB 7.8 or newer"
#endif

namespace raft::storage {

inline rocksdb::Slice to_slice(BytesView bytes) { return {bytes.data(), bytes.size()}; }
inline BytesView to_view(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }
/// Reads a number as RocksDB's files encode it.
std::uint64_t take_varint(util::Reader& in);

/// Returns an integer property of the database, or 0 if it has none of that name.
inline std::uint64_t number_of(rocksdb::DB& db, const std::string& property) {
  std::uint64_t number = 0;
  db.GetIntProperty(property, &number);
  return number;
}

/// Passes RocksDB's warnings to libraft's log. RocksDB writes no file of messages: where that finds
/// no space, it ends the process.
class RocksWarnings final : public rocksdb::Logger {
 public:
  /// Each line names the database's `folder`, which RocksDB's own text does not.
  explicit RocksWarnings(util::Log log, const std::string& folder = {}, bool is_muted = false)
      : rocksdb::Logger(rocksdb::InfoLogLevel::WARN_LEVEL),
        log_(std::move(log)),
        prefix_(folder.empty() ? "" : "the database in " + folder + ": "),
        is_muted_(is_muted) {}

  void unmute() { is_muted_ = false; }

  using rocksdb::Logger::Logv;
  void LogHeader(const char*, va_list) override {}
  void Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) override;

 private:
  const util::Log log_;
  const std::string prefix_;
  std::atomic<bool> is_muted_;
  util::Mutex mutex_;
  /// RocksDB warns whenever a write waits for a flush: dozens of times a second during a restore.
  util::LogThrottle throttle_ RAFT_GUARDED_BY(mutex_){std::chrono::seconds(10)};
};

/// Files are written back as they grow and at a limited rate, so that no sync of a log waits for
/// them, here or on a node that shares the disk. Nothing is compressed: what commands hold often is
/// already, or too small.
rocksdb::Options common_options(const std::shared_ptr<RocksWarnings>& warnings);
rocksdb::BlockBasedTableOptions common_table_options(std::shared_ptr<rocksdb::Cache> cache);

/// Reports as a corruption a block of a table or blob file that cannot be read twice in a row, and
/// damage to a table on which RocksDB would abort. Summarizes a long or torn manifest, and never
/// deletes the one that CURRENT names. Other users cannot read the files that it creates.
std::shared_ptr<rocksdb::FileSystem> with_checked_reads(
    const std::shared_ptr<rocksdb::FileSystem>& files);

/// An environment on these files that runs compactions in `pool`. In RocksDB's own pool they would
/// wait for those of the program's other databases, and writes would stall.
std::unique_ptr<rocksdb::Env> make_env(const std::shared_ptr<rocksdb::FileSystem>& files,
                                       std::shared_ptr<CompactionPool> pool);

/// Whether the status has the system's message for this error, for which RocksDB has no code.
bool names_error(const rocksdb::Status& status, int error_number);

/// Checks the manifest first, and limits the size of later ones. Sets `db` if it succeeds.
rocksdb::Status open_database(rocksdb::Options options, const std::string& folder, bool read_only,
                              std::unique_ptr<rocksdb::DB>& db);

/// Deletes a database's files in pieces and at a limited rate: every sync on the disk waits while
/// the file system frees one. Files go at once while space is short or many wait already.
class PacedDeletion final : public rocksdb::EventListener,
                            public std::enable_shared_from_this<PacedDeletion> {
 public:
  PacedDeletion(rocksdb::Env* env, std::string folder, std::uint64_t bytes_per_second);
  /// Not inline, so that files with RTTI can use this class beside a RocksDB without.
  ~PacedDeletion() override;

  void set_options(rocksdb::Options& options);
  /// Files go at once until the next flush or compaction. Any thread.
  void hurry();

  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override { choose_rate(); }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    choose_rate();
  }

 private:
  void choose_rate();

  const std::string folder_;
  const std::int64_t bytes_per_second_;
  const std::shared_ptr<rocksdb::SstFileManager> files_;
};

/// Whether the database is open in another process, for which RocksDB has no code.
bool is_lock_error(const rocksdb::Status& status, const std::string& folder);

}  // namespace raft::storage
