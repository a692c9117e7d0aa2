// Checks a replica's state against its peers', decides when a snapshot may overwrite it, and offers
// snapshots to peers whose state is damaged.
#pragma once

#include <map>
#include <optional>
#include <utility>

#include "replica/repair/comparisons.hpp"
#include "replica/repair/healer.hpp"
#include "replica/snapshots/snapshots.hpp"

namespace raft::replica {

class Repair {
 public:
  Repair(Context& context, Requests& requests, Snapshots& snapshots, StateStanding standing)
      : context_(context),
        requests_(requests),
        snapshots_(snapshots),
        comparisons_(context, standing) {}

  // --- callers ---
  Ticket compare(Done done);
  Ticket trust_state(NodeId trusted, Done done);
  /// Repeats the pending requests for comparisons. Call this periodically.
  void ask_for_comparison();

  // --- a peer's snapshot ---
  void fetch_snapshot(const core::SnapshotWanted& wanted);
  void snapshot_ended(const core::SnapshotWanted& wanted, const Result<void>& result);
  void replace_state(const SnapshotInfo& file);
  void state_replaced();

  // --- healing ---
  void tick(Instant now);
  void state_lost();
  /// While the replica is healing, returns what is wrong with its state and what it is waiting for.
  /// Reported as Status::damage.
  std::optional<Error> damage() const;
  /// See Status::healing_step.
  std::string healing_step() const;
  /// Returns the error with which to refuse requests, or nullopt if the state is usable.
  std::optional<Error> refusal_without_state() const;
  void received(NodeId from, const HealReply& reply);
  void received(NodeId from, const HealRequest& request);
  void peer_connected(NodeId peer);

  Comparisons& comparisons() { return comparisons_; }
  const Comparisons& comparisons() const { return comparisons_; }

 private:
  std::optional<HealReply> help_to_heal(NodeId peer, const HealRequest& request);
  void answer_trust_requests();
  void accept_received();
  void withdraw_if_disputed();

  Context& context_;
  core::Core& core_ = context_.core;
  Requests& requests_;
  Snapshots& snapshots_;
  Comparisons comparisons_;
  Healer healer_{context_};
  /// A snapshot that was received from the leader, but not yet reported to the core.
  std::optional<core::SnapshotWanted> received_;
  /// True if the snapshot being restored came from a peer. False if it is this replica's own
  /// snapshot, whose restore is being retried because the disk was full at startup.
  bool restores_peers_file_ = false;
  /// Ensures that a damaged peer gets a snapshot only of a freshly verified state. A digest
  /// comparison must confirm this replica's state at a log index above both indexes of the pair:
  /// - first: the HealRequest::confirmed_after that the peer sent.
  /// - second: this replica's last log index when that value first arrived.
  std::map<NodeId, std::pair<Index, Index>> healing_peers_;
};

}  // namespace raft::replica
