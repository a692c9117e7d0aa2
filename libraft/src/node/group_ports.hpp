// The ports of a replica in production: the node's storage thread and workers.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>

#include "node/call.hpp"
#include "node/workers.hpp"
#include "replica/ports.hpp"
#include "storage/kv_engine.hpp"
#include "storage/log_store.hpp"
#include "storage/storage_thread.hpp"

namespace raft::node {

/// Expired once its target has stopped. Results of other threads check it, on the strand.
using Alive = std::weak_ptr<const void>;

/// Stages batches on the strand and writes them on the storage thread: a slow disk must delay
/// neither heartbeats nor other groups.
class LogStorage final : public replica::Storage {
 public:
  LogStorage(Strand strand, Alive alive, storage::LogStore& store, storage::StorageThread& thread)
      : strand_(std::move(strand)), alive_(std::move(alive)), store_(store), thread_(thread) {}

  void write(const PersistWork& work, Done done) override;
  void compact(const SnapshotMeta& base, Done done) override;
  Result<std::vector<EntryPtr>> read(Index first, Index last, std::size_t bytes_max) const override;
  std::optional<Error> shortage() const override { return thread_.shortage(); }

  /// Confirms no more writes.
  void close() { is_closed_ = true; }
  /// Posts `then` to the strand once all writes of this group have ended.
  void after_writes(util::UniqueFunction<void()> then);

 private:
  void submit(storage::KvBatch batch, bool sync, Done done);

  Strand strand_;
  const Alive alive_;
  storage::LogStore& store_;
  storage::StorageThread& thread_;
  bool is_closed_ = false;
  std::size_t unconfirmed_ = 0;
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
  /// Calls no `done` any more, but `idle` once no job is left, perhaps before the call returns.
  void close(util::UniqueFunction<void()> idle);

 private:
  struct Task {
    util::UniqueFunction<void()> job;
    util::UniqueFunction<void()> done;
  };

  Strand strand_;
  const Alive alive_;
  Workers& pool_;  ///< Joined before this ends.
  std::list<Task> tasks_;
  util::UniqueFunction<void()> idle_;  ///< Set by close().
};

}  // namespace raft::node
