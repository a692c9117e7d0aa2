#include "sim/clients/status_check.hpp"

#include <algorithm>
#include <string>

#include "core/quorum.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {
namespace {

/// Each function names the first field that is wrong; null: none.
struct StatusJudge {
  const World& world;
  const Node& node;
  const GroupId group;
  const Status& status;
  const Checkers& checkers = world.checkers(group);
  const core::Core& core = world.replica(node.id, group)->core();
  const Membership& members = *status.membership.membership;
  const Instant clock = node.clock.at(world.now());
  const replica::Directories& connected = node.process->host().connected();

  const char* role() const {
    if (status.id != node.id || status.group != group) return "id";
    if (status.term != core.term()) return "term";
    if (status.failure.has_value() != node.failures.contains(group)) return "failure";
    if (status.role != (status.failure ? RoleNow::follower : core.role())) return "role";
    if (status.leader && checkers.leader_of(status.term) != status.leader) return "leader";
    if (status.role == RoleNow::leader && status.leader != node.id) return "leader";
    if (status.leader != (status.failure ? NodeId{} : core.leader_at_hand())) return "leader";
    if (status.is_asleep != world.replica(node.id, group)->is_asleep()) return "is_asleep";
    if (!status.is_asleep &&
        status.since_leader_contact !=
            (core.is_leader() ? Duration{0} : clock - core.last_leader_contact())) {
      return "since_leader_contact";
    }
    if (status.leader_for < Duration{0} || status.elected_in < Duration{0}) return "leader_for";
    return nullptr;
  }

  const char* options() const {
    const core::Options& own = core.options();
    const GroupOptions& given = world.profile().group;
    const bool is_same = own.pre_vote == given.pre_vote && own.check_quorum == given.check_quorum &&
                         own.lease_reads == given.lease_reads && own.thrifty == given.thrifty &&
                         own.limits.append_bytes_max == given.limits.append_bytes_max &&
                         own.boot == node.process->identity()->boot && own.seed != 0;
    return is_same ? nullptr : "set of options";
  }

  const char* indexes() const {
    if (status.commit != core.commit()) return "commit";
    if (status.applied > status.commit || status.applied > checkers.committed()) return "applied";
    const Index in_machine = node.process->group(group)->observed().applied();
    if (node.damage_of(group).is_sound() && !status.damage && !status.failure &&
        checkers.has_commands(in_machine, status.applied)) {
      return "applied";
    }
    if (status.first_index != core.log().base().last.index.next()) return "first_index";
    if (status.last_index != core.log().last_index()) return "last_index";
    if (status.last_term != core.log().term_at(status.last_index)) return "last_term";
    if (status.receiving_bytes > status.receiving_bytes_total) return "receiving_bytes";
    return nullptr;
  }

  const char* membership() const {
    if (status.is_member && !members.names(node.id, node.instance)) return "is_member";
    if (!status.is_member && !core.hard_state().erased && members.names(node.id, node.instance) &&
        !node.erased_under.contains(group)) {
      return "is_member";
    }
    const bool has_heard = status.failure && status.failure->code == Errc::removed;
    if (status.is_removed != (has_heard || core.removed())) return "is_removed";
    // In a joint membership both numbers are of the half that lacks more.
    const auto is_reached = [&](NodeId id) { return id == node.id || connected.contains(id); };
    if (!members.members.empty() &&
        (status.voters_reached >= status.voters_needed) != core::has_quorum(members, is_reached)) {
      return "voters_reached";
    }
    const std::size_t voters = members.voters().size();
    if (!members.is_joint() && status.voters_needed != (voters == 0 ? 0 : voters / 2 + 1)) {
      return "voters_needed";
    }
    return nullptr;
  }

