// One column family for all, so that one batch and one flush cover all of it.
//
// There is no WAL: the Raft log is one. What a power cut leaves is the content of some moment
// between two commits, because each batch is in one memtable as a whole and memtables become files
// in their order. The record under `applied_key` tells from where on the log is to be replayed.
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <utility>
#include <vector>

#include <rocksdb/experimental.h>
#include <rocksdb/snapshot.h>

#include <libraft/bytes.hpp>
#include <libraft/ordered_map.hpp>
#include "map/btree/limits.hpp"
#include "map/rocks/map_database.hpp"
#include "map/rocks/map_scan.hpp"
#include "map/rocks/rocks_tables.hpp"
#include "map/rocks/space_reclaimer.hpp"
#include "util/shared_mutex.hpp"

namespace raft {
namespace {

using rocksdb::Status;
using storage::MapDatabase;
using storage::MapScan;
using storage::PageCacheReads;
using storage::to_slice;
using storage::to_view;

// How much of a replacement is written in one batch.
constexpr std::size_t load_batch_bytes = std::size_t{1} << 20;

// A read of more keys gains nothing from the page cache, and would hold up its thread for longer.
constexpr std::size_t page_cache_keys_max = 4;

// How far a read goes for a block.
enum class Reach : std::uint8_t { block_cache, page_cache, disk };

// What goes with the data. Works on a WriteBatch as on one with an index.
Status add_records(Index applied, std::span<const MetaRecord> meta,
                   rocksdb::WriteBatchBase& batch) {
  Bytes index;
  util::Writer(index).u64(applied.value);
  Status status = batch.Put(to_slice(storage::applied_key), index);
  for (const MetaRecord& record : meta) {
    if (!status.ok()) break;
    const Bytes key = Bytes(storage::libraft_records).append(record.key);
    status = record.value ? batch.Put(key, *record.value) : batch.Delete(key);
  }
  return status;
}

Status erase_all(BytesView generation, rocksdb::WriteBatch& batch) {
  return batch.DeleteRange(to_slice(generation), storage::end_of(generation));
}

Error set_aside() { return {Errc::healing, "the content of the map was set aside"}; }

// Each slice has an iterator of its own: one that lives as long as a slow transfer would hold
// memtables and files that are long gone otherwise. The snapshot holds back old values only.
class DiskView final : public OrderedMap::View {
 public:
  DiskView(std::shared_ptr<MapDatabase> database, BytesView generation,
           std::vector<rocksdb::LiveFileMetaData> unverified = {})
      : database_(std::move(database)),
        generation_(generation),
        moment_(database_->freeze()),
        unverified_(std::move(unverified)) {}
  DiskView(const DiskView&) = delete;
  DiskView& operator=(const DiskView&) = delete;
  ~DiskView() override { database_->release(moment_); }

  Result<bool> next(const OrderedMap::Visitor& visit) override {
    const auto hold = database_->hold();
    const auto moment = moment_.lock();
    if (!moment) return set_aside();
    // Tables are verified at the pace of the scan, which its reader limits.
    while (!unverified_.empty() && (is_at_end_ || unverified_.back().size <= credit_)) {
      credit_ -= std::min(credit_, unverified_.back().size);
      if (auto verified = database_->verify(unverified_.back()); !verified) return verified.error();
      unverified_.pop_back();
    }
    if (is_at_end_) return false;
    MapScan at(*database_, generation_, {{}, from_}, (*moment)->snapshot());
    for (bool goes_on = true; goes_on; at.next()) {
      if (!at.valid()) {
        if (!at.status().ok()) return database_->error_of(at.status());
        is_at_end_ = true;
        return !unverified_.empty();
      }
      from_ = at.key();
      credit_ += at.key().size() + at.value().size();
      goes_on = visit(at.key(), at.value());
    }
    return true;
  }

  void report_damage(const Error& error) override {
    const auto hold = database_->hold();
    if (error.code != Errc::corrupt || moment_.expired()) return;
    database_->error_of(Status::Corruption(error.detail));
  }

 private:
  const std::shared_ptr<MapDatabase> database_;
  const BytesView generation_;
  const MapDatabase::Moment moment_;
  std::optional<Bytes> from_;  // The last key that was visited.
  bool is_at_end_ = false;
  std::vector<rocksdb::LiveFileMetaData> unverified_;
  std::uint64_t credit_ = 0;  // Bytes scanned, less those verified.
};

class DiskMap final : public DurableMap {
 public:
  DiskMap(std::shared_ptr<MapDatabase> database, BytesView generation,
          std::optional<PageCacheReads> page_cache)
      : database_(std::move(database)),
        page_cache_(std::move(page_cache)),
        generation_(generation),
        applied_(database_->durable().value) {}

