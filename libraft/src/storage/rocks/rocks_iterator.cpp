// Works around a RocksDB bug that hides read errors during a scan. The bug is in the code that
// applies range tombstones, so this iterator tells RocksDB to ignore them. If a range tombstone may
// cover a key, a point read checks whether the key still exists.
#include "storage/rocks/rocks_iterator.hpp"

#include <optional>
#include <string>

#include <rocksdb/snapshot.h>
#include <rocksdb/table_properties.h>

#include "storage/rocks/rocks_common.hpp"

namespace raft::storage {

#if RAFT_ROCKSDB_VERSION >= 806

std::unique_ptr<rocksdb::Iterator> open_iterator(rocksdb::DB& db,
                                                 const rocksdb::ReadOptions& options,
                                                 RangeTombstones /*tombstones*/) {
  return std::unique_ptr<rocksdb::Iterator>(db.NewIterator(options));
}

#else

namespace {

class CheckedIterator final : public rocksdb::Iterator {
 public:
  CheckedIterator(rocksdb::DB& db, rocksdb::ReadOptions options, RangeTombstones tombstones)
      : db_(db), may_be_erased_(tombstones == RangeTombstones::anywhere) {
    if (options.snapshot == nullptr) options.snapshot = own_snapshot_.emplace(&db).snapshot();
    point_read_.snapshot = options.snapshot;
    options.ignore_range_deletions = true;
    // Use the table filter only to detect range tombstones; it excludes no table. RocksDB calls it
    // before the scan enters a table's key range, which includes the table's tombstones. So
    // `may_be_erased_` is set before the scan reaches a key that those tombstones cover.
    options.table_filter = [this](const rocksdb::TableProperties& table) {
      if (table.num_range_deletions > 0) may_be_erased_ = true;
      return true;
    };
    all_.reset(db.NewIterator(options));
  }

  bool Valid() const override { return status_.ok() && all_->Valid(); }
  rocksdb::Slice key() const override { return all_->key(); }
  rocksdb::Slice value() const override { return all_->value(); }
  rocksdb::Status status() const override { return status_.ok() ? all_->status() : status_; }

  void SeekToFirst() override {
    all_->SeekToFirst();
    skip_erased(&Iterator::Next);
  }
  void SeekToLast() override {
    all_->SeekToLast();
    skip_erased(&Iterator::Prev);
  }
  void Seek(const rocksdb::Slice& target) override {
    all_->Seek(target);
    skip_erased(&Iterator::Next);
  }
  void SeekForPrev(const rocksdb::Slice& target) override {
    all_->SeekForPrev(target);
    skip_erased(&Iterator::Prev);
  }
  void Next() override {
    all_->Next();
    skip_erased(&Iterator::Next);
  }
  void Prev() override {
    all_->Prev();
    skip_erased(&Iterator::Prev);
  }

 private:
  void skip_erased(void (Iterator::*step)()) {
    for (; may_be_erased_ && Valid(); (*all_.*step)()) {
      if (is_known_to_exist()) return;
      rocksdb::PinnableSlice value;
      const rocksdb::Status found = db_.Get(point_read_, db_.DefaultColumnFamily(), key(), &value);
      if (found.IsNotFound()) continue;
      status_ = found;
      return;
    }
  }

  // Tries without I/O, so that a blob which the iterator has just read and verified is not read
  // again. RocksDB turns to a blob only after it has found that the key exists. For a table that is
  // not open, it reports an empty value.
  bool is_known_to_exist() {
    rocksdb::ReadOptions cached = point_read_;
    cached.read_tier = rocksdb::kBlockCacheTier;
    rocksdb::PinnableSlice value;
    const rocksdb::Status found = db_.Get(cached, db_.DefaultColumnFamily(), key(), &value);
    if (found.ok()) return !value.empty();
    return found.IsIncomplete() && found.ToString().find("Cannot read blob") != std::string::npos;
  }

  rocksdb::DB& db_;
  std::optional<rocksdb::ManagedSnapshot> own_snapshot_;
  rocksdb::ReadOptions point_read_;
  bool may_be_erased_;
  rocksdb::Status status_;  ///< The first error of a point read.
  /// The underlying RocksDB iterator. It also yields keys that range tombstones have deleted.
  std::unique_ptr<rocksdb::Iterator> all_;
};

}  // namespace

std::unique_ptr<rocksdb::Iterator> open_iterator(rocksdb::DB& db,
                                                 const rocksdb::ReadOptions& options,
                                                 RangeTombstones tombstones) {
  return std::make_unique<CheckedIterator>(db, options, tombstones);
}

#endif

}  // namespace raft::storage
