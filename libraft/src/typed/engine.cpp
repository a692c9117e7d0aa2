#include <libraft/detail/engine.hpp>

#include <utility>

#include "typed/store.hpp"

namespace raft::detail {

WatchedRun::WatchedRun(typed::Store& store, Watch& watch) : store_(store) {
  watch.run = std::make_shared<std::shared_ptr<Notifier>>(watch.notifier);
  store_.records.watcher = watch.run;
}

WatchedRun::~WatchedRun() { store_.records.watcher.reset(); }

// --- in memory: queries see each write at once ---

MemoryEngine::MemoryEngine(const Schema& schema, void* state)
    : map_(make_memory_map()),
      store_(std::make_unique<typed::Store>(schema, state, *map_, false)) {}

MemoryEngine::~MemoryEngine() = default;

Bytes MemoryEngine::apply(const AppliedEntry& entry) {
  Bytes reply = store_->apply(entry);
  store_->records.watches.notify();
  return reply;
}

void MemoryEngine::on_time(const AppliedEntry& entry) {
  store_->on_time(entry);
  store_->records.watches.notify();
}

std::optional<Deadline> MemoryEngine::next_deadline() const { return store_->next_deadline(); }
std::unique_ptr<SnapshotReader> MemoryEngine::capture() { return map_->capture(); }

Result<void> MemoryEngine::restore(SnapshotReader& snapshot) {
  return store_->restore(snapshot, {}, {});
}

// --- on disk: queries see a write after its commit ---

DiskEngine::DiskEngine(const Schema& schema, void* state, std::unique_ptr<DurableMap> map)
    : map_(std::move(map)), store_(std::make_unique<typed::Store>(schema, state, *map_, true)) {
  Result<void> adopted;
  const Result<void> read = map_->scan({}, [&](BytesView key, BytesView value) {
    adopted = store_->adopt(key, value);
    return false;
  });
  adopted.value();
  // load_meta() reports this, so that the replica can heal.
  if (!read) failure_ = read.error();
}

DiskEngine::~DiskEngine() = default;

Bytes DiskEngine::apply(const AppliedEntry& entry) try {
  return store_->apply(entry);
} catch (...) {
  blame_disk_or_rethrow();
  return {};
}

void DiskEngine::on_time(const AppliedEntry& entry) try { store_->on_time(entry); } catch (...) {
  blame_disk_or_rethrow();
}

// A row that the disk cannot read looks absent, and Table::at() then throws. The commit reports the
// damage instead, so that the replica can heal.
void DiskEngine::blame_disk_or_rethrow() {
  if (!failure_) failure_ = map_->damage();
  if (!failure_) throw;
}

Result<void> DiskEngine::commit(Index applied, std::span<const MetaRecord> meta) {
  if (failure_) return *failure_;
  Result<void> committed = map_->commit(applied, meta);
  // A query that runs before the commit succeeds has missed the staged writes.
  if (std::exchange(is_commit_pending_, !committed)) store_->records.watches.touch_all();
  if (committed) store_->records.watches.notify();
  return committed;
}

Result<void> DiskEngine::restore(SnapshotReader& snapshot, Index applied,
                                 std::span<const MetaRecord> meta) {
  Result<void> restored = store_->restore(snapshot, applied, meta);
  if (restored) failure_.reset();
  return restored;
}

Result<std::vector<MetaRecord>> DiskEngine::load_meta() {
  if (failure_) return *failure_;
  return map_->load_meta();
}

Result<void> DiskEngine::quarantine_state() {
  store_->reset(0);
  failure_.reset();
  return map_->quarantine();
}

std::unique_ptr<SnapshotReader> DiskEngine::capture_for_digest() {
  return OrderedMap::capture(map_->verifying_view(), {});
}

std::optional<Deadline> DiskEngine::next_deadline() const { return store_->next_deadline(); }
std::unique_ptr<SnapshotReader> DiskEngine::capture() { return map_->capture(); }
Index DiskEngine::durable_index() const { return map_->durable_index(); }
void DiskEngine::request_durable(Index upto) { map_->request_durable(upto); }
std::optional<Error> DiskEngine::damage() const { return map_->damage(); }
bool DiskEngine::has_prior_state() const { return false; }

}  // namespace raft::detail
