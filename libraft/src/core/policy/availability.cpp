#include "core/policy/availability.hpp"

#include "core/quorum.hpp"

namespace raft::core {
namespace {

/// Whether the peer can catch up only from a snapshot. Checking `peer.state` is not enough, because
/// the peer is in State::probe between two attempts to send the snapshot.
bool needs_snapshot(const Progress& peer, const Log& log) {
  return peer.state == Progress::State::snapshot || peer.next <= log.base().last.index;
}

bool has_reported_full_disk(NodeId id, const std::map<NodeId, Progress>& peers) {
  const auto peer = peers.find(id);
  return peer != peers.end() && peer->second.report.is_full;
}

}  // namespace

std::optional<Obstacle> why_absent(NodeId id, const LeaderView& view) {
  if (id == view.id) return std::nullopt;
  const auto found = view.peers.find(id);
  if (found == view.peers.end()) return Obstacle::no_member;
  const Progress& peer = found->second;
  if (peer.contact.is_silent(view.now, view.election_timeout)) return Obstacle::down;
  const bool is_learner = !view.membership.is_voter(id);
  if (is_learner && (peer.match == Index{} || !peer.has_caught_up(view.commit))) {
    return Obstacle::catching_up;
  }
  return obstacle_if(peer.match == Index{}, Obstacle::unacknowledged);
}

std::optional<Obstacle> why_stateless(NodeId id, const LeaderView& view) {
  if (id == view.id)
    return obstacle_if(view.own.state == Health::State::healing, Obstacle::healing);
  const Progress& peer = view.peers.at(id);
  if (peer.report.health.state == Health::State::healing) return Obstacle::healing;
  return obstacle_if(needs_snapshot(peer, view.log), Obstacle::needs_snapshot);
}

std::optional<Obstacle> why_cannot_write(NodeId id, Space space, const LeaderView& view) {
  const Progress* const peer = id == view.id ? nullptr : &view.peers.at(id);
  if (peer != nullptr && needs_snapshot(*peer, view.log)) return Obstacle::needs_snapshot;
  const std::optional<Instant> since =
      peer != nullptr ? peer->inflight.oldest() : view.writing_since;
  if (since && view.now - *since >= view.election_timeout) return Obstacle::stalled;
  return obstacle_if(space == Space::needed && is_short_of_space(id, view),
                     Obstacle::short_of_space);
}

bool is_short_of_space(NodeId id, const LeaderView& view) {
  return id == view.id ? view.full_since.has_value() : has_reported_full_disk(id, view.peers);
}

bool majority_has_space(const Membership& membership, const std::map<NodeId, Progress>& peers,
                        NodeId leader, bool is_leader_full) {
  return has_quorum(membership, [&](NodeId id) {
    return id == leader ? !is_leader_full : !has_reported_full_disk(id, peers);
  });
}

bool majority_needs(NodeId lagging, const LeaderView& view) {
  const Membership& members = view.membership;
  const std::map<NodeId, Progress>& peers = view.peers;
  const auto answers = [&](NodeId id) {
    return peers.contains(id) && !peers.at(id).contact.is_silent(view.now, view.election_timeout);
  };
  const auto stops_writes = [&](Space space) {
    const auto can_write = [&](NodeId id) {
      const bool follows = answers(id) && peers.at(id).state == Progress::State::replicate;
      return (id == view.id || follows) && !why_cannot_write(id, space, view);
    };
    return !has_quorum(members, can_write) && has_quorum(members, [&](NodeId id) {
      return can_write(id) || (answers(id) && peers.at(id).next <= view.log.base().last.index);
    });
  };
  return members.is_voter(lagging) && answers(lagging) &&
         (stops_writes(Space::needed) || stops_writes(Space::not_needed));
}

}  // namespace raft::core
