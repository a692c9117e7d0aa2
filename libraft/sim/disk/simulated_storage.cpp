#include "sim/disk/simulated_storage.hpp"

#include <algorithm>
#include <utility>

namespace raft::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr Duration space_retry = milliseconds(20);

Duration micros(core::Random& random, std::uint64_t low, std::uint64_t high) {
  return microseconds(random.between(low, high));
}

}  // namespace

// --- ledger ---

void Ledger::synced() {
  for (const Write& write : unsynced_) {
    DiskView& view = views_[write.group];
    if (write.erases) {
      view.erased();
      continue;
    }
    write.compaction ? view.compacted(*write.compaction) : view.synced(write.work);
  }
  unsynced_.clear();
}

void Ledger::lost(std::size_t writes) {
  for (; writes > 0 && !unsynced_.empty(); --writes) unsynced_.pop_back();
}

// --- storage ---

Duration DiskWeather::latency(Duration now, core::Random& random, Effects& effects) const {
  const bool is_slow = slow > 0 && random.between(0, 1000) < slow;
  Duration stall{0};
  if (stalled_until > now) {
    effects.hit(Fault::stalled_disk);
    stall = stalled_until - now;
  }
  if (is_slow) effects.hit(Fault::slow_disk);
  if (is_shared && (is_slow || stall > Duration{0})) effects.hit(Fault::shared_disk);
  if (is_slow && slow_latency > Duration{0}) return latency_min + stall + slow_latency;
  return latency_min + stall +
         (is_slow ? micros(random, 20'000, 1'000'000) : micros(random, 50, 1'500));
}

Duration SimulatedStorageThread::latency() {
  return ports_.weather->latency(ports_.events.now(), ports_.random, ports_.effects);
}

void SimulatedStorageThread::submit(Item item) {
  queue_.push_back(std::move(item));
  if (std::exchange(is_busy_, true)) return;
  const Duration delay = latency();
  ports_.loop.elsewhere(delay, [this] { write_some(); });
}

bool SimulatedStorageThread::write_to_engine(Item& item) {
  storage::KvEngine& engine = ports_.disk.engine();
  if (item.batch.empty()) return true;
  const Result<void> written = engine.write(item.batch, false);
  if (!written && written.code() == Errc::storage_full) {
    ports_.effects.hit(Fault::no_space);
    return false;
  }
  // Any other error stays with the engine: the sync will report it.
  if (!written) return true;
  if (item.compaction) {
    ports_.ledger.wrote(item.group, *item.compaction);
  } else {
    ports_.ledger.wrote(item.group, item.work);
  }
  return true;
}

void SimulatedStorageThread::write_some() {
  if (to_write_ == 0) to_write_ = ports_.random.between(1, queue_.size() + 1);
  while (to_write_ > 0) {
    if (!write_to_engine(queue_.front())) {
      waits_for_space_ = true;
      ports_.loop.elsewhere(space_retry, [this] {
        static_cast<void>(ports_.disk.engine().resume());
        write_some();
      });
      return;
    }
    --to_write_;
    written_.push_back(std::move(queue_.front()));
    queue_.pop_front();
  }
  waits_for_space_ = false;
  const Duration delay = latency();
  ports_.loop.elsewhere(delay, [this] { sync_written(); });
}

void SimulatedStorageThread::sync_written() {
  const bool syncs =
      std::any_of(written_.begin(), written_.end(), [](const Item& item) { return item.syncs; });
  const Result<void> result = syncs ? sync() : ports_.disk.engine().write({}, false);
  std::vector<Item> written = std::exchange(written_, {});
  is_busy_ = !queue_.empty();
  if (is_busy_) {
    const Duration delay = latency();
    ports_.loop.elsewhere(delay, [this] { write_some(); });
  }
  confirm(std::move(written), result);
}

// The process believes a sync that lies; the ledger does not.
Result<void> SimulatedStorageThread::sync() {
  SimulatedEngine& engine = ports_.disk.engine();
  const Result<void> result = engine.write({}, true);
  if (!result || engine.do_syncs_lie()) return result;
  ports_.ledger.synced();
  ports_.watch.log_synced();
  return result;
}

