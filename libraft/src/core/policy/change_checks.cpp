#include "core/policy/change_checks.hpp"

#include <algorithm>
#include <vector>

#include "core/membership_change.hpp"
#include "core/policy/availability.hpp"
#include "core/quorum.hpp"

namespace raft::core {
namespace {

std::vector<NodeId> ids_of(const Membership& membership) {
  std::vector<NodeId> ids;
  ids.reserve(membership.members.size());
  for (const Member& member : membership.members) ids.push_back(member.id);
  return ids;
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

/// Refuses a change that takes the leader's vote while no new voter reaches a majority of the
/// present voters. The group would stay in the joint membership, and could elect no other leader.
/// Links among the new voters are reported only later: see waits_for_successor().
std::optional<Objection> why_no_successor(const Membership& next, const LeaderView& view) {
  const auto trouble_of = [&](NodeId id) -> std::optional<Obstacle> {
    if (id == view.id) return std::nullopt;
    if (const auto absence = why_absent(id, view)) return absence;
    const Progress& peer = view.peers.at(id);
    if (peer.report.has_declined) return Obstacle::declines;
    // A learner may have caught up before its first report.
    const bool is_unknown = !view.membership.is_voter(id) && hides_decline(peer.report.health);
    return obstacle_if(is_unknown, Obstacle::links_unknown);
  };
  const std::vector<NodeId> voters = next.voters();
  Objection::Nodes troubles = list_troubles(voters, trouble_of);
  if (troubles.size() < voters.size()) return std::nullopt;
  return Objection{Objection::Kind::no_successor, std::move(troubles)};
}

/// Refuses a membership change unless a majority of the new voters is up and has caught up. Without
/// that majority, the group could not commit any entry.
std::optional<Objection> why_no_majority(const Membership& next, const LeaderView& view) {
  Objection::Nodes behind;
  NodeId unheard;
  Objection::Nodes down;
  const auto is_ready = [&](NodeId id) {
    if (!why_absent(id, view)) return true;
    const auto peer = view.peers.find(id);
    if (peer == view.peers.end()) return false;
    if (peer->second.contact.is_silent(view.now, view.election_timeout)) {
      down = {{id, Obstacle::down}};
    } else if (view.membership.is_voter(id)) {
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
std::optional<Objection> why_writes_would_stop(const Membership& next, Space space,
                                               const LeaderView& view) {
  // The change must preserve two majorities, each checked in one pass:
  // 1. Voters that can append entries and also have a usable state machine.
  // 2. Voters that can append entries, whatever the condition of their state machine.
  // A group that has already lost the first majority can still commit with the second.
  for (const bool needs_state : {true, false}) {
    const auto trouble_of = [&](NodeId id) {
      std::optional<Obstacle> trouble = why_absent(id, view);
      if (!trouble && needs_state) trouble = why_stateless(id, view);
      return trouble ? trouble : why_cannot_write(id, space, view);
    };
    const auto can_write = [&](NodeId id) { return !trouble_of(id); };
    if (!has_quorum(view.membership, can_write) || has_quorum(next, can_write)) continue;
    return no_writing_majority(next, trouble_of);
  }
  return std::nullopt;
}

/// Refuses a membership change after which Core::has_space() would no longer hold. That function
/// also counts a voter that is restarting, so the group may take writes although
/// why_writes_would_stop() finds no majority to preserve.
std::optional<Objection> why_space_would_end(const Membership& next, const LeaderView& view) {
  const auto has_room = [&](NodeId id) { return !is_short_of_space(id, view); };
  if (!has_quorum(view.membership, has_room) || has_quorum(next, has_room)) return std::nullopt;
  // A dead voter must stay removable. So refuse only if a member that can write loses its vote, or
  // a member without space gets one.
  const auto does_harm = [&](const Member& member) {
    const NodeId id = member.id;
    const bool votes = view.membership.is_voter(id);
    if (member.role == Role::voter) return !votes && !has_room(id);
    return votes && !why_absent(id, view) && !why_cannot_write(id, Space::needed, view);
  };
  if (std::ranges::none_of(next.members, does_harm)) return std::nullopt;
  return no_writing_majority(
      next, [&](NodeId id) { return obstacle_if(!has_room(id), Obstacle::short_of_space); });
}

/// Refuses a membership change that would take away the last member, or the last voter, with a
/// usable state. Damaged replicas need a healthy member to copy the state from. The group also
/// needs a healthy voter to elect, because a damaged leader serves no requests.
std::optional<Objection> why_no_sound_state(const Membership& next, const LeaderView& view) {
  const auto trouble_of = [&](NodeId id) -> std::optional<Obstacle> {
    if (const auto absence = why_absent(id, view)) return absence;
    // A member that is restoring a snapshot does not count, because the restore may still fail.
    const bool restores =
        id != view.id && view.peers.at(id).report.health.state == Health::State::restoring;
    return restores ? Obstacle::restoring : why_stateless(id, view);
  };
  const auto is_sound = [&](NodeId id) { return !trouble_of(id); };
  const auto why_none = [&](Objection::Kind kind, const std::vector<NodeId>& present,
                            const std::vector<NodeId>& remaining) -> std::optional<Objection> {
    if (std::ranges::any_of(remaining, is_sound) || std::ranges::none_of(present, is_sound)) {
      return std::nullopt;
    }
    return Objection{kind, list_troubles(remaining, trouble_of)};
  };
  const Membership& present = view.membership;
  const std::optional<Objection> objection =
      why_none(Objection::Kind::no_sound_member, ids_of(present), ids_of(leave(next)));
  return objection ? objection
                   : why_none(Objection::Kind::no_sound_voter, present.voters(), next.voters());
}

/// The other checks take a member that has not answered yet for dead, and so would let the group
/// lose a healthy member that it needs. A new leader therefore waits for that answer, unless a
/// majority of the new voters has no trouble at all.
std::optional<Objection> why_too_early(const Membership& next, const LeaderView& view) {
  const Duration timeout = view.election_timeout;
  const auto is_well = [&](NodeId id) {
    return !why_absent(id, view) && !why_stateless(id, view) &&
           !why_cannot_write(id, Space::needed, view);
  };
  if (view.now - view.elected >= timeout || has_quorum(next, is_well)) return std::nullopt;
  const Membership remaining = leave(next);
  for (const auto& [id, peer] : view.peers) {
    const bool matters =
        view.membership.find(id) != nullptr && (next.is_joint() || remaining.find(id) == nullptr);
    if (matters && peer.match == Index{} && !peer.contact.is_lost()) return not_heard_from(id);
  }
  return std::nullopt;
}

}  // namespace

std::optional<Objection> objection_to_change(const Membership& next, const LeaderView& view) {
  std::optional<Objection> objection = next.is_joint() ? why_no_majority(next, view) : std::nullopt;
  if (!objection) objection = why_writes_would_stop(next, Space::needed, view);
  // Check again, ignoring disk space. If full disks already block writes, the check above allows
  // any change, but the group must remain able to commit deletes and membership changes.
  if (!objection) objection = why_writes_would_stop(next, Space::not_needed, view);
  if (!objection) objection = why_space_would_end(next, view);
  if (!objection) objection = why_no_sound_state(next, view);
  if (!objection) objection = why_too_early(next, view);
  if (!objection) objection = why_no_successor(next, view);
  return objection;
}

/// The leader sees only its own links, so it relies on the reports of the new voters. The answer
/// that acknowledges the joint entry already covers both halves: see Core::decline_leadership().
bool waits_for_successor(const Leader& leader, NodeId own, const LoggedMembership& joint) {
  const auto could_lead = [&](NodeId id) {
    if (id == own) return true;
    const Progress& peer = leader.peers.at(id);
    return peer.match >= joint.index && !peer.report.has_declined;
  };
  return !leader.is_change_forced && std::ranges::none_of(joint.membership->voters(), could_lead);
}

}  // namespace raft::core