  std::optional<BytesView> find(BytesView key) override {
    key_.assign(generation_).append(key);
    found_.Reset();
    const Status status = staged_.batch().GetFromBatchAndDB(database_->get(), {}, key_, &found_);
    if (status.ok()) return to_view(found_);
    if (!status.IsNotFound()) fail(status);
    return std::nullopt;
  }

  Result<void> put(BytesView key, BytesView value) override {
    if (!btree::is_storable(key, value)) return btree::too_large(key, value);
    fail(staged_.put(key_.assign(generation_).append(key), value));
    return {};
  }

  void erase(BytesView key) override {
    ++erased_;
    fail(staged_.erase(key_.assign(generation_).append(key)));
  }

  void walk(const Range& range, const Visitor& visit) override {
    fail(visit_all(MapScan(*database_, generation_, range, nullptr, &staged_), visit));
  }

  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    if (failure_) return *failure_;
    if (auto begun = begin_writing(); !begun) return begun;
    rocksdb::WriteBatchWithIndex& batch = staged_.batch();
    batch.SetSavePoint();
    auto written = database_->result_of(add_records(applied, meta, batch));
    if (written) {
      readers_gaps_.begin_write(*batch.GetWriteBatch());
      written = database_->write(*batch.GetWriteBatch());
      readers_gaps_.end_write(*batch.GetWriteBatch(), written.has_value());
    }
    if (!written) {
      batch.RollbackToSavePoint().PermitUncheckedError();
      return written;
    }
    batch.Clear();
    database_->note_erased(std::exchange(erased_, 0));
    applied_ = applied.value;
    return {};
  }

  std::unique_ptr<View> view() override {
    return std::make_unique<DiskView>(database_, generation_);
  }

  std::unique_ptr<View> verifying_view() override {
    return std::make_unique<DiskView>(database_, generation_, database_->tables());
  }

  std::unique_ptr<Replacement> replace() override {
    return std::make_unique<DiskReplacement>(*this);
  }

  Result<void> get(std::span<const Bytes> keys, const Visitor& visit) const override {
    const std::shared_lock lock(mutex_);
    return look_up_all(keys, Reach::disk, visit);
  }

  Result<void> get_cached(std::span<const Bytes> keys, const Visitor& visit) const override {
    // A replacement writes while it holds the mutex.
    const std::shared_lock lock(mutex_, std::try_to_lock);
    if (!lock) return Errc::busy;
    const bool is_short = page_cache_ && keys.size() <= page_cache_keys_max;
    return look_up_all(keys, is_short ? Reach::page_cache : Reach::block_cache, visit);
  }

  Result<void> skip_scan(const Range& range, const Visitor& visit,
                         const Skip& skip) const override {
    std::shared_lock<util::SharedMutex> hold;
    std::optional<rocksdb::ManagedSnapshot> moment;
    std::optional<MapScan> at;
    {
      const std::shared_lock lock(mutex_);
      if (is_quarantined_) return set_aside();
      hold = database_->hold();
      std::optional<storage::SharedGaps::Search> search;
      if (!range.descending) search.emplace(readers_gaps_, storage::start_of(generation_, range));
      if (range.before) moment.emplace(database_->get());
      at.emplace(*database_, generation_, range, moment ? moment->snapshot() : nullptr, nullptr,
                 search ? &*search : nullptr);
      if (moment) {
        const Result<bool> goes_on = look_up(*range.before, moment->snapshot(), Reach::disk, visit);
        if (!goes_on) return goes_on.error();
        if (!*goes_on) return {};
      }
    }
    return database_->result_of(visit_all(*std::move(at), visit, skip));
  }

  Result<std::vector<MetaRecord>> load_meta() const override {
    std::vector<MetaRecord> records;
    const Status read =
        visit_all({*database_, storage::libraft_records, {}}, [&](BytesView key, BytesView value) {
          records.push_back({Bytes(key), Bytes(value)});
          return true;
        });
    if (!read.ok()) return database_->error_of(read);
    return records;
  }

  Index durable_index() const override { return database_->durable(); }

  void request_durable(Index upto) override {
    if (database_->durable() < upto) database_->request_flush({applied_});
  }

  std::optional<Error> damage() const override { return database_->damage(); }

  Result<void> quarantine() override {
    {
      const std::lock_guard lock(mutex_);
      is_quarantined_ = true;
    }
    found_.Reset();
    staged_.clear();
    failure_.reset();
    // A restart in the middle of healing must not replace the files that were kept.
    if (applied_ == 0 && !damage()) return {};
    if (auto started = database_->start_anew(); !started) return started;
    applied_ = 0;
    const std::lock_guard lock(mutex_);
    generation_ = storage::generations[0];
    return {};
  }

