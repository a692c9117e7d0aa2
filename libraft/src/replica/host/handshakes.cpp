// The host's part of a handshake: its own hello, its verdict on a peer's, and what follows.
#include <algorithm>
#include <utility>

#include "protocol/features.hpp"
#include "replica/host/host.hpp"

namespace raft::replica {
namespace {

/// An erased replica is no member yet, whatever old entries say, and its tombstone stands for the
/// entries that it has acknowledged.
Standing standing_of(const Replica& replica) {
  Standing standing = replica.standing();
  if (const Erasure& erased = replica.core().hard_state().erased) {
    standing.named_at = Index{};
    standing.durable = std::max(standing.durable, erased.last.index);
  }
  return standing;
}

}  // namespace

Hello Host::hello(Purpose purpose, NodeId target) {
  const auto identity = identity_.identity();
  Hello hello;
  hello.version_min = oldest_wire_version;
  hello.version_max = newest_library_version;
  hello.purpose = purpose;
  hello.cluster = identity->cluster;
  hello.node = identity->node;
  hello.target = target;
  hello.instance = identity->instance;
  hello.boot = identity->boot;
  hello.address = driver_.home().address;
  for (const auto& [id, group] : groups_) {
    if (hello.standings.size() == standings_max) break;
    const Replica* replica = group->replica();
    if (replica == nullptr) continue;
    // Peers name one removal at a time: the next one must come to light, too.
    const auto& failure = replica->failure();
    if (failure && failure->code == Errc::removed) continue;
    hello.standings.push_back(standing_of(*replica));
  }
  return hello;
}

/// What a failed group knows of the members stays as it was, so it has no say about connections.
std::vector<const Replica*> Host::working_replicas() const {
  std::vector<const Replica*> all;
  for_each_replica([&](const Replica& replica) {
    if (!replica.failure()) all.push_back(&replica);
  });
  return all;
}

std::optional<Refused> Host::judge(const Hello& hello, bool is_proven) {
  const auto own = identity_.identity();
  // No group has a say about an introduction.
  const auto groups =
      hello.purpose == Purpose::introduce ? std::vector<const Replica*>() : working_replicas();
  auto refused = gatekeeper_.judge(hello, *own, groups, is_proven);
  if (!refused && hello.purpose != Purpose::introduce && !own->cluster) refused = go_with(hello);
  // The peer takes this node for a member of its own cluster.
  const bool is_claim = refused && refused->reason == Refusal::wrong_cluster &&
                        hello.purpose == Purpose::control && hello.target == own->node;
  if (is_claim) {
    for (const auto& [id, group] : groups_) group->claimed(hello);
  }
  return refused;
}

std::optional<Refused> Host::go_with(const Hello& hello) {
  const auto refuse = [](std::string why) {
    return Refused{Refusal::wrong_cluster, {}, {}, std::move(why)};
  };
  const auto follows = [&](const auto& item) { return item.second->follows(hello); };
  if (std::ranges::none_of(groups_, follows)) return refuse("this node belongs to no cluster yet");
  const Result<void> adopted = adopt(identity_, hello.cluster);
  if (adopted) return std::nullopt;
  return refuse("this node cannot join: " + adopted.error().detail);
}

void Host::refused(NodeId peer, const std::string& address, const Refused& why) {
  const std::string reason = to_string(why.reason);
  const auto line =
      refusals_throttle_.pass(to_string(peer) + " " + address + " " + reason,
                              "node " + to_string(peer) + " at " + address +
                                  " refuses this node (" + reason + "): " + why.detail,
                              driver_.now().time_since_epoch());
  if (line) {
    RAFT_LOG(log_, warning, *line);
  }
  if (why.reason != Refusal::removed && why.reason != Refusal::id_taken) {
    return for_each_replica([&](Replica& replica) { replica.refused(peer, why); });
  }
  // A refusal does not say which directory has sent it, but an introduction does.
  driver_.transport().introduce(
      address, why.group, std::nullopt,
      [this, alive = std::weak_ptr(life_), peer, why](const Result<Introduction>& came) {
        if (!alive.expired() && came && came->peer.node == peer) expelled_by(came->peer, why);
      });
}

// A directory that the membership does not name may belong to a second cluster with the same id.
void Host::expelled_by(const Hello& peer, const Refused& why) {
  for_each_replica([&](Replica& replica) {
    if (!concerns(why, replica.group())) return;
    if (is_member(replica.core(), peer.node, peer.instance)) replica.refused(peer.node, why);
  });
}

void Host::dialled_by_other_version(const std::string& host) {
  for (const auto& [id, group] : groups_) group->dialled_by_other_version(host);
}

void Host::connected(NodeId peer, const Hello& hello) {
  connected_.insert_or_assign(peer, hello);
  inflows_[peer] = {};
  for_each_replica([&](Replica& replica) { replica.peer_connected(peer); });
  heartbeats_.forget(peer);
}

void Host::lost(NodeId peer) {
  connected_.erase(peer);
  inflows_.erase(peer);
  for_each_replica([&](Replica& replica) { replica.peer_lost(peer); });
  heartbeats_.forget(peer);
}

}  // namespace raft::replica