  const char* versions() const {
    if (status.member_versions.size() != members.members.size()) return "member_versions";
    if (status.version != core.log().membership_at(status.commit).membership->version) {
      return "version";
    }
    const ClusterVersion own{newest_library_version, world.release_of(node).machine};
    for (const MemberVersion& member : status.member_versions) {
      const bool is_own = member.id == node.id;
      if (!is_own && !connected.contains(member.id) && member.newest) return "newest";
      if (member.is_silent && !world.profile().group.probe_members) return "is_silent";
      const bool holds =
          !members.version.covers(own) && !(member.accepted && member.accepted->covers(own));
      const char* const why = member.accepted ? (member.newest->covers(own) ? " holds" : " runs")
                              : connected.contains(member.id) ? " has not"
                                                              : " is not";
      const bool is_named =
          status.version_waits_for.find(node_name(member.id) + why) != std::string::npos;
      if (holds != is_named) return "version_waits_for";
      if (!is_own || status.failure) continue;
      if (!member.health || member.health->is_short != status.storage_full ||
          member.health->is_healing != core.lacks_machine() ||
          (member.health->is_restoring || member.health->is_healing) != core.is_restoring()) {
        return "health of its own";
      }
    }
    return nullptr;
  }

  const char* peers() const {
    if (status.role != RoleNow::leader) return status.peers.empty() ? nullptr : "peers";
    for (const Member& member : members.members) {
      const auto is_it = [&](const PeerStatus& peer) { return peer.id == member.id; };
      if (member.id != node.id && std::ranges::none_of(status.peers, is_it)) return "peers";
    }
    const auto is_wrong = [&](const PeerStatus& peer) {
      const core::Progress& known = core.leader_state()->peers.at(peer.id);
      return peer.match != known.match || peer.round_trip != known.round_trip ||
             (!status.is_asleep && peer.since_contact != clock - known.last_heard) ||
             peer.receiving_snapshot != (known.state == core::Progress::State::snapshot) ||
             (peer.health && (known.is_lost || peer.health->is_short != known.is_full)) ||
             peer.snapshot_bytes_sent > peer.snapshot_bytes_total;
    };
    return std::ranges::any_of(status.peers, is_wrong) ? "peers" : nullptr;
  }

  const char* health() const {
    if (status.storage_full != status.shortage.has_value()) return "storage_full";
    if (node.disk_weather->is_full && !status.shortage) return "shortage";
    if (status.damage.has_value() != world.replica(node.id, group)->is_healing()) return "damage";
    if (status.is_asleep && world.groups().size() == 1) return "is_asleep";
    if (!status.comparison) return nullptr;
    if (status.comparison->index > checkers.committed()) return "comparison";
    const bool has_reason = status.comparison->differing.empty() || world.has_had_flaw(group);
    return has_reason ? nullptr : "comparison";
  }

  const char* counters(const Counters& before) const {
    const Counters& now = status.counters;
    const bool has_fallen = now.elections_started < before.elections_started ||
                            now.snapshots_taken < before.snapshots_taken ||
                            now.snapshots_installed < before.snapshots_installed ||
                            now.comparisons < before.comparisons ||
                            now.healings < before.healings ||
                            now.proposals[0] < before.proposals[0];
    if (has_fallen || now.elections_won > now.elections_started) return "counters";
    if (now.propose_to_applied_us.count() != now.proposals[0]) return "counters";
    // Only a split is known from before the start, and without its index.
    const bool has_ended =
        status.comparison && (status.comparison->index != Index{} ||
                              status.comparison->verdict != StateComparison::Verdict::split);
    return has_ended && now.comparisons == 0 ? "counters" : nullptr;
  }
};

}  // namespace

void check_status(World& world, NodeId id, GroupId group, const Status& status,
                  const Counters& before) {
  const StatusJudge judge{world, world.node(id), group, status};
  for (const char* const field :
       {judge.role(), judge.options(), judge.indexes(), judge.membership(), judge.versions(),
        judge.peers(), judge.health(), judge.counters(before)}) {
    if (field != nullptr) world.violated(group, "A7", node_name(id) + " reports a wrong " + field);
  }
  if (status.comparison) {
    world.effects().reach(std::string("verdict ") + to_string(status.comparison->verdict));
  }
}

}  // namespace raft::sim
