#include "sim/clients/status_check.hpp"

#include <algorithm>
#include <string>

#include "sim/world.hpp"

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

  const char* role() const {
    if (status.id != node.id || status.group != group) return "id";
    if (status.term != core.term()) return "term";
    if (status.failure.has_value() != node.failures.contains(group)) return "failure";
    if (status.role != (status.failure ? RoleNow::follower : core.role())) return "role";
    if (status.leader && checkers.leader_of(status.term) != status.leader) return "leader";
    if (status.role == RoleNow::leader && status.leader != node.id) return "leader";
    if (status.leader_for < Duration{0} || status.elected_in < Duration{0}) return "leader_for";
    return nullptr;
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
    if (status.receiving_bytes > status.receiving_bytes_total) return "receiving_bytes";
    return nullptr;
  }

  const char* membership() const {
    if (status.is_member && !members.names(node.id, node.instance)) return "is_member";
    if (!status.is_member && !core.hard_state().erased && members.names(node.id, node.instance) &&
        !node.erased_under.contains(group)) {
      return "is_member";
    }
    if (!members.is_joint() && !members.members.empty()) {
      const std::size_t voters = members.voters().size();
      if (status.voters_needed != voters / 2 + 1) return "voters_needed";
      if (status.voters_reached > voters) return "voters_reached";
    }
    if (status.member_versions.size() != members.members.size()) return "member_versions";
    const MembershipPtr committed = checkers.membership().membership;
    if (committed && !committed->version.covers(status.version)) return "version";
    return nullptr;
  }

  const char* peers() const {
    if (status.role != RoleNow::leader) return status.peers.empty() ? nullptr : "peers";
    for (const Member& member : members.members) {
      const auto is_it = [&](const PeerStatus& peer) { return peer.id == member.id; };
      if (member.id != node.id && std::ranges::none_of(status.peers, is_it)) return "peers";
    }
    const auto is_wrong = [&](const PeerStatus& peer) {
      return peer.match > status.last_index || peer.snapshot_bytes_sent > peer.snapshot_bytes_total;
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
  for (const char* const field : {judge.role(), judge.indexes(), judge.membership(), judge.peers(),
                                  judge.health(), judge.counters(before)}) {
    if (field != nullptr) world.violated(group, "A7", node_name(id) + " reports a wrong " + field);
  }
  if (status.comparison) {
    world.effects().reach(std::string("verdict ") + to_string(status.comparison->verdict));
  }
}

}  // namespace raft::sim
