#include "storage/rocks/rocks_engine.hpp"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <random>
#include <shared_mutex>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/write_batch.h>

#include "storage/file_system.hpp"
#include "storage/keys.hpp"
#include "storage/posix.hpp"
#include "storage/rocks/blob_collector.hpp"
#include "storage/rocks/damaged_ranges.hpp"
#include "storage/rocks/engine_options.hpp"
#include "storage/rocks/rocks_common.hpp"
#include "storage/rocks/rocks_iterator.hpp"
#include "storage/rocks/sync_watch.hpp"
#include "storage/rocks/synced_ends.hpp"
#include "storage/rocks/wal_files.hpp"
#include "storage/rocks/wal_tail.hpp"
#include "util/rejoin_advice.hpp"
#include "util/shared_mutex.hpp"
#include "util/threads.hpp"

namespace raft::storage {
namespace {

/// Opening the database takes some descriptors more than closing it releases.
constexpr std::size_t files_to_open = 8;

rocksdb::Status add_to(rocksdb::WriteBatch& batch, const KvBatch::Operation& operation) {
  switch (operation.kind) {
    case KvBatch::Kind::put:
      return batch.Put(to_slice(operation.key), to_slice(operation.value));
    case KvBatch::Kind::erase:
      return batch.Delete(to_slice(operation.key));
    case KvBatch::Kind::erase_range:
      break;
  }
  return batch.DeleteRange(to_slice(operation.key), to_slice(operation.value));
}

}  // namespace

class RocksEngine::Impl {
 public:
  Impl(RocksOptions options, OpenFolder folder)
      : options_(std::move(options)), folder_(std::move(folder)) {}
  ~Impl() {
    db_.reset();
    ends_.sync();
  }

  Result<void> open() {
    // While there is no space the database is opened repeatedly: only the first warnings are
    // logged.
    const auto warnings = std::make_shared<RocksWarnings>(log_, folder_.path(), is_waiting_);
    rocksdb::Options options = make_options(options_, warnings);
    options.env = watched_env_.get();
    if (options_.read_only) {
      options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
    } else {
      deleting_->set_options(options);
      if (!folder_.try_lock()) return in_use();
      folder_.hide_from_others();
      if (const Result<void> mended = mend(); !mended) return mended;
      if (const Result<void> begun = ends_.begin(folder_.pinned()); !begun) {
        return folder_.shown(begun);
      }
      options.listeners.push_back(syncs_);
    }
    options.listeners.push_back(errors_);
    const rocksdb::Status status =
        open_database(options, folder_.pinned(), options_.read_only, db_);
    const Result<void> opened = status.ok() ? Result<void>{} : open_error(status);
    is_waiting_ = !opened && opened.code() == Errc::storage_full;
    if (!opened) return opened;
    if (!options_.read_only) ends_.opened();
    warnings->unmute();
    compacts_at_once_ = false;
    collector_.opened();
    return {};
  }

  Result<void> write(const KvBatch& batch) {
    if (failed_) return refusal();
    if (!db_) return not_resumed();
    if (batch.empty()) return {};
    constexpr std::size_t overhead_max = 16;  // Of an operation.
    rocksdb::WriteBatch out(batch.bytes() + (batch.size() + 2) * overhead_max);
    rocksdb::Status added = out.PutLogData(to_slice(mark_));
    for (const KvBatch::Operation& operation : batch.operations) {
      if (added.ok()) added = add_to(out, operation);
      has_erased_ = has_erased_ || operation.kind != KvBatch::Kind::put;
    }
    if (added.ok()) added = collector_.collect_garbage_if_due(*db_, out.GetDataSize());
    if (!added.ok()) return written(added);
    // Always, as mend_wal() requires. Batches that need no sync are few, and nearly all of them are
    // written together with one that does.
    rocksdb::WriteOptions options;
    options.sync = true;
    if (const Result<void> done = written(db_->Write(options, &out)); !done) return done;
    ends_.acknowledged();
    purge_erased_damage(*db_, damaged_, batch, [this] { return has_space_to_flush(); });
    return {};
  }

  Result<std::optional<Bytes>> get(BytesView key) const {
    const std::shared_lock lock(reopening_);
    if (failed_) return refusal();
    if (!db_) return not_resumed();
    Bytes value;
    const rocksdb::Status status = db_->Get({}, to_slice(key), &value);
    if (status.ok()) return std::optional<Bytes>(std::move(value));
    if (status.IsNotFound()) return std::optional<Bytes>();
    return read_error(status, key, Bytes(key) + '\0');
  }

