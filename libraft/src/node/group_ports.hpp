// The ports of a replica in production: the node's storage thread and workers.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/call.hpp"
#include "node/workers.hpp"
#include "replica/ports.hpp"
#include "storage/kv_engine.hpp"
#include "storage/log_store.hpp"
#include "storage/rocks/storage_thread.hpp"
#include "util/mutex.hpp"

namespace raft::node {

/// Expired once its target has stopped. Results of other threads check it, on the strand.
using Alive = std::weak_ptr<const void>;

/// Brings the results of writes from the storage thread to the strand, those of all groups at once.
class Confirmations {
 public:
  Confirmations(Strand strand, Alive alive)
      : strand_(std::move(strand)), alive_(std::move(alive)) {}

  /// Any thread.
  void add(replica::Storage::Done done, replica::Storage::Written written);

 private:
  void deliver();

  Strand strand_;
  const Alive alive_;
  util::Mutex mutex_;
  std::vector<std::pair<replica::Storage::Done, replica::Storage::Written>> waiting_
      RAFT_GUARDED_BY(mutex_);
};

/// Stages batches on the strand and writes them on the storage thread: a slow disk must delay
/// neither heartbeats nor other groups.
class LogStorage final : public replica::Storage {
 public:
  LogStorage(Confirmations& confirmations, storage::LogStore& store, storage::StorageThread& thread)
      : confirmations_(confirmations), store_(store), thread_(thread) {}

  void write(const PersistWork& work, Done done) override;
  void compact(const SnapshotMeta& base, Done done) override;
  Result<std::vector<EntryPtr>> read(Index first, Index last, std::size_t bytes_max) const override;
  std::optional<Error> shortage() const override { return thread_.shortage(); }
  bool waits_for_space() const override { return thread_.waits_for_space(); }
  storage::Space space() const override { return thread_.space(); }
  void store_is_full() override { thread_.store_is_full(); }

 private:
  void submit(storage::KvBatch batch, bool sync, Done done);

  Confirmations& confirmations_;
  storage::LogStore& store_;
  storage::StorageThread& thread_;
};

/// The engine for writes that block their caller, beside those of other groups: both go through the
/// storage thread.
class SharedEngine final : public storage::KvEngine {
 public:
  SharedEngine(storage::KvEngine& engine, storage::StorageThread& thread)
      : engine_(engine), thread_(thread) {}

  Result<void> write(const storage::KvBatch& batch, bool sync) override;
  Result<std::optional<Bytes>> get(BytesView key) const override { return engine_.get(key); }
  Result<void> scan(const storage::KeyRange& range, const Visit& visit) const override {
    return engine_.scan(range, visit);
  }
  Result<void> resume() override { return engine_.resume(); }

 private:
  storage::KvEngine& engine_;
  storage::StorageThread& thread_;
};

/// Keeps the functions that it is given: what they hold may use parts of the node, which ends
/// before the executor does.
class PoolWorker final : public replica::Worker {
 public:
  PoolWorker(Strand strand, Alive alive, Workers& pool)
      : strand_(std::move(strand)), alive_(std::move(alive)), pool_(pool) {}

  void run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) override;

 private:
  struct Task {
    util::UniqueFunction<void()> job;
    util::UniqueFunction<void()> done;
  };

  Strand strand_;
  const Alive alive_;
  Workers& pool_;  ///< Joined before this ends.
  std::list<Task> tasks_;
};

}  // namespace raft::node
