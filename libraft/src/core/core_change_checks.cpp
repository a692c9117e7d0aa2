// Checks whether a membership change would leave the group unable to make progress. The leader
// refuses such a change unless it is forced.
#include <algorithm>
#include <vector>

#include "core/core.hpp"
#include "core/membership_change.hpp"
#include "core/quorum.hpp"

namespace raft::core {
namespace {

std::vector<NodeId> ids_of(const Membership& membership) {
  std::vector<NodeId> ids;
  ids.reserve(membership.members.size());
  for (const Member& member : membership.members) ids.push_back(member.id);
  return ids;
}

/// Whether the peer can catch up only from a snapshot. Checking `peer.state` is not enough, because
/// the peer is in State::probe between two attempts to send the snapshot.
bool needs_snapshot(const Progress& peer, const Log& log) {
  return peer.state == Progress::State::snapshot || peer.next <= log.base().last.index;
}

/// Lists the nodes for which `trouble_of` reports an obstacle.
template <class TroubleOf>
Objection::Nodes list_troubles(const std::vector<NodeId>& ids, TroubleOf trouble_of) {
  Objection::Nodes list;
  for (const NodeId id : ids) {
    if (const std::optional<Obstacle> trouble = trouble_of(id)) list.emplace_back(id, *trouble);
  }
  return list;
}

template <class TroubleOf>
Objection no_writing_majority(const Membership& next, TroubleOf trouble_of) {
  return {Objection::Kind::no_writing_majority, list_troubles(next.voters(), trouble_of)};
}

Objection not_heard_from(NodeId id) {
  return {Objection::Kind::too_early, {{id, Obstacle::unacknowledged}}};
}

std::optional<Obstacle> obstacle_if(bool holds, Obstacle obstacle) {
  return holds ? std::optional(obstacle) : std::nullopt;
}

/// Refuses a change that takes the leader's vote while no new voter reaches a majority of the
/// present voters. The group would stay in the joint membership, and could elect no other leader.
/// Links among the new voters are reported only later: see Core::waits_for_successor().
template <class WhyAbsent>
std::optional<Objection> why_no_successor(const Core& core, const Membership& next,
                                          WhyAbsent why_absent) {
  const auto trouble_of = [&](NodeId id) -> std::optional<Obstacle> {
    if (id == core.id()) return std::nullopt;
    if (const auto absence = why_absent(id)) return absence;
    const Progress& peer = core.leader_state()->peers.at(id);
    if (peer.has_declined) return Obstacle::declines;
    // A learner may have caught up before its first report.
    const bool is_unknown =
        !core.membership().membership->is_voter(id) && hides_decline(peer.health);
    return obstacle_if(is_unknown, Obstacle::links_unknown);
  };
  const std::vector<NodeId> voters = next.voters();
  Objection::Nodes troubles = list_troubles(voters, trouble_of);
  if (troubles.size() < voters.size()) return std::nullopt;
  return Objection{Objection::Kind::no_successor, std::move(troubles)};
}

}  // namespace

std::optional<Objection> Core::objection_to_change(const Membership& next) const {
  std::optional<Objection> objection = next.is_joint() ? why_no_majority(next) : std::nullopt;
  if (!objection) objection = why_writes_would_stop(next, Space::needed);
  // Check again, ignoring disk space. If full disks already block writes, the check above allows
  // any change, but the group must remain able to commit deletes and membership changes.
  if (!objection) objection = why_writes_would_stop(next, Space::not_needed);
  if (!objection) objection = why_space_would_end(next);
  if (!objection) objection = why_no_sound_state(next);
  if (!objection) objection = why_too_early(next);
  if (objection) return objection;
  return why_no_successor(*this, next, [this](NodeId id) { return why_absent(id); });
}

/// Returns why the node is unavailable to the leader, or nullopt if it is available.
std::optional<Obstacle> Core::why_absent(NodeId id) const {
  if (id == options_.id) return std::nullopt;
  const auto found = leader_state()->peers.find(id);
  if (found == leader_state()->peers.end()) return Obstacle::no_member;
  const Progress& peer = found->second;
  if (peer.is_silent(now_, options_.timing.election_timeout)) return Obstacle::down;
  const bool is_learner = !membership().membership->is_voter(id);
  if (is_learner && (peer.match == Index{} || !peer.has_caught_up(hard_.commit))) {
    return Obstacle::catching_up;
  }
  return obstacle_if(peer.match == Index{}, Obstacle::unacknowledged);
}

/// Returns why the member's state machine has no usable state, or nullopt if it has one.
std::optional<Obstacle> Core::why_stateless(NodeId id) const {
  if (id == options_.id) return obstacle_if(lacks_machine(), Obstacle::healing);
  const Progress& peer = leader_state()->peers.at(id);
  if (peer.health.state == Health::State::healing) return Obstacle::healing;
  return obstacle_if(needs_snapshot(peer, log_), Obstacle::needs_snapshot);
}

/// Returns the reason why the member cannot append a new entry, or nullopt if it can.
std::optional<Obstacle> Core::why_cannot_write(NodeId id, Space space) const {
  const Progress* const peer = id == options_.id ? nullptr : &leader_state()->peers.at(id);
  if (peer != nullptr && needs_snapshot(*peer, log_)) return Obstacle::needs_snapshot;
  const std::optional<Instant> since = peer != nullptr ? peer->inflight.oldest() : writing_since();
  if (since && now_ - *since >= options_.timing.election_timeout) {
    return Obstacle::stalled;
  }
  return obstacle_if(space == Space::needed && is_short_of_space(id), Obstacle::short_of_space);
}

/// Refuses a membership change unless a majority of the new voters is up and has caught up. Without
/// that majority, the group could not commit any entry.
std::optional<Objection> Core::why_no_majority(const Membership& next) const {
  Objection::Nodes behind;
  NodeId unheard;
  Objection::Nodes down;
  const auto is_ready = [&](NodeId id) {
    if (!why_absent(id)) return true;
    const auto peer = leader_state()->peers.find(id);
    if (peer == leader_state()->peers.end()) return false;
    if (peer->second.is_silent(now_, options_.timing.election_timeout)) {
      down = {{id, Obstacle::down}};
    } else if (membership().membership->is_voter(id)) {
      unheard = id;
    } else {
      behind.emplace_back(id, Obstacle::catching_up);
    }
    return false;
  };
  if (has_quorum(next, is_ready)) return std::nullopt;
  if (!behind.empty()) return Objection{Objection::Kind::catching_up, behind};
  if (unheard) return not_heard_from(unheard);
  return Objection{Objection::Kind::no_majority, down};
}

/// Refuses a membership change that would cost the group its majority of voters that can append
/// entries. If that majority is already lost, the change is allowed, because it may restore one.
std::optional<Objection> Core::why_writes_would_stop(const Membership& next, Space space) const {
  // The change must preserve two majorities, each checked in one pass:
  // 1. Voters that can append entries and also have a usable state machine.
  // 2. Voters that can append entries, whatever the condition of their state machine.
  // A group that has already lost the first majority can still commit with the second.
  for (const bool needs_state : {true, false}) {
    const auto trouble_of = [&](NodeId id) {
      std::optional<Obstacle> trouble = why_absent(id);
      if (!trouble && needs_state) trouble = why_stateless(id);
      return trouble ? trouble : why_cannot_write(id, space);
    };
    const auto can_write = [&](NodeId id) { return !trouble_of(id); };
    if (!has_quorum(*membership().membership, can_write) || has_quorum(next, can_write)) continue;
    return no_writing_majority(next, trouble_of);
  }
  return std::nullopt;
}

/// Refuses a membership change after which has_space() would no longer hold. That function also
/// counts a voter that is restarting, so the group may take writes although why_writes_would_stop()
/// finds no majority to preserve.
std::optional<Objection> Core::why_space_would_end(const Membership& next) const {
  const auto has_room = [&](NodeId id) { return !is_short_of_space(id); };
  if (!has_space() || has_quorum(next, has_room)) return std::nullopt;
  // A dead voter must stay removable. So refuse only if a member that can write loses its vote, or
  // a member without space gets one.
  const auto does_harm = [&](const Member& member) {
    const NodeId id = member.id;
    const bool votes = membership().membership->is_voter(id);
    if (member.role == Role::voter) return !votes && !has_room(id);
    return votes && !why_absent(id) && !why_cannot_write(id, Space::needed);
  };
  if (std::ranges::none_of(next.members, does_harm)) return std::nullopt;
  return no_writing_majority(
      next, [&](NodeId id) { return obstacle_if(!has_room(id), Obstacle::short_of_space); });
}

/// Refuses a membership change that would take away the last member, or the last voter, with a
/// usable state. Damaged replicas need a healthy member to copy the state from. The group also
/// needs a healthy voter to elect, because a damaged leader serves no requests.
std::optional<Objection> Core::why_no_sound_state(const Membership& next) const {
  const auto trouble_of = [&](NodeId id) -> std::optional<Obstacle> {
    if (const auto absence = why_absent(id)) return absence;
    // A member that is restoring a snapshot does not count, because the restore may still fail.
    const bool restores =
        id != options_.id && leader_state()->peers.at(id).health.state == Health::State::restoring;
    return restores ? Obstacle::restoring : why_stateless(id);
  };
  const auto is_sound = [&](NodeId id) { return !trouble_of(id); };
  const auto why_none = [&](Objection::Kind kind, const std::vector<NodeId>& present,
                            const std::vector<NodeId>& remaining) -> std::optional<Objection> {
    if (std::ranges::any_of(remaining, is_sound) || std::ranges::none_of(present, is_sound)) {
      return std::nullopt;
    }
    return Objection{kind, list_troubles(remaining, trouble_of)};
  };
  const Membership& present = *membership().membership;
  const std::optional<Objection> objection =
      why_none(Objection::Kind::no_sound_member, ids_of(present), ids_of(leave(next)));
  return objection ? objection
                   : why_none(Objection::Kind::no_sound_voter, present.voters(), next.voters());
}

/// The other checks take a member that has not answered yet for dead, and so would let the group
/// lose a healthy member that it needs. A new leader therefore waits for that answer, unless a
/// majority of the new voters has no trouble at all.
std::optional<Objection> Core::why_too_early(const Membership& next) const {
  const Leader& leader = *leader_state();
  const Duration timeout = options_.timing.election_timeout;
  const auto is_well = [&](NodeId id) {
    return !why_absent(id) && !why_stateless(id) && !why_cannot_write(id, Space::needed);
  };
  if (now_ - leader.clock_at_start >= timeout || has_quorum(next, is_well)) return std::nullopt;
  const Membership remaining = leave(next);
  for (const auto& [id, peer] : leader.peers) {
    const bool matters = membership().membership->find(id) != nullptr &&
                         (next.is_joint() || remaining.find(id) == nullptr);
    if (matters && peer.match == Index{} && !peer.is_lost) return not_heard_from(id);
  }
  return std::nullopt;
}

}  // namespace raft::core
