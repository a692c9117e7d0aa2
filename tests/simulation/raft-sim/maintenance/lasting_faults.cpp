#include "maintenance/lasting_faults.hpp"

#include <algorithm>
#include <array>
#include <chrono>

#include "maintenance/maintenance.hpp"
#include "sim/faults/damage.hpp"
#include "storage/disk_space.hpp"

namespace raft::sim::maintenance {
namespace {

struct KindRow {
  const char* name;
  Fault fault;
};

constexpr std::array<KindRow, static_cast<std::size_t>(LastingFaults::Kind::count_)> kind_rows = {
    {{"a node stays down", Fault::crash},
     {"a node stays cut off", Fault::partition},
     {"a disk stays stalled", Fault::stalled_disk},
     {"a disk stays full", Fault::no_space},
     {"a disk stays short", Fault::low_space},
     {"a node stays behind", Fault::low_space},
     {"a node stays healing", Fault::damage},
     {"a node cannot be dialled", Fault::one_way},
     {"a disk stays slow", Fault::slow_disk}}};

constexpr std::uint64_t no_room_for_snapshots = storage::low_space_bytes / 2;

}  // namespace

void LastingFaults::strike(NodeId id, Kind kind) {
  const KindRow& row = kind_rows.at(static_cast<std::size_t>(kind));
  if (struck_.contains(id) || !world_.works(id) || !world_.profile().allowed.contains(row.fault))
    return;
  Node& node = world_.node(id);
  switch (kind) {
    case Kind::down:
      stage_.chance(50) ? world_.crash(id) : world_.stop(id);
      break;
    case Kind::cut_off:
      world_.cut_off(id);
      break;
    case Kind::stalled:
      node.disk_weather->stalled_until = world_.now() + std::chrono::hours(1);
      break;
    case Kind::full:
      node.disk->faults().set_full(true);
      [[fallthrough]];
    case Kind::short_of_space:
      node.disk_weather->is_full = true;
      break;
    case Kind::behind:
      leave_behind(id);
      node.disk->faults().set_free_bytes(no_room_for_snapshots);
      stage_.its_operator.start(id);
      break;
    case Kind::healing:
      if (!damage(id)) return;
      break;
    case Kind::undialable:
      world_.network().close_port(id);
      for (const NodeId other : world_.ids()) {
        if (other != id) world_.network().reset(id, other);
      }
      break;
    default:
      node.disk_weather->latency_min = stage_.timeout / 10;
  }
  struck_.emplace(id, Struck{kind});
  note(world_, id, row.name);
}

void LastingFaults::leave_behind(NodeId id) {
  world_.stop(id);
  world_.run_until([&] { return bool(stage_.leader()); }, stage_.patience());
  for (std::uint64_t left = stage_.options.retention.trailing_entries + 2; left > 0; --left) {
    replica::Proposal proposal{stage_.inquiries.fresh_command()};
    proposal.frees_space = true;
    if (!stage_.leader()) break;
    if (!stage_.await(stage_.begin_write(stage_.leader(), proposal), stage_.timeout).result) break;
  }
  for (const NodeId other : world_.up()) stage_.its_operator.take_snapshot(other);
  // Wait long enough to write two snapshots, since a node may still be writing an earlier one.
  world_.run_for(stage_.timeout + 2 * storage::time_to_grow(world_.profile().ballast_bytes));
}

/// Makes the node's state machine unreadable. Does nothing and returns false if there is no leader,
/// the node is not a member, any node has a `healing` fault, or no other voter is healthy.
bool LastingFaults::damage(NodeId id) {
  const auto is_source = [&](NodeId voter) { return voter != id && is_well(voter); };
  if (!stage_.leader() || has(Kind::healing) || stage_.members().find(id) == nullptr ||
      std::ranges::none_of(stage_.members().voters(), is_source)) {
    return false;
  }
  world_.node(id).disk->faults().set_free_bytes(no_room_for_snapshots);
  damage_state(world_, id, {}, true);
  stage_.inquiries.compare(stage_.leader());
  world_.run_until([&] { return world_.node(id).damage_of({}).is_healing; }, stage_.patience());
  return true;
}

void LastingFaults::make_all_disks_short() {
  if (!world_.profile().allowed.contains(Fault::low_space)) return;
  for (const NodeId id : world_.ids()) world_.node(id).disk_weather->is_full = true;
  shortage_noticeable_at_ = world_.now() + time_to_notice();
  note(world_, {}, "all disks stay short");
}

/// How long a leader may need to notice that a follower is faulty. The leader may defer an append
/// until its next heartbeat, and then waits one election timeout for the reply. The rest is margin.
Duration LastingFaults::time_to_notice() const {
  return stage_.timeout + 2 * (stage_.timing.heartbeat + stage_.timing.tick);
}

void LastingFaults::written() {
  for (auto& [id, struck] : struck_) {
    if (!struck.noticeable_at) struck.noticeable_at = world_.now() + time_to_notice();
  }
}

void LastingFaults::replace(NodeId id) {
  if (world_.is_up(id)) world_.crash(id);
  world_.wipe(id);
  const auto found = struck_.find(id);
  if (found == struck_.end()) return;
  // Replacing the disk does not end a network fault.
  if (found->second.kind != Kind::cut_off && found->second.kind != Kind::undialable)
    struck_.erase(found);
}

void LastingFaults::end_stalls() {
  for (const auto& [id, struck] : struck_) {
    if (struck.kind == Kind::stalled && world_.is_up(id)) world_.crash(id);
  }
}

std::string LastingFaults::describe() const {
  std::string text = shortage_noticeable_at_ > Duration{0} ? "; all disks were made short" : "";
  for (const auto& [id, struck] : struck_) {
    text += "; " + node_name(id) + ": " + kind_rows.at(static_cast<std::size_t>(struck.kind)).name;
  }
  return text;
}

bool LastingFaults::has(Kind kind) const {
  return std::ranges::any_of(struck_, [&](const auto& item) { return item.second.kind == kind; });
}

bool LastingFaults::is_well(NodeId id) const {
  const auto found = struck_.find(id);
  return world_.works(id) && (found == struck_.end() || found->second.kind == Kind::slow ||
                              found->second.kind == Kind::short_of_space);
}

bool LastingFaults::is_silent(NodeId id) const {
  // An `undialable` node accepts no connections, so it is silent unless it has dialled the leader.
  // It dials only a leader that its own membership lists. So the silence can be permanent.
  return is_undialable(id) ? !is_connected_with_leader(id) : !can_vote(id);
}

bool LastingFaults::seems_to_have_room(NodeId id) const {
  const auto& peers = world_.replica(stage_.leader())->core().leader_state()->peers;
  return has_room(id) || (is_silent(id) && peers.contains(id) && !peers.at(id).report.is_full);
}

bool LastingFaults::answers_with_room(NodeId id) const {
  if (!stage_.leader() || !world_.works(id) || is_silent(id)) return false;
  return has_room(id) && world_.node(id).disk->faults().free_bytes() > no_room_for_snapshots;
}

bool LastingFaults::is_connected_with_leader(NodeId id) const {
  const NodeId leader = stage_.leader();
  return leader && (id == leader || world_.node(leader).process->host().connected().contains(id));
}

bool LastingFaults::are_noticeable() const {
  if (!stage_.leader() || world_.now() < shortage_noticeable_at_) return false;
  return std::ranges::all_of(struck_, [&](const auto& item) {
    const NodeId id = item.first;
    const Struck& struck = item.second;
    if (struck.kind == Kind::down) return !is_connected_with_leader(id);
    const Damage damage = world_.node(id).damage_of({});
    if (damage.is_unreadable && !damage.is_healing) return false;
    return world_.now() >= struck.noticeable_at.value_or(Duration::max());
  });
}

bool LastingFaults::needs_snapshot(NodeId id) const {
  const Index compacted = world_.replica(stage_.leader())->core().log().base().last.index;
  return world_.replica(id)->core().log().last_index() < compacted;
}

bool LastingFaults::is_stranded(NodeId id) const {
  return is_undialable(stage_.leader()) && needs_snapshot(id);
}

bool LastingFaults::can_vote(NodeId id) const {
  return !struck_.contains(id) || struck_.at(id).kind > Kind::full;
}

bool LastingFaults::is_undialable(NodeId id) const {
  return struck_.contains(id) && struck_.at(id).kind == Kind::undialable;
}

}  // namespace raft::sim::maintenance