  Result<void> scan(const KeyRange& range, const Visit& visit) const {
    const std::shared_lock lock(reopening_);
    if (failed_) return refusal();
    if (!db_) return not_resumed();
    const rocksdb::Slice first = to_slice(range.first);
    const rocksdb::Slice last = to_slice(range.last);
    rocksdb::ReadOptions options;
    options.iterate_lower_bound = &first;
    options.iterate_upper_bound = &last;
    // Old entries are read once, for a lagging follower, so they do not belong in the cache.
    options.fill_cache = false;
    const auto at = open_iterator(*db_, options, RangeTombstones::anywhere);
    at->SeekForPrev(to_slice(range.from));
    if (!at->Valid() && at->status().ok()) at->Seek(to_slice(std::max(range.first, range.from)));
    for (; at->Valid(); at->Next()) {
      if (!visit(to_view(at->key()), to_view(at->value()))) return {};
    }
    if (!at->status().ok()) return read_error(at->status(), range.first, range.last);
    return {};
  }

  // Opens the database again. RocksDB's own Resume() does not work here: it may wait for ever for a
  // flush that met the full disk, it keeps a write-ahead log that takes no more appends after a
  // failed one, and it refuses after an error in changing that log, even if only space was missing.
  Result<void> resume() {
    if (failed_) return refusal();
    // Nothing can be read while it is closed, so it is closed only when it is likely to open again.
    if (db_) bytes_to_open_ = count_bytes_to_open();
    if (!has_space_to_open() || !can_open_files(files_to_open)) return not_resumed();
    const std::unique_lock lock(reopening_);
    db_.reset();
    const Result<void> opened = open();
    if (!opened && opened.code() != Errc::storage_full) failed_ = true;
    return opened;
  }

  // The files of erased entries go when their tombstones are flushed and compacted. Further writes
  // usually cause both, but a short disk refuses those. Both run in the background, and the next
  // write reports a failure.
  void set_space(const Space& space) {
    if (failed_ || !db_) return;
    const bool is_short = space.is_short();
    collector_.collect_all_garbage(*db_,
                                   is_short && BlobCollector::is_worth_collecting(*db_, space));
    if (!is_short && !compacts_at_once_) return;
    if (is_short && !has_space_to_flush()) return;
    if (std::exchange(compacts_at_once_, is_short) != is_short) {
      const std::string files = std::to_string(is_short ? 1 : files_merged);
      db_->SetOptions({{"level0_file_num_compaction_trigger", files}}).PermitUncheckedError();
    }
    if (is_short && std::exchange(has_erased_, false)) request_flush();
  }

 private:
  void request_flush() {
    rocksdb::FlushOptions options;
    options.wait = false;
    options.allow_write_stall = true;  // Else this call would wait for earlier flushes.
    db_->Flush(options).PermitUncheckedError();
  }

  bool has_space_to_flush() const {
    std::uint64_t free = 0;
    return env_->GetFreeSpace(folder_.pinned(), &free).ok() && free >= 2 * count_bytes_to_open();
  }

  // What the write-ahead log holds is written to a table while the database opens.
  std::uint64_t count_bytes_to_open() const {
    constexpr std::uint64_t small_files_bytes = std::uint64_t{1} << 20;
    return number_of(*db_, rocksdb::DB::Properties::kCurSizeAllMemTables) + small_files_bytes;
  }

  bool has_space_to_open() const {
    std::uint64_t free = 0;
    return env_->GetFreeSpace(folder_.pinned(), &free).ok() && free >= bytes_to_open_;
  }

  // Takes the lock of DB::Open(): a record that looks torn may be one that another process writes.
  Result<void> mend() {
    rocksdb::FileLock* lock = nullptr;
    const rocksdb::Status locked = env_->LockFile(folder_.pinned() + "/LOCK", &lock);
    if (!locked.ok()) return open_error(locked);
    Result<void> mended = folder_.shown(mend_wal(folder_.pinned(), log_));
    env_->UnlockFile(lock).PermitUncheckedError();
    return mended;
  }

  std::string name() const { return options_.name + " " + folder_.path(); }

  Error in_use() const { return {Errc::busy, name() + " is in use by another process"}; }

  Error open_error(const rocksdb::Status& status) const {
    if (is_lock_error(status, folder_.pinned())) return in_use();
    return with_missing_file(error_of(status, "cannot open " + name()));
  }

  // RocksDB reports a missing table as a corruption, and misses a blob file only when it is read.
  static Error with_missing_file(Error error) {
    if (error.detail.find("No such file") != std::string::npos) {
      error.code = Errc::data_missing;
      error.detail.append("; bring the file back, or, ").append(util::rejoin_advice);
    }
    return error;
  }

