// What a Status says about the members. The metrics, raftctl and kvserver all judge by these rules.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/status.hpp>

namespace raft::detail {

/// Returns the members that are unresponsive, even if their connections are open. A leader uses the
/// time since its last contact with each peer. A follower also uses the results of probing the
/// other members.
std::vector<NodeId> silent_members(const Status& status);

/// Whether the member is neither silent nor known to be disconnected.
bool is_heard(const Status& status, const TransportStatus& transport, NodeId member);

/// Whether the peer has acknowledged entries to this leader. Until then the leader knows neither
/// where the peer's log ends nor when the peer was last heard from.
inline bool has_answered(const PeerStatus& peer) { return peer.match != Index{}; }

/// The values of health_state().
inline constexpr std::array<std::string_view, 6> health_states{
    "ok", "slow", "storage_full", "restoring", "healing", "silent"};
/// The worst that this node knows of a member. Empty: it answers, but has not told its health.
std::string_view health_state(const Status& status, const TransportStatus& transport,
                              const MemberVersion& member);

/// For a person: whether an election is under way or the majority is lost.
std::string why_no_leader(const Status& status);

/// The warning that follows a certificate's name, such as " expires in 9 days". Empty: it is valid
/// for more than 30 days.
inline std::string expiry_warning(std::int64_t seconds_left) {
  constexpr std::int64_t day = std::int64_t{24} * 60 * 60;
  if (seconds_left > 30 * day) return {};
  if (seconds_left <= 0) return " has expired";
  if (seconds_left < 2 * day) return " expires within two days";
  return " expires in " + std::to_string(seconds_left / day) + " days";
}

}  // namespace raft::detail
