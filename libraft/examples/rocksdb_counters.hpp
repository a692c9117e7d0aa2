// Named counters in RocksDB, as a durable state machine. Its snapshots are checkpoints.
//
//   FOLDER/db         the database: the counters, and libraft's records under a prefix
//   FOLDER/scratch    checkpoints that are being sent, and a database that is being restored
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/utilities/checkpoint.h>
#include <rocksdb/utilities/write_batch_with_index.h>
#include <rocksdb/version.h>

#include <atomic>
#include <filesystem>
#include <future>
#include <libraft/file_snapshot.hpp>
#include <sstream>
#include <string>

class Counters final : public raft::DurableStateMachine {
 public:
  explicit Counters(const std::string& folder)
      : live_(folder + "/db"), scratch_(folder + "/scratch") {
    std::filesystem::remove_all(scratch_);
    std::filesystem::create_directories(scratch_);
    db_ = open(live_);
    // RocksDB syncs the data that it recovers on opening, so the stored applied index is durable.
    durable_ = number(applied_key);
  }

  static std::optional<std::uint32_t> version_of(std::string_view command) {
    if (command.starts_with("add ") || command.starts_with("del ")) return 1;
    return std::nullopt;
  }
  raft::KnownCommands known_commands() const override { return version_of; }

  /// "add NAME AMOUNT" replies with the new value; "del NAME" replies with the deleted value.
  std::string apply(const raft::AppliedEntry& entry) override {
    std::istringstream words{std::string(entry.command)};
    std::string verb;
    std::string name;
    words >> verb >> name;
    if (verb != "add" && verb != "del") throw raft::NewerFormat("the command " + verb);
    std::uint64_t amount = 0;
    if (name < first_name || (verb == "add" && !(words >> amount))) return "bad arguments";
    std::string value = std::to_string(number(name) + amount);
    check(verb == "add" ? staged_.Put(name, value) : staged_.Delete(name));
    return value;
  }

  /// Writes the counters, `meta` and `applied` in one batch, so a crash keeps all or none.
  raft::Result<void> commit(raft::Index applied, std::span<const raft::MetaRecord> meta) override {
    stage(staged_, applied, meta);
    check(db_->Write({}, staged_.GetWriteBatch()));
    staged_.Clear();
    return {};
  }

  raft::Result<std::vector<raft::MetaRecord>> load_meta() override {
    std::vector<raft::MetaRecord> records;
    scan(meta_prefix, first_name, [&](const std::string& key, const std::string& value) {
      records.push_back({key.substr(meta_prefix.size()), value});
      return true;
    });
    return records;
  }

  raft::Index durable_index() const override { return {durable_}; }

  void request_durable(raft::Index upto) override {
    finish_sync();
    sync_ = std::async(std::launch::async, [this, upto] {
      check(db_->SyncWAL());
      if (upto.value > durable_) durable_ = upto.value;
    });
  }

  /// Captures a RocksDB checkpoint, which is cheap because it consists mostly of hard links.
  std::unique_ptr<raft::SnapshotReader> capture() override {
    const std::string path = scratch_ + "/checkpoint-" + std::to_string(++checkpoints_);
    rocksdb::Checkpoint* made = nullptr;
    check(rocksdb::Checkpoint::Create(db_.get(), &made));
    const rocksdb::Status status =
        std::unique_ptr<rocksdb::Checkpoint>(made)->CreateCheckpoint(path);
    if (!status.ok()) return raft::failed_snapshot(raft::storage_error(status.ToString()));
    return raft::snapshot_of_folder(path, raft::AfterReading::remove);
  }

  /// Replicas are compared by their counters, since checkpoints of equal data can differ in bytes.
  std::unique_ptr<raft::SnapshotReader> capture_for_digest() override {
    return raft::snapshot_of(list());
  }

  /// Prepares the new database beside the old one, and exchanges them in one step.
  raft::Result<void> restore(raft::SnapshotReader& snapshot, raft::Index applied,
                             std::span<const raft::MetaRecord> meta) override {
    const std::string incoming = scratch_ + "/incoming";
    if (auto written = raft::restore_folder(snapshot, incoming); !written) return written;
    rocksdb::WriteBatch batch;
    check(batch.DeleteRange(meta_prefix, first_name));  // Drops the sender's libraft records.
    stage(batch, applied, meta);
    check(open(incoming)->Write({}, &batch));

    finish_sync();
    db_.reset();
    raft::replace_path(incoming, live_).value();
    db_ = open(live_);
    staged_.Clear();
    durable_ = applied.value;
    return {};
  }

