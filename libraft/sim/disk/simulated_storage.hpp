// The logs of one simulated process, on a disk that takes its time and may fail.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "core/random.hpp"
#include "replica/ports.hpp"
#include "sim/checkers/disk_view.hpp"
#include "sim/disk/disk.hpp"
#include "sim/world/effects.hpp"
#include "sim/world/events.hpp"
#include "storage/log_store.hpp"

namespace raft::sim {

/// The present behaviour of a disk, which several nodes may share.
struct DiskWeather {
  std::uint64_t slow = 0;  ///< In permille: a write or sync takes up to a second.
  Duration stalled_until{0};
  bool is_full = false;  ///< Nearly: proposals are refused.
  bool is_shared = false;
  Duration latency_min{0};
  Duration slow_latency{0};  ///< Unless 0, what each slow one takes.

  /// Of the next write or sync.
  Duration latency(Duration now, core::Random& random, Effects& effects) const;
  /// Ends all faults of the disk.
  void clear() { *this = DiskWeather{0, Duration{0}, false, is_shared}; }
};

/// Knows what one node's disk holds, and which writes are not synced, so that after a power cut the
/// checkers know what must be there.
class Ledger {
 public:
  void wrote(GroupId group, const PersistWork& work) { unsynced_.push_back({group, work, {}}); }
  void wrote(GroupId group, const SnapshotMeta& base) { unsynced_.push_back({group, {}, base}); }
  void erased(GroupId group) { unsynced_.push_back({group, {}, {}, true}); }
  /// All writes are durable.
  void synced();
  /// The last writes are lost.
  void lost(std::size_t writes);

  using Views = std::map<GroupId, DiskView>;
  Views& views() { return views_; }
  DiskView& view(GroupId group) { return views_[group]; }
  const DiskView& view(GroupId group) const { return views_[group]; }

 private:
  struct Write {
    GroupId group;
    PersistWork work;
    std::optional<SnapshotMeta> compaction;
    bool erases = false;
  };

  mutable Views views_;         ///< Empty where a group has not run yet.
  std::deque<Write> unsynced_;  ///< As the engine has them.
};

/// Hears of the writes to the logs of a process.
class LogWatch {
 public:
  virtual ~LogWatch() = default;
  /// More entries are durable.
  virtual void log_synced() = 0;
  /// A write or sync has failed; the group hears of it next.
  virtual void log_failed(GroupId group) = 0;
  /// The group could not read its entries from `first` on.
  virtual void log_unread(GroupId group, Index first) = 0;
};

/// The storage thread of a process, for all groups: several batches share one sync. A crash may
/// come before the write, between write and sync, and between sync and confirmation.
class SimulatedStorageThread {
 public:
  struct Ports {
    Events& events;
    Loop& loop;
    Disk& disk;
    const std::shared_ptr<DiskWeather>& weather;  ///< Of the disk that the node is on then.
    Ledger& ledger;
    core::Random& random;
    Effects& effects;
    LogWatch& watch;
  };
  struct Item {
    GroupId group;
    storage::KvBatch batch;
    bool syncs = false;
    PersistWork work;
    std::optional<SnapshotMeta> compaction;
    replica::Storage::Done done;
  };

  explicit SimulatedStorageThread(const Ports& ports) : ports_(ports) {}

  void submit(Item item);
  /// A sync has failed that a real node would have left to this thread.
  void fail(const Error& error) { final_error_ = error; }
  std::optional<Error> shortage() const;
  bool waits_for_space() const { return waits_for_space_; }
  storage::Space space() const { return {ports_.disk.faults().free_bytes()}; }
  LogWatch& watch() { return ports_.watch; }

 private:
  struct Confirmation {
    GroupId group;
    replica::Storage::Done done;
    replica::Storage::Written written;
  };

  Duration latency();
  void write_some();
  /// False: the disk is full, and the write is repeated later.
  bool write_to_engine(Item& item);
  void sync_written();
  Result<void> sync();
  void confirm(std::vector<Item> items, const Result<void>& result);
  void confirm_next();

  Ports ports_;
  std::deque<Item> queue_;
  std::size_t to_write_ = 0;   ///< Of the queue, under one sync.
  std::vector<Item> written_;  ///< To the engine, and not yet synced.
  bool is_busy_ = false;
  bool waits_for_space_ = false;
  std::optional<Error> final_error_;  ///< Each group gets it once. A second sync may lie.
  std::set<GroupId> told_;
  std::deque<Confirmation> confirming_;
  Duration last_told_{0};  ///< Batches are confirmed in their order.
};

/// The log of one group.
class SimulatedStorage final : public replica::Storage {
 public:
  SimulatedStorage(GroupId group, storage::LogStore& store, SimulatedStorageThread& thread,
                   std::uint64_t ballast_bytes = 0)
      : group_(group), store_(store), thread_(thread), ballast_bytes_(ballast_bytes) {}

  void write(const PersistWork& work, Done done) override;
  void compact(const SnapshotMeta& base, Done done) override;
  Result<std::vector<EntryPtr>> read(Index first, Index last, std::size_t bytes_max) const override;
  std::optional<Error> shortage() const override { return thread_.shortage(); }
  bool waits_for_space() const override { return thread_.waits_for_space(); }
  storage::Space space() const override { return thread_.space(); }
  Duration time_to_write(std::uint64_t bytes) const override {
    return storage::time_to_grow(bytes + ballast_bytes_);
  }

 private:
  const GroupId group_;
  storage::LogStore& store_;
  SimulatedStorageThread& thread_;
  const std::uint64_t ballast_bytes_;  ///< See Profile::ballast_bytes.
};

/// The engine for the erasure of one group, whose batch the ledger must know of.
class ErasingEngine final : public storage::KvEngine {
 public:
  ErasingEngine(GroupId group, storage::KvEngine& engine, Ledger& ledger)
      : group_(group), engine_(engine), ledger_(ledger) {}

  Result<void> write(const storage::KvBatch& batch, bool sync) override;
  Result<std::optional<Bytes>> get(BytesView key) const override { return engine_.get(key); }
  Result<void> scan(const storage::KeyRange& range, const Visit& visit) const override {
    return engine_.scan(range, visit);
  }
  Result<void> resume() override { return engine_.resume(); }

 private:
  const GroupId group_;
  storage::KvEngine& engine_;
  Ledger& ledger_;
};

/// The log for the checkers: reads succeed even while the script lets them fail.
class WatchedLog final : public replica::Storage {
 public:
  WatchedLog(storage::LogStore& store, Disk& disk) : store_(store), disk_(disk) {}

  void write(const PersistWork&, Done) override {}
  void compact(const SnapshotMeta&, Done) override {}
  Result<std::vector<EntryPtr>> read(Index first, Index last, std::size_t bytes_max) const override;
  std::optional<Error> shortage() const override { return std::nullopt; }
  /// Recovers the log as a start does. Nothing may have been staged yet.
  Result<RecoveredLog> recover() const;

 private:
  template <class Read>
  auto undisturbed(Read read) const;

  storage::LogStore& store_;
  Disk& disk_;
};

/// How long the jobs of all workers take.
struct JobWeather {
  core::Random random;
  bool are_prompt = false;  ///< Otherwise some take up to 300 ms.
};

class SimulatedWorker final : public replica::Worker {
 public:
  SimulatedWorker(Loop& loop, JobWeather& weather) : loop_(loop), weather_(weather) {}

  void run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) override;

 private:
  Duration latency();

  Loop& loop_;
  JobWeather& weather_;
};

}  // namespace raft::sim
