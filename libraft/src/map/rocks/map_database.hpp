// The RocksDB below a map on disk: how it is opened, and how far it is durable. Only for this
// folder: it brings RocksDB with it.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <set>
#include <shared_mutex>
#include <string>
#include <thread>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/snapshot.h>

#include <libraft/ordered_map.hpp>
#include "storage/rocks/open_folder.hpp"
#include "storage/rocks/rocks_common.hpp"
#include "util/mutex.hpp"
#include "util/shared_mutex.hpp"

namespace raft::storage {

/// The first byte of every key says what it belongs to. A replacement is written as the other one
/// of two generations; then one batch makes it the present one.
inline constexpr BytesView generations[] = {"a", "b"};
inline constexpr BytesView libraft_records = "m";
inline constexpr BytesView present_key = "p";  ///< Under it, the generation that is in force.
inline constexpr BytesView applied_key = "i";  ///< The last entry in the data: u64.

/// The least key above all that begin with the prefix, which must have a byte other than 0xff.
Bytes end_of(BytesView prefix);

class FlushListener;
class TableSplitter;

/// Used from any thread.
class MapDatabase {
 public:
  struct Usage {
    std::uint64_t free_bytes = 0;  ///< Most quotas do not show in it.
    std::uint64_t table_bytes = 0;
    std::uint64_t keys = 0;           ///< An estimate.
    std::uint64_t written_bytes = 0;  ///< Of all batches so far.
    std::uint64_t erased_keys = 0;    ///< Since the last requested compaction began.
    int failed_compactions = 0;       ///< Requested ones, in a row.
  };

  /// If the manifest's end looks torn, the database is read-only until begin_writing(). Errors as
  /// open_disk_map().
  static Result<std::shared_ptr<MapDatabase>> open(
      const std::string& path, const DiskMapOptions& options,
      const std::shared_ptr<rocksdb::FileSystem>& files = rocksdb::FileSystem::Default());
  /// Changes nothing on disk, and verifies the checksums of all tables. Null: the folder holds no
  /// database yet.
  static Result<std::shared_ptr<MapDatabase>> open_to_verify(const std::string& path);
  ~MapDatabase();

  /// Drops the torn end of the manifest for good, with the tables that only it names. The caller
  /// knows that the Raft log has their entries. Waits for all holds. After an error the database
  /// is still read-only.
  Result<void> begin_writing() RAFT_EXCLUDES(mutex_);
  /// For the writer's thread, or under a hold.
  bool is_read_only() const { return is_read_only_; }

  /// Closes the database, sets its files aside and opens an empty one without damage. Waits for all
  /// holds. After an error the only calls are this one and the requests below.
  Result<void> start_anew() RAFT_EXCLUDES(mutex_);
  /// Keeps the database open, for a thread other than the one that calls start_anew().
  std::shared_lock<util::SharedMutex> hold() const { return std::shared_lock(gate_); }

  /// A snapshot that lasts until release() or start_anew(). Lock it only under a hold.
  using Moment = std::weak_ptr<std::optional<rocksdb::ManagedSnapshot>>;
  Moment freeze() RAFT_EXCLUDES(mutex_);
  void release(const Moment& moment) RAFT_EXCLUDES(mutex_);

  std::vector<rocksdb::LiveFileMetaData> tables() const;
  /// Reads all of one of them from the disk, unless it has been merged meanwhile.
  Result<void> verify(const rocksdb::LiveFileMetaData& table) const;

  rocksdb::DB* operator->() const { return db_.get(); }
  rocksdb::DB* get() const { return db_.get(); }

  /// Names the folder. A corruption or a vanished file is remembered: see damage().
  Error error_of(const rocksdb::Status& status) const RAFT_EXCLUDES(mutex_);
  Result<void> result_of(const rocksdb::Status& status) const;
  std::optional<Error> damage() const RAFT_EXCLUDES(mutex_);

