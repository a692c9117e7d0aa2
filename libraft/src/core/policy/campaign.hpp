// Decides when a node postpones its campaign. Safety does not depend on it, because Raft tolerates
// any delay of a campaign.
#pragma once

#include <libraft/types.hpp>

namespace raft::core {

/// Holds back the campaign of a node that would be a poor leader, unless the group needs it.
class CampaignDeferral {
 public:
  /// The node, at the end of its election timeout.
  struct Node {
    Duration without_leader;
    Duration election_timeout;
    Duration campaign_delay{0};  ///< See Options::campaign_delay.
    bool is_restoring = false;
    bool lacks_machine = false;
    bool is_only_voter = false;
    bool has_just_founded = false;
  };

  /// This node has refused a candidate whose log is older, so the group may need this node's log.
  void refused_stale_log() { is_log_needed_ = true; }
  void leader_heard() { is_log_needed_ = false; }

  bool defers(const Node& node) const;

 private:
  bool is_log_needed_ = false;
};

/// Where a round trip takes longer than an election timeout, random timers no longer keep two
/// candidates apart. So of two with equal logs, the smaller id refuses the other's pre-vote.
/// Returns until when a new candidate does so, whose pre-votes took `round_trip`.
Instant goes_first_until(Instant now, Duration round_trip, Duration election_timeout);

}  // namespace raft::core
