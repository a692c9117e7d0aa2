#include <libraft/detail/diagnosis.hpp>

#include <algorithm>
#include <chrono>

namespace raft::detail {

std::vector<NodeId> silent_members(const Status& status) {
  std::vector<NodeId> silent;
  for (const PeerStatus& peer : status.peers) {
    // The time since the last contact stands still while a group sleeps.
    const bool is_given_up = status.is_asleep && peer.is_silent;
    if (is_given_up || peer.since_contact > std::chrono::seconds(3)) silent.push_back(peer.id);
  }
  if (status.role == RoleNow::leader) return silent;
  for (const MemberVersion& member : status.member_versions) {
    if (member.is_silent) silent.push_back(member.id);
  }
  return silent;
}

bool is_heard(const Status& status, const TransportStatus& transport, NodeId member) {
  const auto is_cut = [member](const auto& peer) { return peer.id == member && !peer.connected; };
  return std::ranges::count(silent_members(status), member) == 0 &&
         std::ranges::none_of(transport.peers, is_cut);
}

std::string_view health_state(const Status& status, const TransportStatus& transport,
                              const MemberVersion& member) {
  if (!is_heard(status, transport, member.id)) return "silent";
  if (!member.health) return {};
  if (member.health->is_healing) return "healing";
  if (member.health->is_restoring) return "restoring";
  if (member.health->is_short) return "storage_full";
  return member.health->is_slow ? "slow" : "ok";
}

std::string why_no_leader(const Status& status) {
  if (status.leader) return "node " + to_string(status.leader) + " leads, but cannot be asked";
  if (status.voters_needed == 0) return "this node has not joined a cluster yet";
  const std::string reached = std::to_string(status.voters_reached);
  const std::string needed = std::to_string(status.voters_needed);
  if (status.voters_reached < status.voters_needed) {
    return "the majority is lost: a leader needs " + needed + " voters, and this node reaches " +
           reached;
  }
  return "an election is under way; " + reached + " voters are reached and " + needed +
         " are needed";
}

}  // namespace raft::detail
