// The state that all components of one replica share.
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
#include "replica/clock.hpp"
#include "replica/leader_clock.hpp"
#include "replica/lifecycle/first_state.hpp"
#include "replica/lifecycle/group_phase.hpp"
#include "replica/lifecycle/machine_runner.hpp"
#include "replica/serial_queue.hpp"
#include "replica/tuned_options.hpp"

namespace raft::replica {

struct Self {
  NodeId id;
  InstanceId instance;
  BootNumber boot;
  /// A random seed that differs between data directories and between starts.
  std::uint64_t seed = 0;
  /// The address at which peers reach this node. If empty, the address in the membership is used.
  std::string address = {};
  std::uint64_t clock_id = 0;  ///< See core::Options::clock_id.
};

/// A callback that sends a reply on the connection on which the request arrived. Pass an empty
/// Reply to answer on the peer's control connection instead.
using Reply = util::UniqueFunction<void(ServiceMessage)>;

/// How long a voter of this priority lets others campaign first.
inline Duration campaign_delay(std::uint32_t priority, const Timing& timing) {
  return priority == 0 ? 5 * timing.election_timeout : Duration{0};
}

/// Whether the latest or the committed membership lists node `id` with the instance id `directory`.
bool is_member(const core::Core& core, NodeId id, InstanceId directory);

/// Logs what dates have added to the log's clock. `cause` is the subject of the sentence.
void log_dated_gap(const util::Log& log, const std::string& cause, Duration gap);

/// The leader's snapshot, which this replica needs and has declined for lack of space.
struct UnfitSnapshot {
  SnapshotInfo file;
  Error why;
};

/// The state shared by the components of a replica. Components query it to learn whether the
/// replica has failed, is healing or is stopping, instead of keeping their own flags. The answers
/// are derived from MachineState and GroupPhase.
struct Context {
  Context(Self own, TunedOptions chosen, Ports given, RecoveredLog recovered,
          std::unique_ptr<Machine> state, lifecycle::FirstState& first,
          lifecycle::MachineRunner::Listener& listener);

  bool has_failed() const { return machine.state().failed() != nullptr; }
  std::optional<Error> failure() const;
  /// Whether the state machine's data is unusable. Despite the name, this is true even if healing
  /// from a peer is not allowed.
  bool is_healing() const { return machine.state().healing() != nullptr; }
  bool is_stopping() const { return ports.phase.is_stopping(); }
  /// Whether this replica is the leader and can serve the requests that followers forward to it.
  bool leads() const {
    return core.is_leader() && !has_failed() && !is_stopping() && !is_healing();
  }
  /// Returns an error if disk space is lacking for the state machine, for the log, or for a
  /// snapshot that this replica must receive.
  std::optional<Error> shortage() const;
  /// Whether the connected peer has a member's node id but a different instance id, which means
  /// that it runs on another data directory. The peer stays connected because other groups may need
  /// it.
  bool is_other_directory(NodeId peer) const;
  /// Whether to drop messages to and from `peer`. A leader drops them if the peer's instance id
  /// differs from the member's, because such a peer lacks the member's log, term and vote. A
  /// non-leader lets them pass, because its own view of the membership may be outdated.
  bool ignores(NodeId peer) const { return core.is_leader() && is_other_directory(peer); }
  /// Whether `peer` is a verified member of this group. The transport must have verified the peer's
  /// node id, and the membership must list that id. If this node has learned the peer's instance
  /// id, that must match the membership too.
  ///
  /// If a verified member contradicts this replica's log, one of the two has lost data. Any other
  /// peer may just belong to an unrelated group that uses this group's id.
  bool is_proven_member(NodeId peer) const;
  /// Whether the peer is connected, and its instance id does not conflict with the membership.
  bool reaches(NodeId peer) const { return connected.contains(peer) && !is_other_directory(peer); }
  /// Returns the peer's last node-level heartbeat, or nullopt if the peer's instance id conflicts
  /// with the membership.
  std::optional<LastHeartbeat> last_heartbeat(NodeId peer) const;
  /// Returns the number of reachable voters (including this node), and the size of a majority. In a
  /// joint membership, both numbers refer to the voter set, old or new, that is further from having
  /// a reachable majority. Both are 0 while no membership is known.
  std::pair<std::size_t, std::size_t> voters_in_reach() const;

  void send(NodeId to, ServiceBody body) const {
    ports.transport.send(options.group, ServiceMessage{self.id, to, std::move(body)});
  }
  /// Asks the event loop to process this replica's pending work, unless it is doing so right now.
  void wake() const {
    if (!is_pumping) ports.driver.wake(options.group);
  }
  /// Stops the replica for good.
  void fail(Error why) {
    if (!has_failed()) machine.handle(lifecycle::Stopped{std::move(why)});
  }

  const Self self;
  const TunedOptions options;
  const Ports ports;
  core::Core core;
  ReplicaClock clock{ports.driver, core, options.timing};
  SerialQueue files_queue;  ///< Runs every job that changes snapshot files or marker files.
  lifecycle::MachineRunner machine;
  /// The state machine's last applied index, as last reported to the replica's thread.
  Index applied;
  LoggedMembership applied_membership;
  NodeId told_leader;  ///< The leader that was last reported to Driver::leader_changed().
  LeaderClock leader_clock;
  std::set<NodeId> connected;
  /// Set while this node's disk has no room for the leader's snapshot.
  std::optional<UnfitSnapshot> unfit_snapshot;
  int stop_preparations = 0;  ///< The pending calls of Replica::prepare_stop().
  Counters counters;
  bool is_pumping = false;
};

}  // namespace raft::replica
