#include "core/policy/campaign.hpp"

#include <algorithm>

namespace raft::core {
namespace {

/// In election timeouts. Pre-votes that took longer have probably waited for a partition to end.
constexpr int round_trip_max = 8;

}  // namespace

bool CampaignDeferral::defers(const Node& node) const {
  if (is_log_needed_) return false;
  // A machine that is being restored answers no request, perhaps for minutes. So another node has
  // to lead, unless this log is needed for that, or no other node does: only under a leader can a
  // learner confirm its state, and lend it.
  const bool is_last_resort =
      node.lacks_machine &&
      (node.is_only_voter || node.without_leader >= 10 * node.election_timeout);
  if (node.is_restoring && !is_last_resort) return true;
  if (node.is_only_voter || node.has_just_founded) return false;
  return node.campaign_delay > Duration{0} && node.without_leader < node.campaign_delay;
}

Instant goes_first_until(Instant now, Duration round_trip, Duration election_timeout) {
  if (round_trip < election_timeout) return {};
  // Time for this election to fail, and for the pre-votes of the next.
  return now + 2 * election_timeout + 2 * std::min(round_trip, round_trip_max * election_timeout);
}

}  // namespace raft::core