// Confirms batches later, together or one by one, but in order: also when a paused process
// continues and finds them all due.
void SimulatedStorageThread::confirm(std::vector<Item> items, const Result<void>& result) {
  const Duration now = ports_.events.now();
  const Duration later = now + micros(ports_.random, 0, 200);
  last_told_ = std::max(last_told_, later);
  if (!result) final_error_ = result.error();
  for (Item& item : items) {
    const Duration delay = last_told_ - now;
    const bool is_news = final_error_ && told_.insert(item.group).second;
    confirming_.push_back({item.group,
                           std::move(item.done),
                           {is_news ? *final_error_ : result, milliseconds(1) + delay}});
    ports_.loop.after(delay, [this] { confirm_next(); });
    last_told_ += microseconds(ports_.random.between(0, 5) == 0 ? 300 : 1);
  }
}

void SimulatedStorageThread::confirm_next() {
  Confirmation next = std::move(confirming_.front());
  confirming_.pop_front();
  if (!next.written.result) ports_.watch.log_failed(next.group);
  next.done(next.written);
}

std::optional<Error> SimulatedStorageThread::shortage() const {
  const bool is_full_of_log = ports_.disk.faults().has_size() && space().is_short();
  if (!ports_.weather->is_full && !is_full_of_log && !waits_for_space_) return std::nullopt;
  return Error{Errc::storage_full, "the simulated disk is full"};
}

// --- one group ---

void SimulatedStorage::write(const PersistWork& work, Done done) {
  SimulatedStorageThread::Item item;
  item.group = group_;
  store_.stage(work, item.batch);
  item.syncs = true;
  item.work.hard_state = work.hard_state;
  item.work.base = work.base;
  item.work.entries = work.entries;
  item.done = std::move(done);
  thread_.submit(std::move(item));
}

void SimulatedStorage::compact(const SnapshotMeta& base, Done done) {
  SimulatedStorageThread::Item item;
  item.group = group_;
  store_.stage_compaction(base, item.batch);
  item.compaction = base;
  item.done = std::move(done);
  thread_.submit(std::move(item));
}

Result<std::vector<EntryPtr>> SimulatedStorage::read(Index first, Index last,
                                                     std::size_t bytes_max) const {
  auto entries = store_.read(first, last, bytes_max);
  if (!entries) thread_.watch().log_unread(group_, first);
  return entries;
}

Result<void> ErasingEngine::write(const storage::KvBatch& batch, bool sync) {
  if (const Result<void> written = engine_.write(batch, false); !written) return written;
  ledger_.erased(group_);
  const Result<void> synced = engine_.write({}, sync);
  if (synced && sync) ledger_.synced();
  return synced;
}

template <class Read>
auto WatchedLog::undisturbed(Read read) const {
  disk_.faults().set_observed(true);
  auto result = read();
  disk_.faults().set_observed(false);
  return result;
}

Result<std::vector<EntryPtr>> WatchedLog::read(Index first, Index last,
                                               std::size_t bytes_max) const {
  return undisturbed([&] { return store_.read(first, last, bytes_max); });
}

Result<RecoveredLog> WatchedLog::recover() const {
  return undisturbed([&] { return store_.recover(); });
}

// --- worker ---

Duration SimulatedWorker::latency() {
  const bool is_late = weather_.random.between(0, 30) == 0 && !weather_.are_prompt;
  return is_late ? micros(weather_.random, 5'000, 150'000) : micros(weather_.random, 20, 1'500);
}

void SimulatedWorker::run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) {
  const Duration until_run = latency();
  const Duration until_done = latency();
  loop_.elsewhere(until_run, [this, until_done, job = std::move(job),
                              done = std::move(done)]() mutable {
    job();
    // The job's objects live until `done` has run.
    loop_.after(until_done, [job = std::move(job), done = std::move(done)]() mutable { done(); });
  });
}

}  // namespace raft::sim
