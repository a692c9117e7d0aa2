#include "sim/what_if/peers.hpp"

#include <algorithm>

namespace raft::sim::what_if {

using core::Core;
using core::Progress;

const Progress& view_of(const Copy& copy, NodeId id) { return copy->leader_state()->peers.at(id); }

std::vector<NodeId> peers_of(const Copy& copy) {
  std::vector<NodeId> ids;
  if (!copy->is_leader()) return ids;
  for (const auto& [id, peer] : copy->leader_state()->peers) ids.push_back(id);
  return ids;
}

PeerMark mark_of(const Copy& copy, NodeId id) {
  Health health = copy->health();
  health.state = Health::State::serving;
  return {view_of(copy, id).session, copy->leader_state()->reads.newest(),
          std::max(copy->commit(), Index{1}), false, health};
}

Copy& acknowledge(Copy& copy, NodeId id) {
  return copy.receive(id, copy->term(),
                      AppendAccepted{mark_of(copy, id), copy->log().last_index()});
}

Copy& hear_all(Copy& copy, const std::function<void(PeerMark&)>& change) {
  for (const NodeId id : peers_of(copy)) {
    PeerMark mark = mark_of(copy, id);
    if (change) change(mark);
    copy.receive(id, copy->term(), HeartbeatReply{mark});
  }
  return copy;
}

Copy& propose(Copy& copy) {
  return copy.take([&](Core& core, Instant now) {
    copy.expect(core.propose({}, now).has_value(), "refuse a command");
  });
}

bool gets_entries(const Copy& copy, NodeId id) {
  const auto* const append = copy.sent<AppendRequest>(id);
  return append != nullptr && !append->entries.empty();
}

bool settle(Copy& copy) {
  const auto is_settled = [&](NodeId id) {
    const Progress& peer = view_of(copy, id);
    const Member* const member = copy.members().find(id);
    return member != nullptr && !(member->role == Role::learner && member->promote) &&
           peer.match == copy->log().last_index() && peer.commit_sent == peer.match &&
           !peer.fetching;
  };
  for (int rounds = 0; rounds < 12; ++rounds) {
    for (const NodeId id : peers_of(copy)) {
      // No disk reads for a copy; a new connection ends the wait for that.
      if (copy->is_leader() && view_of(copy, id).fetching) {
        copy.take([id](Core& core, Instant now) { core.peer_connected(id, now); });
      }
      if (copy->is_leader()) acknowledge(copy, id);
    }
    if (!copy->is_leader() || !copy.tick()->is_leader() || copy->leader_state()->transfer) {
      return false;
    }
    if (copy->commit() < copy->log().last_index() || copy.members().is_joint()) continue;
    if (!std::ranges::all_of(peers_of(copy), is_settled)) continue;
    hear_all(copy).tick();
    for (const auto& [id, peer] : copy->leader_state()->peers) {
      copy.expect(peer.state == Progress::State::replicate && !peer.kept_behind && !peer.catch_up &&
                      !peer.offered && !peer.heartbeat_sent,
                  "treat a peer as if it were behind");
    }
    return true;
  }
  copy.expect(false, "not complete its work although all peers answer");
  return false;
}

}  // namespace raft::sim::what_if
