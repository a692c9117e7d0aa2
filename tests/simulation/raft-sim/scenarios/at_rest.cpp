// Checks an idle cluster: its status, the files on its disks, and that it does no work.
#include <algorithm>
#include <chrono>
#include <string>
#include <tuple>
#include <vector>

#include "core/policy/succession.hpp"
#include "replica/lifecycle/machine_state.hpp"
#include "replica/snapshots/snapshots.hpp"
#include "scenarios/scenarios.hpp"
#include "sim/faults/releases.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::sim::scenarios {
namespace {

/// Checks one idle replica. Each check returns the first thing that is wrong, or null.
struct RestJudge {
  const World& world;
  const Node& node;
  const GroupId group;
  const Status status = world.replica(node.id, group)->status();
  const GroupOptions& options = world.profile().group;
  const Membership& members = *status.membership.membership;
  /// Twice the longest time between two heartbeats.
  const Duration beat = 2 * (options.timing.heartbeat + options.timing.tick);

  bool is_wrong(const std::optional<MemberHealth>& health) const {
    return !health || health->applied != status.last_index || health->is_short || health->is_slow ||
           health->is_restoring || health->is_healing;
  }

  const char* itself() const {
    if (status.leader != world.leader(group)) return "leader";
    if (!status.is_member || status.is_removed || !status.waiting_for.empty()) return "is_member";
    if (status.leader_for > world.now() * 2) return "leader_for";
    if (status.voters_reached != members.voters().size()) return "voters_reached";
    if (status.applied != status.last_index) return "applied";
    if (status.pending_proposals + status.pending_reads > 0) return "pending_proposals";
    if (status.since_leader_contact > beat) return "since_leader_contact";
    if (status.receiving_bytes_total > 0) return "receiving_bytes_total";
    if (status.shortage || status.damage) return "shortage";
    if (status.version != newer_release(world.subject())) return "version";
    if (!status.version_waits_for.empty()) return "version_waits_for";
    if (!status.change_waits_for.empty()) return "change_waits_for";
    // Accept an outdated address if the run both moves nodes and changes the membership. A delayed
    // membership change may restore a node's old address, which stays until the node next starts.
    const bool may_be_old =
        world.profile().has(Fault::move) && world.profile().has(Fault::membership);
    return may_be_old || members.find(node.id)->address == node.address ? nullptr : "address";
  }

  const char* others() const {
    const bool leads = status.role == RoleNow::leader;
    if (status.members.size() != members.members.size()) return "members";
    for (const MemberStatus& member : status.members) {
      const bool is_own = member.id == node.id;
      if (member.replication.has_value() != (leads && !is_own)) return "replication";
      if (const std::optional<Replication>& peer = member.replication) {
        if (peer->match != status.last_index || peer->receiving_snapshot) return "match";
        if (peer->since_contact > beat || peer->is_overdue) return "since_contact";
        const bool is_measured = peer->round_trip > Duration{0} && peer->round_trip <= beat;
        if (!status.is_asleep && !is_measured) return "round_trip";
      }
      // A sleeping replica does not ask its peers for their versions.
      if (status.is_asleep && !is_own) continue;
      if (member.newest != status.version || member.accepted != status.version) return "newest";
      if (member.state == MemberState::silent) return "state";
      const bool is_known = is_own || leads || options.probe_members;
      if (!status.is_asleep && is_wrong(member.health) == is_known) return "health of a member";
    }
    return nullptr;
  }

