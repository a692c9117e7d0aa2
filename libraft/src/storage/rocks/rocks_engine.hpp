// KvEngine over RocksDB, set up for a Raft log.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "storage/kv_engine.hpp"
#include "storage/rocks/open_folder.hpp"
#include "util/log.hpp"

namespace rocksdb {
class Cache;
class Env;
class WriteBufferManager;
}  // namespace rocksdb

namespace raft::storage {

struct RocksOptions {
  std::string folder;  ///< Of the database; made, mode 0700, if it is missing.
  /// That folder, if the caller has opened it. The engine writes nowhere else.
  std::optional<OpenFolder> opened;
  /// The size of one memtable; engine_options.cpp says how many there are.
  std::size_t write_buffer_bytes = std::size_t{16} << 20;
  /// Shared with other databases; null: a small cache and no manager.
  std::shared_ptr<rocksdb::Cache> block_cache;
  std::shared_ptr<rocksdb::WriteBufferManager> write_buffer_manager;
  /// For RocksDB's warnings.
  util::Log log;
  /// Changes nothing on disk, and reads what stands before any damage of the write-ahead log. For
  /// get() and scan() only.
  bool read_only = false;
  /// The file system and threads beneath; null: the process's own. Must outlive the engine.
  rocksdb::Env* env = nullptr;
  std::string name = "log database";  ///< Precedes the folder in errors.
};

/// Syncs every batch, also without `sync`, so that a power cut can damage only the last one.
/// Whatever open() finds is durable when it returns, also what an earlier process has not synced.
/// resume() opens the database again: readers wait meanwhile, and get storage_full if there is
/// still no space, until a later resume() succeeds.
class RocksEngine final : public KvEngine {
 public:
  /// Errors: corrupt names the damaged file, data_missing the one that is missing or has lost
  /// synced batches; busy: another process has it open; storage_full, storage_failed. The detail
  /// names the folder.
  static Result<std::unique_ptr<RocksEngine>> open(const RocksOptions& options);
  ~RocksEngine() override;

  Result<void> write(const KvBatch& batch, bool sync) override;
  Result<std::optional<Bytes>> get(BytesView key) const override;
  Result<void> scan(const KeyRange& range, const Visit& visit) const override;
  Result<void> resume() override;
  void set_space(const Space& space) override;

 private:
  class Impl;
  explicit RocksEngine(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace raft::storage
