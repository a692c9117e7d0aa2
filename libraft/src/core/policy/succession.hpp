// The policy for leadership transfers: when a leader starts one on its own, which voter it picks,
// and which requested targets it refuses. Safety does not depend on it.
#pragma once

#include <optional>

#include "core/policy/leader_view.hpp"
#include "core/ready.hpp"
#include "core/reasons.hpp"

namespace raft::core {

/// Whether the disk or state machine latency `own` is much higher than `other`.
bool is_much_slower(Duration own, Duration other, Duration election_timeout);

/// Returns the best voter to take over leadership, or 0 if none is responsive and able to lead.
NodeId best_successor(const LeaderView& view);
/// Returns why leadership must not be transferred to `target`, or nullopt if it may be.
std::optional<Objection::Kind> objection_to(NodeId target, const LeaderView& view);

/// Makes an unhealthy leader transfer leadership to a healthier node. A leader with a bad disk or
/// state machine still sends heartbeats, so its followers would never replace it (hashicorp/raft
/// #503). If all nodes are slow, as on a shared disk, the leader stays, because a transfer would
/// only cost time.
class Succession {
 public:
  struct Advice {
    std::optional<Handover> handover{};
    bool tests_disks = false;  ///< The leader should append an entry to test the peers' disks.
  };

  /// Decides whether the leader should transfer leadership. The leader calls this at each tick,
  /// unless a transfer is already under way.
  Advice advise(const LeaderView& view);
  /// This node has heard from another leader, so its last handover has not failed.
  void another_leads() {
    has_left_for_space_ = false;
    full_again_at_ = {};
  }

 private:
  void double_wait(Instant now);
  std::optional<Trouble> lasting_slowness(const LeaderView& view);

  Duration slow_for_{0};  ///< Grows while this leader is slow, and shrinks while it is not.
  Instant advised_at_{};
  /// How often this node has recently transferred leadership because it was slow or its state
  /// machine was stuck, or has failed to transfer it for a full disk. The count is capped. Each
  /// such transfer doubles the wait before the next one. Otherwise a load that slows every leader,
  /// or a successor that cannot win, would cause constant transfers.
  int doublings_ = 0;
  Instant doubled_at_{};
  bool has_left_for_space_ = false;  ///< The outcome of a handover for a full disk is open.
  Instant full_again_at_{};          ///< No handover for a full disk begins before.
};

}  // namespace raft::core
