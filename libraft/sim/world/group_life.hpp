// One group in one process of a simulated node, and its reports to the checkers.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include <libraft/options.hpp>
#include "replica/host/host.hpp"
#include "sim/checkers/checkers.hpp"
#include "sim/checkers/log_time.hpp"
#include "sim/disk/simulated_storage.hpp"
#include "sim/faults/phase.hpp"
#include "sim/machine/faulty_machine.hpp"
#include "sim/machine/flushed_machine.hpp"
#include "sim/machine/observed_machine.hpp"
#include "sim/world/node.hpp"
#include "storage/log_store.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::sim {

class World;

class GroupLife final : private replica::Worker {
 public:
  struct Parts {
    World& world;
    Node& node;
    replica::Host& host;
    SimulatedStorageThread& thread;
    SimulatedWorker& worker;
    std::uint64_t earlier_runs = 0;  ///< Of groups that this process has stopped.
  };

  GroupLife(const Parts& parts, const TunedOptions& options);

  /// As HostedGroup::open(), for the release that the node runs.
  Result<void> open();
  replica::HostedGroup& hosted() { return hosted_; }
  /// Null while a founder waits for the others to agree.
  replica::Replica* replica() { return hosted_.replica(); }
  const replica::Replica* replica() const { return hosted_.replica(); }
  ObservedMachine& observed() { return observed_; }
  /// Whether it has offered or lent a snapshot.
  bool has_offered() const { return has_offered_; }
  /// The number of snapshots that were offered or lent to it.
  std::size_t offers() const { return offered_.size(); }
  /// As of its last step.
  Phases phases() const { return phases_; }
  /// What its disk called committed when it was opened.
  Index committed_at_start() const { return committed_at_start_; }
  /// The last empty entry that it logged as leader while a write or a change was pending.
  Index requested_noop() const { return requested_noop_; }
  /// The newest state that a power cut would leave.
  Index restorable() const;
  /// Nothing keeps the replica from leading: it neither stops nor has a fault of its own.
  bool is_undisturbed() const;
  /// To be called by every read function.
  void is_read();
  /// Pending ones, which are exempt from Tuning::pending_reads_max.
  std::size_t stale_reads = 0;

  /// Runs a function on the node's loop, unless the group has stopped by then.
  void later(Duration delay, Events::Function function);
  void cancel_later(Duration delay, std::uint64_t ticket);
  /// The group stops while its process goes on. It may be destroyed once it is drained.
  void close();
  bool is_drained() const { return hosted_.phase() == replica::HostedGroup::Phase::closed; }

  // --- events ---
  void opened();
  void begins_to_stop() { is_stopping_ = true; }
  void tick();
  /// After each step, before callers get its results.
  void stepped();
  /// V25: its process has no further turn to take.
  void check_turn_ended();
  /// Schedules a flush if the machine's request_durable() was called.
  void flush_if_wanted();
  /// Its node was shut down in order.
  void closed();
  void log_synced();
  void renamed(const std::string& from, const std::string& to);
  void sends(const Message& message);
  void sends(const ServiceMessage& message);
  void gets(const Message& message);
  void gets(const ServiceMessage& message);
  void has_got(const Message& message);

 private:
  void run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) override;
  Checkers::View view() const;
  LogTimeChecks::Watched timed() const { return {world_, id_, view().core}; }
  Store* user_store();
  Result<std::unique_ptr<StateMachine>> make_machine(const std::string& folder) const;
  std::unique_ptr<StateMachine> open_machine();
  std::unique_ptr<StoredMachine> stored_machine();
  StateMachine& machine();
  void finish_job(Duration end, util::UniqueFunction<void()> done);
  Result<SnapshotMeta> take_backup(const std::vector<Member>& founders);
  void follow_log();
  void follow_phases();
  void follow_verdict();
  void follow_failure();
  void check_removal();
  void check_raise();
  void check_damage();
  void check_is_frozen();
  void tell_restorable();
  void count_limits(const Message& message);
  void check_window(const ChunkRequest& request);

  World& world_;
  Node& node_;
  const GroupId id_;
  Checkers& checkers_;
  LogTimeChecks& log_time_;
  SimulatedWorker& worker_;
  std::shared_ptr<const void> life_ = std::make_shared<int>();
  Result<void> machine_opened_;
  ObservedMachine observed_;
  // At most one of these makes the machine durable.
  std::unique_ptr<StoredMachine> stored_;
  std::unique_ptr<FlushedMachine> flushed_;
  FaultyMachine faulty_;
  storage::LogStore store_;
  storage::SnapshotFiles files_;
  SimulatedStorage storage_;
  const WatchedLog watched_log_;
  replica::HostedGroup hosted_;

  std::vector<SnapshotInfo> offered_;  ///< By leaders, to this life.
  Index told_base_;                    ///< Of the log, as the checkers know it.
  std::uint64_t ticks_ = 0;
  std::uint64_t files_finished_ = 0;  ///< Snapshot files, written or received.
  bool is_stopping_ = false;
  bool has_offered_ = false;
  Phases phases_;
  using Frozen = std::tuple<Term, RoleNow, EntryId, Index, Index, Index>;
  std::optional<Frozen> frozen_;  ///< Its core since it has failed.
  EntryId last_logged_;
  Index requested_noop_;
  Index committed_at_start_;
  Index committed_when_empty_;  ///< In the group, when this replica's log was last seen empty.
  Duration chunk_at_{0};        ///< When the last chunk of a snapshot came.
  Duration verdict_age_{0};     ///< For how long it has been out of service on a working disk.
  Duration failure_age_{0};     ///< For how long it has run on with a failed machine.
  Duration started_at_{0};
  ClusterVersion version_;  ///< In force after the last step.
};

}  // namespace raft::sim
