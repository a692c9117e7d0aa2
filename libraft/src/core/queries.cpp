// Answers that follow from the public view of a core. They are declared at the end of core.hpp.
#include <algorithm>
#include <utility>

#include "core/core.hpp"
#include "core/policy/change_checks.hpp"
#include "core/policy/promotion.hpp"
#include "core/policy/trust.hpp"

namespace raft::core {

bool knows(const Core& core, NodeId id) {
  return is_known(id, core.log(), core.commit(), core.leader_state());
}

LogTime log_time(const Core& core, Instant now) {
  return core.leader_state()->clock.time(now, core.log().last_time());
}

// No peer is a spare while members or the leader change: the next majority may be another one.
bool allows_spares(const Core& core) {
  return core.options().thrifty && core.change_is_possible() && !core.leader_state()->transfer;
}

ChangeWait change_waits_for(const Core& core) {
  const Leader* const leader = core.leader_state();
  const Membership& current = *core.membership().membership;
  if (!core.change_is_possible()) {
    const bool is_committed = core.membership().index <= core.commit();
    if (!current.is_joint() || !is_committed || !core.leader_at_hand()) return {};
    // A follower infers the wait: otherwise the entry that ends a joint membership follows its
    // commit at once.
    std::vector<NodeId> voters = current.voters();
    const bool waits = leader != nullptr
                           ? waits_for_successor(*leader, core.id(), core.membership())
                           : std::ranges::count(voters, core.leader()) == 0;
    return waits ? ChangeWait{core.leader(), std::move(voters)} : ChangeWait{};
  }
  const auto declines = [&](NodeId id) {
    if (id == core.id()) return core.health().declines;
    if (leader == nullptr) return false;
    const Progress& peer = leader->peers.at(id);
    return peer.report.health.declines &&
           !peer.contact.is_silent(core.now(), core.options().timing.election_timeout);
  };
  return {.learners = waiting_learners(current, declines)};
}

Index compaction_limit(const Core& core) {
  Index limit = core.applied_index();
  for (const NodeId holder : compaction_holders(core)) {
    limit = std::min(limit, *core.leader_state()->peers.at(holder).snapshot.kept_behind());
  }
  return limit;
}

std::vector<NodeId> compaction_holders(const Core& core) {
  std::vector<NodeId> holders;
  if (const Leader* const leader = core.leader_state()) {
    const Duration timeout = core.options().timing.election_timeout;
    for (const auto& [id, peer] : leader->peers) {
      const Duration silence = core.now() - peer.contact.last_heard();
      if (peer.snapshot.holds_entries(silence, timeout)) holders.push_back(id);
    }
  }
  return holders;
}

}  // namespace raft::core
