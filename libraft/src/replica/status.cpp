// What a replica tells about itself and its members.
#include <algorithm>
#include <tuple>
#include <utility>

#include "core/quorum.hpp"
#include "replica/replica.hpp"

namespace raft::replica {
namespace {

using Healths = std::map<NodeId, MemberHealth>;

void add_if_known(Healths& all, NodeId id, const Health& health, bool is_short) {
  if (health.state == Health::State::unknown) return;
  all[id] = {health.applied,
             health.sync_time,
             health.apply_delay,
             is_short,
             health.state == Health::State::restoring,
             health.state == Health::State::healing};
}

/// A disk that has written nothing lately is not known to be quick.
void find_slow(Healths& all, const Membership& membership, Duration election_timeout) {
  for (auto& item : all) {
    const auto majority_is_quicker = [&](Duration MemberHealth::*time, Duration least) {
      return core::has_quorum(membership, [&](NodeId voter) {
        const auto other = all.find(voter);
        return other != all.end() && other->second.*time >= least &&
               core::is_much_slower(item.second.*time, other->second.*time, election_timeout);
      });
    };
    const bool is_stuck = item.second.sync_time >= 10 * election_timeout;
    item.second.is_slow =
        majority_is_quicker(&MemberHealth::sync_time, Duration{is_stuck ? 0 : 1}) ||
        majority_is_quicker(&MemberHealth::apply_delay, Duration{0});
  }
}

}  // namespace

/// How many voters this node reaches, itself included, and how many make a majority. In a joint
/// membership: of the half that lacks more. Both 0 while no membership is known.
std::pair<std::size_t, std::size_t> Replica::voters_in_reach() const {
  const Membership& membership = *core_.membership().membership;
  if (membership.members.empty()) return {0, 0};
  const auto count = [&](const std::vector<NodeId>& voters) {
    const auto reached = std::count_if(voters.begin(), voters.end(), [&](NodeId id) {
      return id == self_.id || connected_.contains(id);
    });
    return std::pair(static_cast<std::size_t>(reached), voters.size() / 2 + 1);
  };
  const auto incoming = count(membership.voters());
  if (!membership.is_joint()) return incoming;
  const auto outgoing = count(membership.outgoing);
  const bool lacks_more = outgoing.first + incoming.second < incoming.first + outgoing.second;
  return lacks_more ? outgoing : incoming;
}

/// The error of a request that found no leader before its deadline.
Error Replica::no_leader() const {
  if (leader_) return {Errc::no_leader, "node " + to_string(leader_) + " takes no requests"};
  const auto [reached, needed] = voters_in_reach();
  if (needed == 0) return {Errc::no_leader, "this node is not a member yet"};
  return {Errc::no_leader, "a leader needs " + std::to_string(needed) +
                               " voters, and this node reaches " + std::to_string(reached)};
}

Status Replica::status() const {
  Status status;
  const Instant now = ports_.driver.now();
  const Instant awake_at = asleep_since_.value_or(now);
  status.is_asleep = is_asleep();
  status.id = self_.id;
  status.group = options_.group;
  status.role = failure_ ? RoleNow::follower : core_.role();
  status.term = core_.term();
  status.leader = failure_ ? NodeId{} : core_.leader_at_hand();
  status.leader_for = now - led_since_;
  status.elected_in = elected_in_;
  status.commit = core_.commit();
  status.applied = reached_;
  status.first_index = core_.log().first_index();
  status.last_index = core_.log().last_index();
  status.last_term = core_.log().last().term;
  status.membership = core_.membership();
  status.is_member =
      !core_.hard_state().erased && status.membership.membership->names(self_.id, self_.instance);
  status.is_removed = core_.removed() || (failure_ && failure_->code == Errc::removed);
  status.shortage = shortage();
  status.storage_full = status.shortage.has_value();
  status.failure = failure_;
  status.version = core_.log().membership_at(core_.commit()).membership->version;
  status.member_versions = versions_.of_members(*status.membership.membership);
  status.version_waits_for = versions_.waits_for(*status.membership.membership);
  std::tie(status.voters_reached, status.voters_needed) = voters_in_reach();
  status.pending_proposals = callers_.writes();
  status.pending_reads = callers_.reads();
  status.since_leader_contact =
      core_.is_leader() ? Duration{0} : awake_at - core_.last_leader_contact();
  status.receiving_bytes = receiver_.bytes_received();
  status.receiving_bytes_total = receiver_.bytes_total();
  status.counters = counters_;
  status.counters.snapshots_sent = sender_.delivered();
  status.oldest_session = machine_.oldest_session();
  status.comparison = comparisons_.last(now);
  status.damage = damage();
  status.counters.snapshots_taken = snapshots_.count();
  status.counters.comparisons = comparisons_.count();
  status.counters.lease_reads = core_.lease_reads();
  if (const core::Leader* leader = failure_ ? nullptr : core_.leader_state()) {
    for (const auto& [id, peer] : leader->peers) {
      PeerStatus view;
      view.id = id;
      view.match = peer.match;
      view.since_contact = awake_at - peer.last_heard;
      view.round_trip = peer.round_trip;
      view.receiving_snapshot = peer.state == core::Progress::State::snapshot;
      if (const auto found = sender_.transfers().find(id); found != sender_.transfers().end()) {
        view.snapshot_bytes_sent = found->second.bytes_sent;
        view.snapshot_bytes_total = found->second.bytes_total;
      }
      status.peers.push_back(view);
    }
  }
  add_health(status, awake_at);
  return status;
}

void Replica::add_health(Status& status, Instant now) const {
  if (failure_ || status.member_versions.empty()) return;
  Healths all;
  add_if_known(all, self_.id, core_.health(), status.storage_full);
  if (const core::Leader* leader = core_.leader_state()) {
    for (const auto& [id, peer] : leader->peers) {
      if (!peer.is_lost && !is_gone(peer, now)) add_if_known(all, id, peer.health, peer.is_full);
    }
  } else {
    for (const NodeId peer : connected_) {
      const VersionReply* const reply = versions_.probed(peer);
      if (reply != nullptr) add_if_known(all, peer, reply->health, reply->is_full);
    }
  }
  find_slow(all, *status.membership.membership, options_.timing.election_timeout);
  const auto fill = [&](auto& member) {
    if (const auto found = all.find(member.id); found != all.end()) member.health = found->second;
  };
  std::ranges::for_each(status.peers, fill);
  std::ranges::for_each(status.member_versions, fill);
}

}  // namespace raft::replica