  void request_compaction() override { database_->request_compaction(); }
  bool is_compacting() const override { return database_->is_compacting(); }

 private:
  class DiskReplacement final : public Replacement {
   public:
    // First what an interrupted replacement may have left: it takes the space that this one needs.
    explicit DiskReplacement(DiskMap& map)
        : map_(map),
          generation_(storage::generations[map.generation_ == storage::generations[0] ? 1 : 0]),
          begun_(map.begin_writing()),
          status_(begun_ ? map.database_->drop_files(generation_) : Status()) {
      // Only if need be: a file with that tombstone overlaps all new ones, which are then merged.
      const MapScan left(*map.database_, generation_, {});
      const bool is_empty = !left.valid() && left.status().ok();
      if (status_.ok() && !is_empty) status_ = erase_all(generation_, batch_);
    }

    Result<void> add(BytesView key, BytesView value) override {
      if (!btree::is_storable(key, value)) return btree::too_large(key, value);
      key_.assign(generation_).append(key);
      if (status_.ok()) status_ = batch_.Put(key_, to_slice(value));
      if (batch_.GetDataSize() < load_batch_bytes) return {};
      const auto written = write();
      return written ? map_.database_->check_space() : written;
    }

    Result<void> finish(Index applied, std::span<const MetaRecord> meta) override {
      if (auto written = write(); !written) return written;
      if (auto flushed = map_.database_->flush(); !flushed) return flushed;
      if (status_.ok()) status_ = erase_all(storage::libraft_records, batch_);
      if (status_.ok()) status_ = add_records(applied, meta, batch_);
      if (status_.ok()) status_ = erase_all(map_.generation_, batch_);
      if (status_.ok()) status_ = batch_.Put(to_slice(storage::present_key), to_slice(generation_));
      return map_.switch_to(generation_, applied, [this] { return write(); });
    }

   private:
    Result<void> write() {
      if (!begun_) return begun_;
      if (!status_.ok()) return map_.database_->error_of(status_);
      auto written = map_.database_->write(batch_);
      batch_.Clear();
      return written;
    }

    DiskMap& map_;
    const BytesView generation_;
    const Result<void> begun_;
    rocksdb::WriteBatch batch_;
    Status status_;
    Bytes key_;
  };

  // A replica commits or restores only if its log continues this state or that of the snapshot.
  Result<void> begin_writing() {
    if (!database_->is_read_only()) return {};
    found_.Reset();
    const std::lock_guard lock(mutex_);
    return database_->begin_writing();
  }

  /// Under the mutex.
  Result<void> look_up_all(std::span<const Bytes> keys, Reach reach, const Visitor& visit) const {
    if (is_quarantined_) return set_aside();
    std::optional<rocksdb::ManagedSnapshot> moment;
    if (keys.size() > 1) moment.emplace(database_->get());
    for (const Bytes& key : keys) {
      const Result<bool> goes_on =
          look_up(key, moment ? moment->snapshot() : nullptr, reach, visit);
      if (!goes_on) return goes_on.error();
      if (!*goes_on) break;
    }
    return {};
  }

  /// What the visitor says; true if the key is absent. Under the mutex.
  Result<bool> look_up(BytesView key, const rocksdb::Snapshot* moment, Reach reach,
                       const Visitor& visit) const {
    const Bytes record = Bytes(generation_).append(key);
    rocksdb::PinnableSlice bytes;
    Status status;
    const auto read = [&](rocksdb::ReadTier tier) {
      rocksdb::ReadOptions options;
      options.snapshot = moment;
      options.read_tier = tier;
      bytes.Reset();
      status = (*database_)->Get(options, (*database_)->DefaultColumnFamily(), record, &bytes);
    };
    const auto try_read = [&read](rocksdb::ReadTier tier) {
      return PageCacheReads::without_waiting([&read, tier] { read(tier); });
    };
    if (reach == Reach::disk) {
      read(rocksdb::kReadAllTier);
    } else {
      // Even in this tier, RocksDB 7.8 reads the partitions of an index from the file.
      if (!try_read(rocksdb::kBlockCacheTier)) return Errc::busy;
      // For a table that is not open, RocksDB reports success with an empty value.
      if (status.ok() && bytes.empty()) return Errc::busy;
      const bool goes_on =
          status.IsIncomplete() && reach == Reach::page_cache && page_cache_->is_available();
      if (goes_on && !try_read(rocksdb::kReadAllTier)) return Errc::busy;
      // get() meets an error again, and reports it.
      if (!status.ok() && !status.IsNotFound()) return Errc::busy;
    }
    if (status.IsNotFound()) return true;
    if (!status.ok()) return database_->error_of(status);
    return visit(key, to_view(bytes));
  }

