// What all parts of one replica share.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include "core/core.hpp"
#include "protocol/service.hpp"
#include "replica/lifecycle/first_state.hpp"
#include "replica/lifecycle/group_phase.hpp"
#include "replica/lifecycle/machine_runner.hpp"
#include "replica/requests/leader_clock.hpp"
#include "replica/serial_queue.hpp"

namespace raft::replica {

/// The identity of this replica.
struct Self {
  NodeId id;
  InstanceId instance;
  BootNumber boot;
  std::uint64_t seed = 0;    ///< Another one for each start, random for each data directory.
  std::string address = {};  ///< What others dial to reach it; empty: what the membership says.
};

/// Answers on the connection that a request came on; empty: on the control connection.
using Reply = util::UniqueFunction<void(ServiceMessage)>;

/// How long a voter of this priority lets others campaign first.
inline Duration campaign_delay(std::uint32_t priority, const Timing& timing) {
  return priority == 0 ? 5 * timing.election_timeout : Duration{0};
}

/// Whether the membership in force or the committed one names this data directory.
bool is_member(const core::Core& core, NodeId id, InstanceId directory);

/// The leader's snapshot, which this replica needs and has declined for lack of space.
struct UnfitSnapshot {
  SnapshotInfo file;
  Error why;
};

/// No part keeps a flag for a failure, a healing or a stop. The machine's state has the first two,
/// and the group's phase has the third.
struct Context {
  Context(Self own, GroupOptions chosen, Ports given, RecoveredLog recovered,
          std::unique_ptr<Machine> state, lifecycle::FirstState& first,
          lifecycle::MachineRunner::Listener& listener);

  bool has_failed() const { return machine.state().failed() != nullptr; }
  std::optional<Error> failure() const;
  /// The state is lost, whether or not the replica may fetch another one.
  bool is_healing() const { return machine.state().healing() != nullptr; }
  bool is_stopping() const { return ports.phase.is_stopping(); }
  /// Whether this node accepts forwarded requests.
  bool leads() const {
    return core.is_leader() && !has_failed() && !is_stopping() && !is_healing();
  }
  /// What the machine or the log lacks for writes, or the disk for the snapshot that they need.
  std::optional<Error> shortage() const;
  /// Whether the peer has a member's id, but is connected with another data directory than the
  /// membership names. That connection serves other groups.
  bool is_other_directory(NodeId peer) const;
  /// A leader exchanges no messages with such a peer, which lacks the member's log and promises.
  /// Other replicas do, because their membership may be out of date.
  bool ignores(NodeId peer) const { return core.is_leader() && is_other_directory(peer); }
  /// Whether the peer has proven its id, and is connected with a member's data directory. Another
  /// directory may have another group of the same id, and so is not believed against this log.
  bool is_proven_member(NodeId peer) const;
  /// Whether the member itself is connected.
  bool reaches(NodeId peer) const { return connected.contains(peer) && !is_other_directory(peer); }
  /// The last heartbeat of the member's own node.
  std::optional<LastHeartbeat> last_heartbeat(NodeId peer) const;
  /// Returns how many voters this node reaches, itself included, and how many make a majority. In a
  /// joint membership, both numbers describe the half that is further from its majority. Both are 0
  /// while no membership is known.
  std::pair<std::size_t, std::size_t> voters_in_reach() const;

  void send(NodeId to, ServiceBody body) const {
    ports.transport.send(options.group, ServiceMessage{self.id, to, std::move(body)});
  }
  /// Asks for another turn, unless the pump is running.
  void wake() const {
    if (!is_pumping) ports.driver.wake(options.group);
  }
  /// Stops the replica for good.
  void fail(Error why) {
    if (!has_failed()) machine.handle(lifecycle::Stopped{std::move(why)});
  }

  const Self self;
  const GroupOptions options;
  const Ports ports;
  core::Core core;
  SerialQueue files_queue;  ///< Runs all that changes snapshot files and marks.
  lifecycle::MachineRunner machine;
  Index applied;  ///< The last index that the machine has applied, as known on this thread.
  LoggedMembership applied_membership;
  NodeId told_leader;  ///< The leader that Driver::leader_changed() was told last.
  LeaderClock leader_clock;
  std::set<NodeId> connected;
  std::optional<UnfitSnapshot> unfit_snapshot;  ///< Snapshots sets and clears it.
  Counters counters;
  bool is_pumping = false;
};

}  // namespace raft::replica
