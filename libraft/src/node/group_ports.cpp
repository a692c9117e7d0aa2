#include "node/group_ports.hpp"

#include <boost/asio/post.hpp>
#include <future>
#include <utility>

namespace raft::node {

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
  ++unconfirmed_;
  thread_.submit(std::move(batch), sync,
                 [this, strand = strand_, alive = alive_,
                  done = std::move(done)](const storage::Written& written) mutable {
                   boost::asio::post(strand, [this, alive, done = std::move(done),
                                              written = replica::Storage::Written{
                                                  written.result, written.took}]() mutable {
                     if (alive.expired()) return;
                     --unconfirmed_;
                     if (!is_closed_) done(written);
                   });
                 });
}

// Without writes of its own it does not queue: on a full disk those of other groups wait for space.
void LogStorage::after_writes(util::UniqueFunction<void()> then) {
  auto post = [strand = strand_, alive = alive_,
               then = std::move(then)](const storage::Written&) mutable {
    boost::asio::post(strand, [alive, then = std::move(then)]() mutable {
      if (!alive.expired()) then();
    });
  };
  if (unconfirmed_ == 0) return post({});
  thread_.submit({}, false, std::move(post));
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
    boost::asio::post(strand_, [this, task, alive = alive_] {
      if (alive.expired()) return;
      std::list<Task> ended;
      ended.splice(ended.end(), tasks_, task);
      if (!idle_) return task->done();
      if (tasks_.empty()) idle_();
    });
  });
}

void PoolWorker::close(util::UniqueFunction<void()> idle) {
  idle_ = std::move(idle);
  if (tasks_.empty()) idle_();
}

}  // namespace raft::node
