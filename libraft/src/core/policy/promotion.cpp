#include "core/policy/promotion.hpp"

#include <cstddef>

#include "core/policy/availability.hpp"

namespace raft::core {
namespace {

bool one_more_enlarges_majority(std::size_t voters) { return voters % 2 == 1; }

/// Whether a node reports that it reaches no majority, or will be able to report that only later.
bool may_lack_majority(const Health& health) { return health.declines || hides_decline(health); }

}  // namespace

std::vector<NodeId> learners_to_promote(const LeaderView& view) {
  std::vector<NodeId> chosen;
  NodeId doubtful;
  for (const Member& member : view.membership.members) {
    if (member.role != Role::learner || !member.promote) continue;
    const auto found = view.peers.find(member.id);
    if (found == view.peers.end() || !found->second.catch_up) continue;
    const Progress& peer = found->second;
    const bool can_write = !peer.contact.is_silent(view.now, view.election_timeout) &&
                           !why_stateless(member.id, view) &&
                           !why_cannot_write(member.id, Space::needed, view);
    if (!peer.catch_up->caught_up || !can_write) continue;
    if (!may_lack_majority(peer.report.health)) {
      chosen.push_back(member.id);
    } else if (!doubtful) {
      doubtful = member.id;
    }
  }
  // A voter that reaches only the leader is of no use in an election, so it must not enlarge the
  // majority.
  if (doubtful && !one_more_enlarges_majority(view.membership.voters().size() + chosen.size())) {
    chosen.push_back(doubtful);
  }
  return chosen;
}

std::vector<NodeId> waiting_learners(const Membership& membership,
                                     const std::function<bool(NodeId)>& declines) {
  std::vector<NodeId> learners;
  for (const Member& member : membership.members) {
    if (member.role != Role::learner || !member.promote || !declines(member.id)) continue;
    if (!one_more_enlarges_majority(membership.voters().size())) break;
    learners.push_back(member.id);
  }
  return learners;
}

}  // namespace raft::core