  bool has_prior_state() const override {
    bool has_foreign_keys = false;
    scan({}, {}, [&](const std::string& first_key, const std::string&) {
      has_foreign_keys = first_key != applied_key;
      return false;
    });
    return has_foreign_keys;
  }

  /// Returns the value of `key`, including staged changes, or 0 if the key does not exist.
  std::uint64_t number(const std::string& key) {
    std::string value = "0";
    const rocksdb::Status status = staged_.GetFromBatchAndDB(db_.get(), {}, key, &value);
    if (status.IsNotFound()) return 0;
    check(status);
    return std::stoull(value);
  }

  /// Returns all counters in the form "a=1 b=2 ".
  std::string list() const {
    std::string text;
    scan(first_name, {}, [&](const std::string& name, const std::string& value) {
      text.append(name).append("=").append(value).append(" ");
      return true;
    });
    return text;
  }

  static std::unique_ptr<rocksdb::DB> open(const std::string& path) {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.max_file_opening_threads = 1;
    // By default the manifest grows to 1 GiB, and RocksDB's own log files grow without a limit.
    options.max_manifest_file_size = options.max_log_file_size = 4 << 20;
    options.keep_log_file_num = 4;
#if ROCKSDB_MAJOR >= 10
    std::unique_ptr<rocksdb::DB> db;
    check(rocksdb::DB::Open(options, path, &db));
    return db;
#else
    rocksdb::DB* db = nullptr;
    check(rocksdb::DB::Open(options, path, &db));
    return std::unique_ptr<rocksdb::DB>(db);
#endif
  }

 private:
  // The keys sort in this order: the applied index, libraft's records, the counters.
  static inline const std::string applied_key = "\x01";
  static inline const std::string meta_prefix = "\x02";
  static inline const std::string first_name = "\x03";

  /// Throws on a RocksDB error. That stops this replica only; the others keep running.
  static void check(const rocksdb::Status& status) {
    if (!status.ok()) throw std::runtime_error(status.ToString());
  }

  static void stage(rocksdb::WriteBatchBase& batch, raft::Index applied,
                    std::span<const raft::MetaRecord> meta) {
    for (const auto& [key, value] : meta) {
      check(value ? batch.Put(meta_prefix + key, *value) : batch.Delete(meta_prefix + key));
    }
    check(batch.Put(applied_key, std::to_string(applied.value)));
  }

  /// Visits the keys from `first` up to `end` (no limit if empty) until `visit` returns false.
  /// Before RocksDB 8.6.3, an iterator that applies range deletions may silently stop at an
  /// unreadable table. To avoid that bug, leave it to Get() to filter out range-deleted keys.
  template <class Visit>
  void scan(const std::string& first, const std::string& end, Visit visit) const {
    rocksdb::ManagedSnapshot moment(db_.get());
    rocksdb::ReadOptions exact;
    exact.snapshot = moment.snapshot();
    rocksdb::ReadOptions all_keys = exact;
#if ROCKSDB_MAJOR < 9
    all_keys.ignore_range_deletions = true;
#endif
    const std::unique_ptr<rocksdb::Iterator> at(db_->NewIterator(all_keys));
    for (at->Seek(first); at->Valid() && (end.empty() || at->key().compare(end) < 0); at->Next()) {
      std::string value;
      const rocksdb::Status found = db_->Get(exact, at->key(), &value);
      if (found.IsNotFound()) continue;
      check(found);
      if (!visit(at->key().ToString(), value)) break;
    }
    check(at->status());
  }

  /// Waits for the last sync, and throws if that has failed.
  void finish_sync() {
    if (sync_.valid()) sync_.get();
  }

  const std::string live_;
  const std::string scratch_;
  std::unique_ptr<rocksdb::DB> db_;
  rocksdb::WriteBatchWithIndex staged_{rocksdb::BytewiseComparator(), 0, /*overwrite_key=*/true};
  std::uint64_t checkpoints_ = 0;
  std::atomic<std::uint64_t> durable_ = 0;
  std::future<void> sync_;  ///< Declared last, so that the sync ends before the database closes.
};
