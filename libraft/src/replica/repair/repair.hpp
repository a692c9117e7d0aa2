// Finds out whether a replica's state is right, decides when it is overwritten, and lends it to
// peers whose own is lost.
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
  Repair(Context& context, Sleep& sleep, Requests& requests, Snapshots& snapshots,
         StateStanding standing)
      : context_(context),
        sleep_(sleep),
        requests_(requests),
        snapshots_(snapshots),
        comparisons_(context, standing) {}

  // --- callers ---
  Ticket compare(Done done);
  Ticket trust_state(NodeId trusted, Done done);
  /// Repeats the requests for comparisons. To be called now and then.
  void ask_for_comparison();

  // --- a peer's snapshot ---
  void fetch_snapshot(const core::SnapshotWanted& wanted);
  void snapshot_ended(const core::SnapshotWanted& wanted, const Result<void>& result);
  void replace_state(const SnapshotInfo& file);
  void state_replaced();

  // --- healing ---
  void tick(Instant now);
  void state_lost();
  /// See Status::damage.
  std::optional<Error> damage() const;
  /// The error for a request that needs the state while that is lost; absent: it is not.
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
  Sleep& sleep_;
  Requests& requests_;
  Snapshots& snapshots_;
  Comparisons comparisons_;
  Healer healer_{context_};
  /// A snapshot from the leader, of which the core has not been told yet.
  std::optional<core::SnapshotWanted> received_;
  /// False for the restore of a start, which has only waited for space and replaces nothing.
  bool restores_peers_file_ = false;
  /// For each healing peer: its HealRequest::confirmed_after, and the end of this log when the peer
  /// first sent that value.
  std::map<NodeId, std::pair<Index, Index>> healing_peers_;
};

}  // namespace raft::replica
