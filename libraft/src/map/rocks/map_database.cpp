#include "map/rocks/map_database.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include <rocksdb/convenience.h>
#include <rocksdb/listener.h>

#include <libraft/bytes.hpp>
#include "map/rocks/map_files.hpp"
#include "map/rocks/map_folder.hpp"
#include "map/rocks/map_options.hpp"
#include "map/rocks/rocks_splitter.hpp"
#include "storage/disk_space.hpp"
#include "storage/posix.hpp"
#include "storage/rocks/manifest_check.hpp"
#include "storage/rocks/posix_files.hpp"

namespace raft::storage {

// Learns from RocksDB's flushes up to which commit the files reach.
class FlushListener final : public rocksdb::EventListener {
 public:
  // RocksDB goes on writing to a folder that was emptied, although no start could open the result.
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override {
    std::error_code error;
    if (!std::filesystem::exists(db->GetName() + "/CURRENT", error) && !error) {
      has_lost_files_ = true;
    } else {
      read(*db);
    }
  }
  bool has_lost_files() const { return has_lost_files_; }

  // The flush that was asked for may never come to an end; another request may try again.
  void OnBackgroundError(rocksdb::BackgroundErrorReason, rocksdb::Status*) override { asked_ = 0; }

  // RocksDB announces only its wait for space, not the retries after other shortages.
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status, bool*) override {
    waits_for_space_ = true;
  }
  void OnErrorRecoveryEnd(const rocksdb::BackgroundErrorRecoveryInfo&) override {
    waits_for_space_ = false;
  }
  bool waits_for_space() const { return waits_for_space_; }

  // Also called after opening, when everything that exists is in files.
  rocksdb::Status read(rocksdb::DB& db) {
    rocksdb::ReadOptions files_only;
    files_only.read_tier = rocksdb::kPersistedTier;
    Bytes bytes;
    const rocksdb::Status status = db.Get(files_only, to_slice(applied_key), &bytes);
    if (!status.ok()) return status;
    const std::uint64_t applied = util::Reader(bytes).u64();
    // A flush and its caller may both be here.
    std::uint64_t known = durable_;
    while (known < applied && !durable_.compare_exchange_weak(known, applied)) {
    }
    return status;
  }

  void reset() {
    durable_ = 0;
    asked_ = 0;
    waits_for_space_ = false;
    has_lost_files_ = false;
  }

  Index durable() const { return {durable_}; }
  /// Whether a flush of everything up to `committed` has not been asked for yet.
  bool ask(Index committed) {
    std::uint64_t asked = asked_;
    while (asked < committed.value) {
      if (asked_.compare_exchange_weak(asked, committed.value)) return true;
    }
    return false;
  }

 private:
  std::atomic<std::uint64_t> durable_{0};
  std::atomic<std::uint64_t> asked_{0};
  std::atomic<bool> waits_for_space_{false};
  std::atomic<bool> has_lost_files_{false};
};