  /// storage_full: a restore would soon take the last space, which is the log's.
  Result<void> check_space() const;
  /// Absent while start_anew() runs.
  std::optional<Usage> usage() const;
  /// Tries to allocate as much as a replica at a quota needs to accept writes again.
  bool is_at_quota() const;
  /// Follows the write that has erased the keys.
  void note_erased(std::uint64_t keys) { erased_keys_ += keys; }
  /// Deletes the files that hold nothing but keys with this prefix; other such keys stay. Does
  /// nothing while there are snapshots, which might show the keys.
  rocksdb::Status drop_files(BytesView prefix);

  Index durable() const;

  /// Without a WAL: the Raft log is the only one that there is. Fails as OpenFolder::check_path()
  /// does, or the log would be compacted beyond the state that the next start finds.
  Result<void> write(rocksdb::WriteBatch& batch) const;
  /// `committed` is in the memtable: what a flush that begins now will cover.
  void request_flush(Index committed) const;
  /// Returns when everything written is in synced files. No thread may write meanwhile.
  Result<void> flush() const;
  /// Flushes and compacts everything on a thread of its own; once more if that is under way.
  /// False: it cannot begin now.
  bool request_compaction() RAFT_EXCLUDES(mutex_);
  bool is_compacting() const RAFT_EXCLUDES(mutex_);
  CompactionPool& pool() const { return *pool_; }

 private:
  MapDatabase(OpenFolder parent, OpenFolder folder, DiskMapOptions options,
              const std::shared_ptr<rocksdb::FileSystem>& files);

  Result<void> open_at_start();
  Result<void> claim_folder() const;
  Result<void> open_to_read();
  Result<void> open_to_write();
  void unlock();
  void close();
  void end_compactions() RAFT_EXCLUDES(mutex_);
  Result<void> open_files(const rocksdb::Options& options, bool read_only);
  Error open_error(const rocksdb::Status& status) const;
  bool take_compaction_request() RAFT_EXCLUDES(mutex_);
  void compact() RAFT_EXCLUDES(mutex_);
  void split_tables_if_short() RAFT_EXCLUDES(mutex_);
  Result<void> flush_beside_writer() const;

  // These outlive all that uses their pinned paths. Only start_anew() changes the folder.
  const OpenFolder parent_;
  OpenFolder folder_;
  const std::string path_ = folder_.path();
  const DiskMapOptions options_;
  const std::shared_ptr<FlushListener> listener_;
  const std::shared_ptr<TableSplitter> splitter_;
  const std::shared_ptr<CompactionPool> pool_ = CompactionPool::of_maps();
  const std::unique_ptr<rocksdb::Env> env_;  // Before the database that uses it.
  mutable util::SharedMutex gate_;
  std::shared_ptr<PacedDeletion> deleting_;
  std::unique_ptr<rocksdb::DB> db_;
  bool is_read_only_ = false;
  rocksdb::FileLock* lock_ = nullptr;  // RocksDB takes it only for a database that it may write.
  mutable util::Mutex mutex_;
  mutable std::optional<Error> damage_ RAFT_GUARDED_BY(mutex_);  // The first that was found.
  std::set<std::shared_ptr<Moment::element_type>> moments_ RAFT_GUARDED_BY(mutex_);
  bool is_compaction_wanted_ RAFT_GUARDED_BY(mutex_) = false;
  bool is_compacting_ RAFT_GUARDED_BY(mutex_) = false;
  std::atomic<bool> is_closing_{false};
  std::atomic<std::uint64_t> erased_keys_{0};
  std::atomic<int> failed_compactions_{0};
  mutable std::atomic<std::uint64_t> written_bytes_{0};
  std::thread compactor_;  // Replaced under the mutex, and only while it is not compacting.
};

/// The map that a database holds. Errors as open_disk_map().
Result<std::unique_ptr<DurableMap>> map_over(const std::shared_ptr<MapDatabase>& database);

}  // namespace raft::storage
