// The compiled part of the machines in <libraft/typed/machine.hpp>.
#pragma once

#include <libraft/detail/schema.hpp>
#include <libraft/notifier.hpp>
#include <libraft/ordered_map.hpp>

namespace raft::detail {

/// Belongs to one call of read_when(). The machine keeps only weak pointers to it, so that the
/// caller's thread needs no lock to leave, and the machine may be destroyed first.
struct Watch {
  std::shared_ptr<Notifier> notifier = std::make_shared<Notifier>();
  /// Each run of the query replaces it, which expires what the previous run has read.
  std::shared_ptr<std::shared_ptr<Notifier>> run{};
};

/// While it exists, notes what a query reads. A later write there notifies the watch.
class WatchedRun {
 public:
  WatchedRun(typed::Store& store, Watch& watch);
  ~WatchedRun();
  WatchedRun(const WatchedRun&) = delete;
  WatchedRun& operator=(const WatchedRun&) = delete;

 private:
  typed::Store& store_;
};

class MemoryEngine : public StateMachine {
 public:
  ~MemoryEngine() override;

  Bytes apply(const AppliedEntry& entry) override;
  void on_time(const AppliedEntry& entry) override;
  std::optional<Deadline> next_deadline() const override;
  std::unique_ptr<SnapshotReader> capture() override;
  Result<void> restore(SnapshotReader& snapshot) override;

 protected:
  MemoryEngine(const Schema& schema, void* state);

  const std::unique_ptr<OrderedMap> map_;
  const std::unique_ptr<typed::Store> store_;
};

class DiskEngine : public DurableStateMachine {
 public:
  ~DiskEngine() override;

  Bytes apply(const AppliedEntry& entry) override;
  void on_time(const AppliedEntry& entry) override;
  std::optional<Deadline> next_deadline() const override;
  std::unique_ptr<SnapshotReader> capture() override;
  std::unique_ptr<SnapshotReader> capture_for_digest() override;
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override;
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override;
  Result<std::vector<MetaRecord>> load_meta() override;
  Index durable_index() const override;
  void request_durable(Index upto) override;
  std::optional<Error> damage() const override;
  bool has_prior_state() const override;
  Result<void> quarantine_state() override;

 protected:
  DiskEngine(const Schema& schema, void* state, std::unique_ptr<DurableMap> map);

  const std::unique_ptr<DurableMap> map_;
  const std::unique_ptr<typed::Store> store_;

 private:
  void blame_disk_or_rethrow();

  std::optional<Error> failure_;    ///< A read has failed, so nothing may be committed.
  bool is_commit_pending_ = false;  ///< The last commit has failed.
};

}  // namespace raft::detail
