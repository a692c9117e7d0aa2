// Chooses the peers to which the host keeps connections.
#include <algorithm>

#include "replica/host/host.hpp"

namespace raft::replica {

// It looks at every group, so a node with many of them gathers changes for a while.
void Host::update_peers() {
  peers_changed_ = false;
  no_peer_update_before_ = now() + std::chrono::milliseconds(10) * (groups_.size() / 100);
  PeerAddresses peers;
  for_each_replica([&](const Replica& replica) {
    // A node that was removed from a group dials no members for it: they would refuse it.
    const auto& failure = replica.failure();
    if (!failure || failure->code != Errc::removed) collect_peers(replica, peers);
  });
  driver_.transport().set_peers(peers);
}

// A member's id may be connected with another directory: one that was replaced and hangs, or one
// that connected while the group did not run here. A node has one connection for each id, so this
// one makes way for the member's own, unless another group needs it.
void Host::disconnect_replaced(const Replica& replica) {
  // Others may know an older membership than the peer.
  if (replica.failure() || !replica.core().is_leader()) return;
  for (const Member& member : replica.core().membership().membership->members) {
    const auto found = connected_.find(member.id);
    if (found == connected_.end() || found->second.instance == member.instance) continue;
    const auto needs_it = [&](const auto& item) {
      const Replica* other = item.second->replica();
      return other != nullptr && !other->failure() && may_be_member(found->second, *other);
    };
    if (std::ranges::any_of(groups_, needs_it)) continue;
    driver_.transport().disconnect(member.id, "its id now belongs to another data directory");
  }
}

// Connections are kept to members until their removal is committed; to the leader, which may be
// removing itself; to a former leader that owes answers; and from a leader to removed peers, which
// it tells of their removal.
void Host::collect_peers(const Replica& replica, PeerAddresses& peers) {
  const core::Core& core = replica.core();
  std::set<NodeId> wanted{core.leader()};
  for (const LoggedMembership* known :
       {&core.log().membership_at(core.commit()), &core.membership()}) {
    for (const Member& member : known->membership->members) {
      addresses_[member.id] = member.address;
      wanted.insert(member.id);
    }
  }
  if (const core::Leader* leader = core.leader_state()) {
    for (const auto& [peer, progress] : leader->peers) wanted.insert(peer);
  }
  for (const auto& [peer, directory] : connected_) {
    if (wanted.contains(peer) || !replica.awaits_answer_of(peer)) continue;
    wanted.insert(peer);
    peers_changed_ = true;  // The next turn looks again, until the last answer has come.
  }
  wanted.erase(core.id());
  for (const NodeId peer : wanted) {
    const auto known = addresses_.find(peer);
    const auto [first, last] = peers.equal_range(peer);
    if (known != addresses_.end() && std::find(first, last, *known) == last) peers.insert(*known);
  }
}

}  // namespace raft::replica
