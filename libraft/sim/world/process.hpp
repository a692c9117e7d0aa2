// One process of a simulated node: the production host on simulated ports.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include <libraft/options.hpp>
#include <libraft/sim.hpp>
#include "replica/host/copy_mark.hpp"
#include "replica/host/host.hpp"
#include "sim/checkers/conduct.hpp"
#include "sim/disk/simulated_storage.hpp"
#include "sim/network/simulated_transport.hpp"
#include "sim/world/group_life.hpp"
#include "sim/world/node.hpp"
#include "sim/world/voice.hpp"

namespace raft::sim {

class World;

/// Its destructor is its crash.
class Process final : public Loop,
                      private LogWatch,
                      private replica::HostDriver,
                      public replica::IdentityKeeper {
 public:
  Process(World& world, Node& node);
  ~Process() override;

  /// Recovers from disk and opens the groups, or founds or joins as told. An error: the process
  /// does not start.
  Result<void> start(const Founding& founding);
  /// Shuts down in order: callers get their answers.
  void stop();
  /// Lets pending requests finish first, for at most so long.
  void wind_down(Duration grace);
  /// A group that stops while the process goes on, and starts again.
  struct Interruption {
    Duration grace{0};
    Duration until{0};                ///< It starts again no earlier.
    std::function<bool()> may_erase;  ///< Asked just before that; empty: no.
    Founding founding;
  };
  /// Does nothing if the group is stopped or stopping already.
  void interrupt(GroupId id, Interruption how);
  /// Starts stopped groups as soon as they are drained, and erases none.
  void resume_groups();
  bool is_interrupted() const { return !stopped_.empty(); }
  /// The number of applied entries, over all groups.
  std::uint64_t applied() const;
  /// Carries out what the last event led to, as at the end of a turn of the loop.
  void turn();
  void tick();
  bool turn_is_late = false;  ///< The turn is delayed, to serve several events.

  replica::Host& host() { return *host_; }
  std::vector<wire::PeerLink> peers() const { return transport_->peers(); }
  const Voice& voice() const { return voice_; }
  /// Null if the group is stopped, or the process ended before it opened it.
  GroupLife* group(GroupId id);
  /// The scripted disk error that may have caused a failure; absent: the process has met none.
  std::optional<Fault> disk_error() const;

  /// After so many allocations at the ports the next one throws std::bad_alloc; absent: none does.
  void fail_allocation_after(std::optional<std::uint64_t> count) { allocations_left_ = count; }
  /// Stands for the allocations of a port. They are counted here and not in `operator new`, so that
  /// a seed is the same run with every compiler and library.
  void allocate();
  bool has_lacked_memory() const { return has_lacked_memory_; }

  // --- Loop ---
  void after(Duration delay, Events::Function function) override;
  void elsewhere(Duration delay, Events::Function function) override;

  // --- replica::IdentityKeeper ---
  std::shared_ptr<const storage::Identity> identity() const override {
    return identity_->identity();
  }
  Result<void> change_identity(const std::function<void(storage::Identity&)>& change) override;
  std::optional<Error> final_error() const override { return identity_->final_error(); }

 private:
  class WatchedHost;
  class WatchedTransport;

  struct Stopped {
    Interruption how;
    std::unique_ptr<GroupLife> draining;
    bool has_failed = false;  ///< To start again; the operator restarts the process.
  };

  Result<void> start_group(GroupId id, const Founding& founding);
  void close_group(GroupId id, Stopped& stopped);
  Result<void> restart_group(GroupId id, Interruption& how);
  void tend_stopped_groups();

  // --- LogWatch ---
  void log_synced() override;
  void log_failed(GroupId group) override;
  void log_unread(GroupId group, Index first) override;

  // --- replica::HostDriver ---
  Instant now() override;
  Duration date() override;
  std::uint64_t clock_id() override;
  replica::Home home() const override { return {node_.address, "its disk", {}}; }
  Transport& transport() override;
  void wake() override { is_woken_ = true; }
  void opened(GroupId group) override {
    copy_mark_.opened(group);
    groups_.at(group)->opened();
  }
  void leader_changed(GroupId group, NodeId leader, Term) override {
    conduct_.names_leader(group, leader);
  }
  void failed(GroupId group, const Error& why) override;

  World& world_;
  Node& node_;
  const std::uint64_t life_;
  Voice voice_{world_, node_.id};
  Conduct conduct_{world_, node_};
  std::optional<storage::IdentityFile> identity_;  ///< There once started.
  SimulatedStorageThread thread_;
  SimulatedWorker worker_;
  const std::unique_ptr<replica::Host> host_;
  replica::CopyMark copy_mark_{node_.disk->root(), worker_, *host_, voice_.log()};
  std::map<GroupId, std::unique_ptr<GroupLife>> groups_;
  std::map<GroupId, Stopped> stopped_;      ///< From the stop on, also while in `groups_`.
  std::uint64_t harmless_read_errors_ = 0;  ///< They are no reason for a replica to stop.
  std::uint64_t ended_runs_ = 0;
  std::uint64_t applied_by_ended_runs_ = 0;
  std::unique_ptr<SimulatedTransport> transport_;  ///< Null until the identity is known.
  bool is_woken_ = false;
  bool has_unsent_ = false;  ///< Messages are queued, and not flushed yet.
  std::optional<std::uint64_t> allocations_left_;
  bool has_lacked_memory_ = false;
};

}  // namespace raft::sim