  const char* files() const {
    if (node.process->identity()->joining.contains(group)) return "a mark that it joins";
    std::size_t snapshots = 0;
    std::size_t largest_bytes = 0;
    for (const std::string& name : node.disk->files().names()) {
      const auto parsed = storage::parse_snapshot_name(name, group);
      if (!parsed || parsed->kind != storage::SnapshotName::Kind::complete) continue;
      ++snapshots;
      largest_bytes = std::max(largest_bytes, node.disk->files().look_at(name)->size());
    }
    // Expect at most one snapshot file, or none with a durable state machine. Some extra files may
    // remain until the node's next snapshot:
    // - One for each snapshot that a peer offered to this node.
    // - Any number after a disk error.
    // - Any number if this node offered a snapshot of a non-durable state machine. The node may
    //   have written new snapshots while it was sending the old one.
    const bool is_durable = world.profile().is_durable;
    const bool may_keep =
        node.process->disk_error() || (!is_durable && node.process->group(group)->has_offered());
    if (!may_keep && snapshots > (is_durable ? 0 : 1) + node.process->group(group)->offers())
      return "snapshots that it does not need";
    // Skip the log size check while compaction is on hold. After a replica installs a peer's
    // snapshot, compaction waits until a comparison of the replicas' states confirms the copy.
    if (status.comparison && !status.comparison->copies.empty()) return nullptr;
    const Retention& retention = options.retention;
    const std::uint64_t entries = status.last_index.next().value - status.first_index.value;
    const std::uint64_t per_entry = is_durable ? 0 : retention.snapshot_bytes_per_entry.value_or(0);
    const std::uint64_t counted_bytes = largest_bytes * retention.snapshot_log_percent / 100;
    const std::uint64_t due = std::max(replica::log_entries_max(retention, 0),
                                       per_entry == 0 ? 0 : counted_bytes / per_entry);
    const bool is_long = entries > 2 * due + retention.trailing_entries;
    return is_long ? "more of its log than the retention allows" : nullptr;
  }
};

/// Runs `judge` on every replica, and returns the first complaint with the replica's name in front.
template <class Judge>
std::string first_wrong(const World& world, const char* verb, Judge judge) {
  for (const NodeId id : world.ids()) {
    for (const GroupId group : world.groups()) {
      const char* const wrong = judge(RestJudge{world, world.node(id), group});
      if (wrong == nullptr) continue;
      return node_name(id) + " of the idle group " + to_string(group) + verb + wrong;
    }
  }
  return {};
}

/// Returns the counters that must not change while the cluster is idle.
auto work_of(const World& world) {
  std::vector<std::uint64_t> work;
  for (const NodeId id : world.ids()) {
    work.push_back(world.node(id).disk->faults().syncs());
    work.push_back(world.node(id).process->voice().warnings());
    for (const GroupId group : world.groups()) {
      const Status status = world.replica(id, group)->status();
      const Counters& counters = status.counters;
      work.insert(work.end(), {status.last_index.value, counters.elections_started,
                               counters.snapshots_taken, counters.comparisons});
    }
  }
  return work;
}

/// Whether any leader's last health report of itself or of a peer shows a slow disk or machine.
bool has_report_of_slowness(const Stage& stage) {
  const auto is_slow = [&](const auto& health) {
    return core::is_much_slower(health.sync_time + health.apply_delay, {},
                                stage.timing.election_timeout);
  };
  for (const NodeId id : stage.world.up()) {
    for (const GroupId group : stage.world.groups()) {
      const replica::Replica* const replica = stage.world.replica(id, group);
      if (replica == nullptr || !replica->core().is_leader()) continue;
      if (is_slow(replica->core().health())) return true;
      for (const auto& [peer, progress] : replica->core().leader_state()->peers) {
        if (is_slow(progress.report.health)) return true;
      }
    }
  }
  return false;
}

void falls_silent(Stage& stage) {
  World& world = stage.world;
  auto before = work_of(world);
  stage.eventually("V23", stage.patience(), [&] {
    world.run_for(std::max<Duration>(2 * stage.timing.election_timeout, std::chrono::seconds(1)));
    return std::exchange(before, work_of(world)) == before ? "" : "an idle node works or warns";
  });
}

// Checks that idle groups go to sleep, even while an await_membership() call is pending. The time
// limit allows for two things that keep a group awake until they time out: a call whose reply was
// lost, and a snapshot retained for a peer that is being repaired.
void sleeps(Stage& stage) {
  World& world = stage.world;
  if (stage.chance(50)) stage.inquiries.await_membership(stage.leader());
  world.run_for(stage.timing.tick);
  const auto awake = [&] {
    return first_wrong(world, " stays ", [](const RestJudge& judge) {
      return judge.status.is_asleep ? nullptr : "awake";
    });
  };
  const Duration patience =
      default_deadline + 2 * (stage.options.tuning.snapshot_patience + stage.patience());
  // Repeat the check if a duplicated or reordered message arrives during it. Such a message may be
  // delayed until half a minute after the faults have stopped, and it legitimately wakes its group.
  const auto stragglers = [&] {
    return world.effects().of(Fault::duplicate) + world.effects().of(Fault::reorder);
  };
  std::uint64_t before = 0;
  // Also repeat the check if a leader holds a report that a member is slow, because the leader
  // wakes to refresh such a report. Allow as many of these repeats as there are groups.
  std::size_t refreshes_left = world.groups().size();
  bool may_refresh = false;
  do {
    if (!stage.eventually("V23", patience, awake)) return;
    before = stragglers();
    may_refresh = refreshes_left > 0 && has_report_of_slowness(stage);
    if (may_refresh) --refreshes_left;
    const Duration end = world.now() + 3 * stage.timing.election_timeout;
    while (world.now() < end && awake().empty()) world.run_for(stage.timing.heartbeat);
  } while (!awake().empty() && (stragglers() > before || may_refresh));
  stage.require(awake().empty(), "V23", "a group wakes by itself");
}

void counts_heartbeats(Stage& stage) {
  constexpr int periods = 10;
  const NodeId leader = stage.leader();
  const NodeId peer = stage.follower();
  if (!peer) return;
  const std::uint64_t before = stage.world.checkers().heartbeats(leader, peer);
  stage.world.run_for(periods * (stage.timing.heartbeat + stage.timing.tick));
  // A higher-priority node may become leader at any time. If one has, restart the heartbeat count.
  if (stage.world.profile().has(Fault::priorities) && stage.leader() != leader) {
    if (stage.settles()) counts_heartbeats(stage);
    return;
  }
  const std::uint64_t sent = stage.world.checkers().heartbeats(leader, peer) - before;
  stage.require(sent >= periods - 2 && sent <= 2 * periods + 2, "V23",
                std::to_string(sent) + " heartbeats in the time for ten");
}

}  // namespace

// Checks the files, status and activity of an idle cluster. The timeout `patience` allows for the
// longest backoff before a failed snapshot is retried.
void rests(Stage& stage) {
  World& world = stage.world;
  const Duration patience = replica::lifecycle::longest_pause + 10 * stage.patience();
  const auto untidy = [&] {
    return first_wrong(world, " keeps ", [](const RestJudge& judge) { return judge.files(); });
  };
  const auto untrue = [&] {
    return first_wrong(world, " reports a wrong ", [](const RestJudge& judge) {
      const char* const wrong = judge.itself();
      return wrong != nullptr ? wrong : judge.others();
    });
  };
  if (!stage.settles() || !stage.eventually("D14", patience, untidy)) return;
  if (!stage.eventually("A7", patience, untrue)) return;
  falls_silent(stage);
  if (!stage.has_failed()) world.groups().size() > 1 ? sleeps(stage) : counts_heartbeats(stage);
}

}  // namespace raft::sim::scenarios