  static Status visit_all(MapScan&& at, const Visitor& visit, const Skip& skip = {}) {
    while (at.valid()) {
      if (visit(at.key(), at.value())) {
        at.next();
      } else if (const auto after = skip ? skip() : std::nullopt) {
        at.move_after(*after);
      } else {
        break;
      }
    }
    return at.status();
  }

  // What is staged is not what the entries asked for, and no later commit may pretend so. Nor can
  // they be applied again, so a shortage is no pause here: the next start replays them.
  void fail(const Status& status) {
    if (!status.ok() && !failure_) fail(database_->error_of(status));
  }
  Error fail(Error error) {
    if (error.code == Errc::storage_full) error.code = Errc::machine_failed;
    failure_ = error;
    return error;
  }

  // No reader looks for keys of one generation when the other one has taken its place.
  template <class Write>
  Result<void> switch_to(BytesView generation, Index applied, Write write) {
    const BytesView old = generation_;
    {
      const std::lock_guard lock(mutex_);
      if (auto written = write(); !written) return written;
      generation_ = generation;
      is_quarantined_ = false;
      readers_gaps_.clear();
    }
    found_.Reset();
    staged_.clear();
    failure_.reset();
    applied_ = applied.value;
    // After storage_full the caller would continue with the old content, which is gone.
    if (auto flushed = database_->flush(); !flushed) return fail(flushed.error());
    if (database_->durable() < applied) {
      return fail(database_->error_of(Status::IOError("the restored state is not in the files")));
    }
    // Else the old files go when others are merged with them, which may be never.
    const rocksdb::Slice begin = to_slice(old);
    const Bytes last = storage::end_of(old);
    const rocksdb::Slice end = to_slice(last);
    rocksdb::experimental::SuggestCompactRange(database_->get(), &begin, &end)
        .PermitUncheckedError();
    return {};
  }

  const std::shared_ptr<MapDatabase> database_;
  const std::optional<PageCacheReads> page_cache_;  // If the database was opened on its files().

  // Set by the writer under the mutex, so that the writer reads it without and others with it.
  mutable util::SharedMutex mutex_;
  BytesView generation_;
  bool is_quarantined_ = false;
  mutable storage::SharedGaps readers_gaps_;

  // The writer's own.
  storage::StagedChanges staged_;
  std::optional<Error> failure_;  // The first one since the last commit or replacement.
  Bytes key_;                     // A buffer for a key with its generation.
  rocksdb::PinnableSlice found_;  // What find() has returned last.
  std::uint64_t erased_ = 0;      // Since the last commit.

  std::atomic<std::uint64_t> applied_;
  storage::SpaceReclaimer reclaimer_{*database_};
};

Result<std::unique_ptr<DurableMap>> make_disk_map(const std::shared_ptr<MapDatabase>& database,
                                                  const std::optional<PageCacheReads>& page_cache) {
  Bytes generation;
  const Status status = (*database)->Get({}, to_slice(storage::present_key), &generation);
  if (!status.ok() && !status.IsNotFound()) return database->error_of(status);
  const std::size_t present = generation == storage::generations[1] ? 1 : 0;
  return std::unique_ptr<DurableMap>(
      std::make_unique<DiskMap>(database, storage::generations[present], page_cache));
}

}  // namespace

Result<std::unique_ptr<DurableMap>> storage::map_over(
    const std::shared_ptr<MapDatabase>& database) {
  return make_disk_map(database, std::nullopt);
}

Result<std::unique_ptr<DurableMap>> open_disk_map(const std::string& folder,
                                                  const DiskMapOptions& options) {
  const PageCacheReads page_cache;
  const auto database = MapDatabase::open(folder, options, page_cache.files());
  if (!database) return database.error();
  return make_disk_map(*database, page_cache);
}

Result<Index> verify_disk_map(const std::string& folder, OrderedMap::Tally tally) {
  const auto database = MapDatabase::open_to_verify(folder);
  if (!database) return database.error();
  if (!*database) return Index{};
  const auto map = storage::map_over(*database);
  if (!map) return map.error();
  const auto capture = (*map)->capture(std::move(tally));
  for (;;) {
    const Result<Bytes> slice = capture->read(load_batch_bytes);
    if (!slice) return (*map)->damage().value_or(slice.error());
    if (slice->empty()) return (*map)->durable_index();
  }
}

}  // namespace raft