namespace {

constexpr std::uint64_t deleted_per_second = std::uint64_t{128} << 20;

std::uint64_t table_bytes(rocksdb::DB& db) {
  std::uint64_t bytes = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
  return bytes;
}

bool is_all_flushed(rocksdb::DB& db) {
  const auto is_zero = [&db](const std::string& property) {
    std::uint64_t number = 0;
    return db.GetIntProperty(property, &number) && number == 0;
  };
  return is_zero(rocksdb::DB::Properties::kNumImmutableMemTable) &&
         is_zero(rocksdb::DB::Properties::kNumRunningFlushes);
}

// Once RocksDB before 8.9 has recovered from a full disk, Flush() starts a flush and returns at
// once. It still reports a background error, so it is called again now and then.
template <class Predicate>
rocksdb::Status flush_until(rocksdb::DB& db, const rocksdb::FlushOptions& options,
                            Predicate is_done) {
  constexpr int polls_per_flush = 100;
  for (int polls = 0;; polls = (polls + 1) % polls_per_flush) {
    if (polls == 0) {
      if (rocksdb::Status status = db.Flush(options); !status.ok()) return status;
    }
    if (is_done()) return {};
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
}

// Calls `start`, and returns an error if the system refuses it a thread.
template <class Start>
Result<void> start_threads(const std::string& path, Start start) {
  try {
    start();
    return {};
  } catch (const std::system_error& error) {
    return Error{Errc::busy, path + ": cannot start a thread: " + error.what()};
  }
}

}  // namespace

Bytes end_of(BytesView prefix) {
  Bytes end(prefix);
  while (end.back() == '\xff') end.pop_back();
  end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
  return end;
}

Result<std::shared_ptr<MapDatabase>> MapDatabase::open(
    const std::string& path, const DiskMapOptions& options,
    const std::shared_ptr<rocksdb::FileSystem>& files) {
  const std::string absolute = absolute_path(path);
  if (auto made = make_private_folder(absolute); !made) return made.error();
  const Result<OpenFolder> parent = open_parent_of(absolute);
  const Result<OpenFolder> folder = parent ? OpenFolder::open(absolute) : parent;
  // A link to a disk that is not mounted is no data_missing, after which the caller would heal.
  if (!folder) return storage_error(folder.error().detail);
  std::shared_ptr<MapDatabase> database;
  Result<void> done = start_threads(
      path, [&] { database.reset(new MapDatabase(*parent, *folder, options, files)); });
  if (done) done = database->open_at_start();
  if (!done) return done.error();
  if (table_bytes(*database->db_) > 0) database->note_erased(1);  // An earlier process may have.
  return database;
}

// A synced record that has rotted may look torn, and a database that opens for writing deletes the
// tables which that record names. So the files stay as they are until the replica has found that
// its log continues the state without the record.
Result<void> MapDatabase::open_at_start() {
  const std::string& pinned = folder_.pinned();
  const auto torn = check_manifests(pinned);
  if (!torn || !*torn || is_quarantine_unfinished(pinned)) return open_to_write();
  if (auto claimed = claim_folder(); !claimed) return claimed;
  if (const auto locked = env_->LockFile(pinned + "/LOCK", &lock_); !locked.ok()) {
    return open_error(locked);
  }
  // A killed process may have left the records before the torn one unsynced.
  const auto files = PosixFiles::open_present(pinned);
  const auto manifest = files ? (*files)->reopen(**torn) : files.error();
  if (auto synced = manifest ? (*manifest)->sync() : manifest.error(); !synced) {
    return folder_.shown(synced);
  }
  const util::Log log = store_log(options_);
  RAFT_LOG(log, warning,
           "the last record of " + path_ + "/" + **torn +
               " is incomplete; it is dropped if the Raft log still has its entries");
  return open_to_read();
}

Result<void> MapDatabase::claim_folder() const {
  if (!folder_.try_lock()) return Error{Errc::busy, path_ + " is in use by another disk map"};
  folder_.hide_from_others();
  return {};
}

Result<void> MapDatabase::open_to_read() {
  rocksdb::Options options = make_options(options_, folder_);
  options.env = env_.get();
  is_read_only_ = true;
  return open_files(options, true);
}

Result<void> MapDatabase::begin_writing() {
  const std::unique_lock alone(gate_);
  unlock();
  std::unique_ptr<rocksdb::DB> read_only = std::move(db_);
  if (auto opened = open_to_write(); !opened) {
    db_ = std::move(read_only);
    return opened;
  }
  is_read_only_ = false;
  // Nothing has been written yet, so a new snapshot shows the same as the old one.
  const util::MutexLock lock(mutex_);
  for (const auto& moment : moments_) moment->emplace(db_.get());
  return {};
}

void MapDatabase::unlock() {
  if (lock_ != nullptr) env_->UnlockFile(std::exchange(lock_, nullptr)).PermitUncheckedError();
}

Result<void> MapDatabase::open_to_write() {
  if (auto claimed = claim_folder(); !claimed) return claimed;
  if (auto finished = folder_.shown(finish_quarantine(folder_.pinned())); !finished)
    return finished;
  rocksdb::Options opened = make_options(options_, folder_);
  opened.env = env_.get();
  Result<void> started = start_threads(path_, [this] {
    deleting_ = std::make_shared<PacedDeletion>(env_.get(), folder_.pinned(), deleted_per_second);
  });
  if (!started) return started;
  deleting_->set_options(opened);
  opened.listeners.push_back(listener_);
  opened.sst_partitioner_factory = splitter_;
  opened.create_if_missing = !has_tables(folder_.pinned());  // Else what they hold would be lost.
  return open_files(opened, false);
}

Result<std::shared_ptr<MapDatabase>> MapDatabase::open_to_verify(const std::string& path) {
  const auto files = PosixFiles::open_present(path);
  if (!files) return files.error();
  const bool is_new = !(*files)->size("CURRENT") && !has_tables(path);
  if (is_new || is_quarantine_unfinished(path)) return std::shared_ptr<MapDatabase>();
  const Result<OpenFolder> folder = OpenFolder::open(path);
  if (!folder) return folder.error();
  std::shared_ptr<MapDatabase> database;
  // It is never set aside, so it needs no parent.
  Result<void> done = start_threads(path, [&] {
    database.reset(new MapDatabase(*folder, *folder, {}, rocksdb::FileSystem::Default()));
  });
  if (done) done = database->open_to_read();
  if (done) done = database->result_of(database->db_->VerifyChecksum());
  if (!done) return done.error();
  return database;
}

Result<void> MapDatabase::open_files(const rocksdb::Options& options, bool read_only) {
  rocksdb::Status status;
  Result<void> started = start_threads(
      path_, [&] { status = open_database(options, folder_.pinned(), read_only, db_); });
  if (!started) return started;
  if (status.ok()) status = listener_->read(*db_);
  if (db_ && (status.ok() || status.IsNotFound())) return {};
  return open_error(status);
}

Error MapDatabase::open_error(const rocksdb::Status& status) const {
  Error error = error_of(status);
  // There are files, but not the one that names the others.
  if (status.IsInvalidArgument() || status.IsPathNotFound()) error.code = Errc::data_missing;
  if (is_lock_error(status, folder_.pinned())) error.code = Errc::busy;
  return error;
}

MapDatabase::MapDatabase(OpenFolder parent, OpenFolder folder, DiskMapOptions options,
                         const std::shared_ptr<rocksdb::FileSystem>& files)
    : parent_(std::move(parent)),
      folder_(std::move(folder)),
      options_(std::move(options)),
      listener_(std::make_shared<FlushListener>()),
      splitter_(std::make_shared<TableSplitter>()),
      env_(make_env(with_retryable_shortages(with_checked_reads(files)), pool_)) {
  // All databases of a process share RocksDB's threads for flushes, and the log's uses one.
  env_->IncBackgroundThreadsIfNeeded(2, rocksdb::Env::Priority::HIGH);
}

MapDatabase::~MapDatabase() { close(); }

// RocksDB 7.8 never finishes closing if it has to cancel a retry of a flush. So the retries end
// first, which takes a second at most once background work is cancelled.
void MapDatabase::close() {
  unlock();
  if (!db_) return deleting_.reset();  // Its thread uses the pinned path.
  // RocksDB may not wait for its own last flush. If this one fails, the log has the entries.
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;
  flush_until(*db_, options, [this] { return is_all_flushed(*db_); }).PermitUncheckedError();
  end_compactions();
  while (!listener_->waits_for_space() && db_->Resume().IsBusy()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  db_.reset();
  deleting_.reset();
  is_read_only_ = false;
}

// RocksDB waits for its queued jobs, which may come after long compactions of other maps. Once the
// database shuts down, its jobs do no work, so this thread runs them. DisableManualCompaction()
// would not do: it misses a step that the compactor queues after the call.
void MapDatabase::end_compactions() {
  rocksdb::CancelAllBackgroundWork(db_.get(), /*wait=*/false);
  is_closing_ = true;
  pool_->run_queued(env_.get());
  while (is_compacting()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
    pool_->run_queued(env_.get());
  }
  if (compactor_.joinable()) compactor_.join();
  is_closing_ = false;
  rocksdb::CancelAllBackgroundWork(db_.get(), /*wait=*/true);
}

Result<void> MapDatabase::start_anew() {
  const std::unique_lock alone(gate_);
  {
    const util::MutexLock lock(mutex_);
    moments_.clear();
  }
  close();
  listener_->reset();
  Result<OpenFolder> emptied = quarantine(parent_, folder_);
  if (!emptied) return emptied.error();
  folder_ = *std::move(emptied);
  if (auto opened = open_to_write(); !opened) return opened;
  const util::MutexLock lock(mutex_);
  damage_.reset();
  return {};
}

MapDatabase::Moment MapDatabase::freeze() {
  const util::MutexLock lock(mutex_);
  return *moments_.insert(std::make_shared<Moment::element_type>(std::in_place, db_.get())).first;
}

void MapDatabase::release(const Moment& moment) {
  const util::MutexLock lock(mutex_);
  moments_.erase(moment.lock());
}

std::vector<rocksdb::LiveFileMetaData> MapDatabase::tables() const {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db_->GetLiveFilesMetaData(&tables);
  return tables;
}

Result<void> MapDatabase::verify(const rocksdb::LiveFileMetaData& table) const {
  DiskMapOptions uncached;
  uncached.block_cache_bytes = 0;
  rocksdb::Options options = make_options(uncached, folder_);
  options.env = env_.get();
  const rocksdb::Status status =
      rocksdb::VerifySstFileChecksum(options, rocksdb::EnvOptions(), folder_.pinned() + table.name);
  const auto is_it = [&](const auto& live) { return live.file_number == table.file_number; };
  if (status.ok() || std::ranges::none_of(tables(), is_it)) return {};
  return error_of(status.IsNotFound() ? rocksdb::Status::Corruption(status.ToString()) : status);
}

Error MapDatabase::error_of(const rocksdb::Status& status) const {
  Error error = storage_error(path_ + ": " + folder_.shown(status.ToString()));
  // RocksDB never recovers from such a status, whatever has caused it.
  if (status.severity() >= rocksdb::Status::kFatalError) error.code = Errc::storage_failed;
  // RocksDB names only files that it has made, so a missing one was taken from it.
  const bool has_vanished = db_ && (status.IsPathNotFound() || names_error(status, ENOENT));
  if (!status.IsCorruption() && !has_vanished) return error;
  error.code = Errc::corrupt;
  const util::MutexLock lock(mutex_);
  if (!damage_) damage_ = error;
  return error;
}

Result<void> MapDatabase::check_space() const {
  if (free_bytes(folder_.pinned()) >= low_space_bytes / 2) return {};
  return Error{Errc::storage_full, path_ + ": the rest of the disk is the log's"};
}

std::optional<MapDatabase::Usage> MapDatabase::usage() const {
  const std::shared_lock hold(gate_, std::try_to_lock);
  if (!hold || !db_) return std::nullopt;
  Usage usage{.free_bytes = free_bytes(folder_.pinned()),
              .table_bytes = table_bytes(*db_),
              .written_bytes = written_bytes_,
              .erased_keys = erased_keys_,
              .failed_compactions = failed_compactions_};
  db_->GetIntProperty(rocksdb::DB::Properties::kEstimateNumKeys, &usage.keys);
  return usage;
}

bool MapDatabase::is_at_quota() const {
  const std::shared_lock hold(gate_, std::try_to_lock);
  return hold && refuses_to_allocate(folder_.pinned(), low_space_bytes / 2);
}

rocksdb::Status MapDatabase::drop_files(BytesView prefix) {
  std::uint64_t snapshots = 0;
  if (!db_->GetIntProperty("rocksdb.num-snapshots", &snapshots) || snapshots != 0) return {};
  const rocksdb::Slice begin = to_slice(prefix);
  const Bytes last = end_of(prefix);
  const rocksdb::Slice end = to_slice(last);
  deleting_->hurry();  // The caller needs the space now.
  return rocksdb::DeleteFilesInRange(db_.get(), db_->DefaultColumnFamily(), &begin, &end,
                                     /*include_end=*/false);
}

Result<void> MapDatabase::result_of(const rocksdb::Status& status) const {
  if (!status.ok()) return error_of(status);
  return {};
}

std::optional<Error> MapDatabase::damage() const {
  const util::MutexLock lock(mutex_);
  if (damage_ || !listener_->has_lost_files()) return damage_;
  return Error{Errc::corrupt, path_ + ": its files were removed while it was open"};
}

Index MapDatabase::durable() const { return listener_->durable(); }

Result<void> MapDatabase::write(rocksdb::WriteBatch& batch) const {
  if (auto checked = folder_.check_path(); !checked) return checked;
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  written_bytes_ += batch.GetDataSize();
  return result_of(db_->Write(options, &batch));
}

void MapDatabase::request_flush(Index committed) const {
  const std::shared_lock hold(gate_, std::try_to_lock);
  if (!hold || !db_ || !listener_->ask(committed)) return;
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;  // Else this call would wait for earlier flushes.
  // A failure is RocksDB's state from then on, which the next commit reports.
  db_->Flush(options).PermitUncheckedError();
}

Result<void> MapDatabase::flush() const {
  rocksdb::Status status = flush_until(*db_, {}, [this] { return is_all_flushed(*db_); });
  // The listener may not have heard of it yet.
  if (status.ok()) status = listener_->read(*db_);
  return status.IsNotFound() ? Result<void>{} : result_of(status);
}

bool MapDatabase::request_compaction() {
  const std::shared_lock hold(gate_, std::try_to_lock);
  if (!hold || !db_ || is_read_only_) return false;
  const Result<void> started = start_threads(path_, [this] {
    const util::MutexLock lock(mutex_);
    is_compaction_wanted_ = true;
    if (is_compacting_) return;
    if (compactor_.joinable()) compactor_.join();
    compactor_ = std::thread([this] {
      while (take_compaction_request()) compact();
    });
    is_compacting_ = true;
  });
  if (started) return true;
  const util::Log log = store_log(options_);
  RAFT_LOG(log, warning, "skipping a compaction of " + started.error().detail);
  return false;
}

bool MapDatabase::is_compacting() const {
  const util::MutexLock lock(mutex_);
  return is_compacting_;
}

bool MapDatabase::take_compaction_request() {
  const util::MutexLock lock(mutex_);
  is_compacting_ = std::exchange(is_compaction_wanted_, false) && !is_closing_;
  return is_compacting_;
}

// In small steps, since each keeps its input files until it ends and the disk may be short.
void MapDatabase::compact() {
  const auto set_step = [this](std::uint64_t bytes) {
    db_->SetOptions({{"max_compaction_bytes", std::to_string(bytes)}}).PermitUncheckedError();
  };
  const std::uint64_t usual_step = db_->GetOptions().max_compaction_bytes;
  set_step(db_->GetOptions().target_file_size_base);
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.allow_write_stall = true;  // Else it would wait where closing cannot interrupt it.
  erased_keys_ = 0;
  ++failed_compactions_;
  // Corruption becomes damage(). After other failures the files stay as they are.
  // An automatic compaction may have taken a step's room, so go on while the attempts free space.
  for (std::uint64_t before = UINT64_MAX; !is_closing_ && table_bytes(*db_) < before;) {
    before = table_bytes(*db_);
    split_tables_if_short();
    if (!flush_beside_writer()) break;
    if (result_of(db_->CompactRange(options, {}, {}))) {
      failed_compactions_ = 0;
      break;
    }
  }
  set_step(usual_step);
}

void MapDatabase::split_tables_if_short() {
  std::uint64_t free = plenty_bytes;
  env_->GetFreeSpace(folder_.pinned(), &free).PermitUncheckedError();
  if (free >= std::min(2 * table_bytes(*db_), ample_space_bytes)) return;
  const auto wait_while = [this](auto holds) {
    while (!is_closing_ && holds()) std::this_thread::sleep_for(std::chrono::milliseconds(20));
  };
  using Table = rocksdb::LiveFileMetaData;
  db_->SetOptions({{"disable_auto_compactions", "true"}}).PermitUncheckedError();
  wait_while([this] { return std::ranges::any_of(tables(), &Table::being_compacted); });
  static_cast<void>(flush_beside_writer());
  // After running out of space, RocksDB demands twice the room for each compaction, until there
  // is room for the last one that it began. A small compaction ends that state.
  if (const auto all = tables(); listener_->waits_for_space() && !all.empty()) {
    const Table& smallest = *std::ranges::min_element(all, {}, &Table::size);
    static_cast<void>(result_of(splitter_->rewrite(*db_, smallest.name, smallest.level)));
    wait_while(
        [this, polls = 500]() mutable { return listener_->waits_for_space() && --polls > 0; });
  }
  static_cast<void>(result_of(splitter_->split_all(*db_)));
  db_->SetOptions({{"disable_auto_compactions", "false"}}).PermitUncheckedError();
}

// The writer may fill memtables without a pause, so only its last commit so far is waited for.
Result<void> MapDatabase::flush_beside_writer() const {
  Bytes bytes;
  const bool has_commit = db_->Get({}, to_slice(applied_key), &bytes).ok();
  const Index committed{has_commit ? util::Reader(bytes).u64() : 0};
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;
  return result_of(flush_until(*db_, options, [&] {
    return is_closing_ || durable() >= committed || is_all_flushed(*db_);
  }));
}

}  // namespace raft::storage
