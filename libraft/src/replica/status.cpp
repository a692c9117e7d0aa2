// Builds a replica's Status, including the health of the group's members.
#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "core/describe.hpp"
#include "core/quorum.hpp"
#include "replica/replica.hpp"

namespace raft::replica {
namespace {

constexpr Duration silent_after = std::chrono::seconds(3);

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

/// Sets `is_slow` for each member that syncs or applies much more slowly than a majority of voters.
///
/// A voter that has written nothing yet reports a sync time of 0, and does not count as having a
/// faster disk. It does count against a member whose syncs take ten election timeouts or more
/// (`is_stuck`), since that is slow for any disk.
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

MemberState state_of(const std::optional<MemberHealth>& health) {
  if (!health) return MemberState::unknown;
  if (health->is_healing) return MemberState::healing;
  if (health->is_restoring) return MemberState::restoring;
  if (health->is_short) return MemberState::storage_full;
  return health->is_slow ? MemberState::slow : MemberState::ok;
}

}  // namespace

Status Replica::status() const {
  Status status;
  const Instant now = context_.clock.peek();
  const Instant awake_at = sleep_.since().value_or(now);
  status.is_asleep = is_asleep();
  status.failure = failure();
  status.id = core_.id();
  status.group = context_.options.group;
  status.role = context_.has_failed() ? RoleNow::follower : core_.role();
  status.term = core_.term();
  status.leader = context_.has_failed() ? NodeId{} : core_.leader_at_hand();
  status.leader_for = now - led_since_;
  status.elected_in = elected_in_;
  status.commit = core_.commit();
  status.applied = context_.applied;
  status.first_index = core_.log().first_index();
  status.last_index = core_.log().last_index();
  status.last_term = core_.log().last().term;
  status.membership = core_.membership();
  status.is_member = !core_.hard_state().erased &&
                     status.membership.membership->names(core_.id(), context_.self.instance);
  status.is_removed = core_.removed() || (status.failure && status.failure->code == Errc::removed);
  status.shortage = context_.shortage();
  status.version = core_.log().membership_at(core_.commit()).membership->version;
  status.members = versions_.of_members(*status.membership.membership);
  status.version_waits_for = versions_.waits_for(*status.membership.membership);
  if (!context_.has_failed()) status.change_waits_for = describe(core::change_waits_for(core_));
  status.is_copied = core_.is_copied();
  if (!context_.has_failed()) status.waits_for_copies = core_.election_waits_for_copies();
  std::tie(status.voters_reached, status.voters_needed) = context_.voters_in_reach();
  status.pending_proposals = requests_.callers().writes();
  status.pending_reads = requests_.callers().reads();
  status.since_leader_contact =
      core_.is_leader() ? Duration{0} : awake_at - core_.leader_contact().last_heard();
  status.receiving_bytes = snapshots_.receiver().bytes_received();
  status.receiving_bytes_total = snapshots_.receiver().bytes_total();
  status.snapshot_failure = snapshots_.failure();
  status.counters = context_.counters;
  status.counters.snapshots_sent = snapshots_.sender().delivered();
  status.oldest_session = context_.machine.oldest_session();
  status.comparison = repair_.comparisons().last(now);
  status.damage = repair_.damage();
  status.healing_step = repair_.healing_step();
  status.counters.lease_reads = core_.lease_reads();
  if (!context_.has_failed()) {
    add_replication(status, awake_at);
    add_health(status, awake_at);
  }
  for (MemberStatus& member : status.members) {
    member.state = is_silent(member) ? MemberState::silent : state_of(member.health);
  }
  return status;
}

void Replica::add_replication(Status& status, Instant now) const {
  const core::Leader* const leader = core_.leader_state();
  if (leader == nullptr) return;
  const auto& transfers = snapshots_.sender().transfers();
  for (MemberStatus& member : status.members) {
    const auto found = leader->peers.find(member.id);
    if (found == leader->peers.end()) continue;
    const core::Progress& peer = found->second;
    Replication& view = member.replication.emplace();
    view.match = peer.match;
    view.since_contact = now - peer.contact.last_heard();
    view.is_overdue = peer.contact.is_silent(now, context_.options.timing.election_timeout);
    view.round_trip = peer.contact.round_trip();
    view.receiving_snapshot = peer.state == core::Progress::State::snapshot;
    view.snapshot_failed = peer.snapshot.failures() > 0;
    if (const auto transfer = transfers.find(member.id); transfer != transfers.end()) {
      view.snapshot_bytes_sent = transfer->second.bytes_sent;
      view.snapshot_bytes_total = transfer->second.bytes_total;
    }
  }
}

/// A leader goes by its last contact with the member, and a follower by its probes.
bool Replica::is_silent(const MemberStatus& member) const {
  if (member.id == core_.id()) return false;
  if (!context_.connected.contains(member.id)) return true;
  if (!member.replication) return versions_.is_silent(member.id);
  // The time since the last contact stands still while a group sleeps. So a member that the leader
  // has given up is silent then, and does not cease to be when the group wakes.
  const bool has_slept = is_asleep() || context_.clock.peek() < core_.leader_state()->waking_until;
  return member.replication->since_contact > silent_after ||
         (has_slept && member.replication->is_overdue);
}

void Replica::add_health(Status& status, Instant now) const {
  if (status.members.empty()) return;
  Healths all;
  add_if_known(all, core_.id(), core_.health(), status.shortage.has_value());
  if (const core::Leader* leader = core_.leader_state()) {
    for (const auto& [id, peer] : leader->peers) {
      if (!peer.contact.is_lost() && !is_gone(peer, context_.options.timing, now))
        add_if_known(all, id, peer.report.health, peer.report.is_full);
    }
  } else {
    for (const NodeId peer : context_.connected) {
      const VersionReply* const reply = versions_.probed(peer);
      if (reply != nullptr) add_if_known(all, peer, reply->health, reply->is_full);
    }
  }
  find_slow(all, *status.membership.membership, context_.options.timing.election_timeout);
  for (MemberStatus& member : status.members) {
    if (const auto found = all.find(member.id); found != all.end()) member.health = found->second;
  }
}

}  // namespace raft::replica