  Result<void> written(const rocksdb::Status& status) {
    if (status.ok()) return {};
    Error error = error_of(status, name());
    if (error.code == Errc::storage_full) {
      shortage_ = error.detail;
    } else {
      failed_ = true;
    }
    return error;
  }

  // RocksDB has no code for most shortages, but its text contains the system's message.
  Error error_of(const rocksdb::Status& status, const std::string& what) const {
    Error error = storage_error(what + ": " + folder_.shown(status.ToString()));
    if (is_of_a_sync(status)) error.code = Errc::storage_failed;
    if (status.IsCorruption() && error.code != Errc::storage_full) error.code = Errc::corrupt;
    return error;
  }

  // ErrorWatch is told of the syncs of most files. Those of folders, and of the small files written
  // when the database is opened, can only be recognised by the text.
  bool is_of_a_sync(const rocksdb::Status& status) const {
    const std::string text = status.ToString();
    return sync_failed_ || text.find("While fsync: ") != std::string::npos ||
           text.find("While fdatasync: ") != std::string::npos;
  }

  Error read_error(const rocksdb::Status& status, BytesView first, BytesView last) const {
    Error error = with_missing_file(error_of(status, name() + ", at " + describe_key(first)));
    if (error.code == Errc::corrupt || error.code == Errc::data_missing) damaged_.add(first, last);
    return error;
  }

  Error refusal() const { return {Errc::storage_failed, name() + " failed before"}; }

  Error not_resumed() const { return {Errc::storage_full, "waiting to go on after: " + shortage_}; }

  const RocksOptions options_;
  const OpenFolder folder_;  ///< It outlives all that uses its pinned path.
  const util::Log log_ = folder_.shown(options_.log);
  const std::unique_ptr<rocksdb::Env> own_env_ =
      make_env(std::make_shared<WalFiles>(with_checked_reads(rocksdb::FileSystem::Default())),
               std::make_shared<CompactionPool>(1));
  rocksdb::Env* const env_ = options_.env != nullptr ? options_.env : own_env_.get();
  const Bytes mark_ =
      wal_mark(std::uint64_t{std::random_device{}()} << 32 | std::random_device{}());
  const std::shared_ptr<PacedDeletion> deleting_ =
      std::make_shared<PacedDeletion>(env_, folder_.pinned(), growth_per_second);
  std::atomic<bool> sync_failed_{false};
  SyncedEndsWriter ends_;
  const std::shared_ptr<rocksdb::EventListener> errors_ = make_error_watch(sync_failed_);
  const std::shared_ptr<rocksdb::EventListener> syncs_ = make_sync_watch(ends_);
  const std::unique_ptr<rocksdb::Env> watched_env_ = make_current_watch(env_, ends_);
  BlobCollector collector_{options_.write_buffer_bytes};
  mutable DamagedRanges damaged_;
  /// Held by readers, and by resume() alone while it exchanges the database.
  mutable util::SharedMutex reopening_;
  std::unique_ptr<rocksdb::DB> db_;  ///< Null: the last resume() found no space.
  std::uint64_t bytes_to_open_ = 0;  ///< When it was closed.
  bool is_waiting_ = false;          ///< The last try to open it found no space.
  std::string shortage_;             ///< What the last write lacked.
  bool has_erased_ = true;           ///< Since the last flush for want of space.
  bool compacts_at_once_ = false;    ///< Each new table is compacted, for want of space.
  std::atomic<bool> failed_{false};
};

Result<std::unique_ptr<RocksEngine>> RocksEngine::open(const RocksOptions& options) {
  const auto open_folder = options.read_only ? OpenFolder::open : OpenFolder::make;
  Result<OpenFolder> folder = options.opened ? *options.opened : open_folder(options.folder);
  if (!folder) return folder.error();
  std::unique_ptr<Impl> impl;
  const Result<void> opened = util::with_threads([&] {
    impl = std::make_unique<Impl>(options, *std::move(folder));
    return impl->open();
  });
  if (!opened) return opened.error();
  return std::unique_ptr<RocksEngine>(new RocksEngine(std::move(impl)));
}

RocksEngine::RocksEngine(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

RocksEngine::~RocksEngine() = default;

Result<void> RocksEngine::write(const KvBatch& batch, bool /*sync*/) { return impl_->write(batch); }

Result<std::optional<Bytes>> RocksEngine::get(BytesView key) const { return impl_->get(key); }

Result<void> RocksEngine::scan(const KeyRange& range, const Visit& visit) const {
  return impl_->scan(range, visit);
}

Result<void> RocksEngine::resume() { return impl_->resume(); }

void RocksEngine::set_space(const Space& space) { impl_->set_space(space); }

}  // namespace raft::storage
