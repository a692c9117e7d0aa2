#include "node/group_ports.hpp"

#include <future>
#include <utility>

namespace raft::node {

void Confirmations::add(replica::Storage::Done done, replica::Storage::Written written) {
  {
    const util::MutexLock lock(mutex_);
    waiting_.emplace_back(std::move(done), std::move(written));
    if (waiting_.size() > 1) return;
  }
  strand_.post([this, alive = alive_] {
    if (!alive.expired()) deliver();
  });
}

void Confirmations::deliver() {
  decltype(waiting_) due;
  {
    const util::MutexLock lock(mutex_);
    due.swap(waiting_);
  }
  for (auto& [done, written] : due) done(written);
}

void LogStorage::write(const PersistWork& work, Done done) {
  storage::KvBatch batch;
  store_.stage(work, batch);
  submit(std::move(batch), true, std::move(done));
}

void LogStorage::compact(const SnapshotMeta& base, Done done) {
  storage::KvBatch batch;
  store_.stage_compaction(base, batch);
  submit(std::move(batch), false, std::move(done));
}

void LogStorage::submit(storage::KvBatch batch, bool sync, Done done) {
  thread_.submit(
      std::move(batch), sync,
      [&to = confirmations_, done = std::move(done)](const storage::Written& written) mutable {
        to.add(std::move(done), {written.result, written.took});
      });
}

Result<std::vector<EntryPtr>> LogStorage::read(Index first, Index last,
                                               std::size_t bytes_max) const {
  return store_.read(first, last, bytes_max);
}

Result<void> SharedEngine::write(const storage::KvBatch& batch, bool sync) {
  if (thread_.waits_for_space()) return thread_.shortage().value_or(Error{Errc::storage_full, {}});
  std::promise<Result<void>> promise;
  thread_.submit(batch, sync, [&promise](const storage::Written& written) {
    promise.set_value(written.result);
  });
  return promise.get_future().get();
}

void PoolWorker::run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) {
  const auto task = tasks_.insert(tasks_.end(), {std::move(job), std::move(done)});
  pool_.run([this, task] {
    task->job();
    strand_.post([this, task, alive = alive_] {
      if (alive.expired()) return;
      std::list<Task> ended;
      ended.splice(ended.end(), tasks_, task);
      task->done();
    });
  });
}

}  // namespace raft::node
