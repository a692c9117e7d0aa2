// Checks a cluster at rest: it does no needless work (V9), and its snapshots are equal (D8).
#include <algorithm>

#include "sim/run/liveness.hpp"

namespace raft::sim {
namespace {

using std::chrono::seconds;

constexpr std::uint64_t idle_steps_per_node_and_second_max = 1500;
/// In seconds.
constexpr int quiet_within = 5;

}  // namespace

// --- V9 ---

std::uint64_t Liveness::news() const {
  std::uint64_t sum = 0;
  for (const NodeId from : judged()) {
    for (const NodeId to : judged()) sum += world_.checkers().news(from, to);
  }
  return sum;
}

/// A durable machine writes a snapshot only for a peer, and one is enough to find that it has no
/// room. A peer whose disk hangs reports no shortage, so its pause depends on the size of the copy.
void Liveness::spares_stores() {
  const auto hangs_behind = [&](NodeId id) {
    if (!world_.is_up(id) || world_.node(id).disk_weather->stalled_until <= world_.now())
      return false;
    return std::ranges::any_of(world_.groups(), [&](GroupId group) {
      const NodeId leader = world_.leader(group);
      if (!leader) return false;
      const auto& peers = world_.replica(leader, group)->core().leader_state()->peers;
      return peers.contains(id) && peers.at(id).snapshot.failures() > 0 &&
             !peers.at(id).report.is_full;
    });
  };
  const auto copies = [&] {
    std::uint64_t sum = 0;
    for (const GroupId group : world_.groups()) {
      for (const NodeId id : judged()) {
        if (world_.works(id, group))
          sum += world_.replica(id, group)->status().counters.snapshots_taken;
      }
    }
    return sum;
  };
  if (has_failed() || !world_.profile().is_durable) return;
  const std::uint64_t before = copies();
  world_.run_for(2 * snapshot_pauses * timeout_);
  if (std::ranges::any_of(rest_, hangs_behind)) return;
  const std::uint64_t after = copies();
  require(has_failed() || after <= before + rest_.size() * world_.groups().size(), "V9",
          std::to_string(after - before) + " copies of a store for members without room");
}

void Liveness::idles() {
  if (!core_.empty() && world_.profile().rest_is_cramped) spares_stores();
  if (has_failed()) return;
  const auto times_told = [this] {
    std::uint64_t sum = 0;
    for (const GroupId group : world_.groups()) sum += world_.transcript(group).time_calls;
    return sum;
  };
  // First lets old packets arrive and be answered.
  std::uint64_t told = 0;
  // A probe and its answer for each pair; two of them may fall into one second.
  const std::uint64_t nodes = judged().size();
  const std::uint64_t probes = world_.profile().group.probe_members ? 4 * nodes * (nodes - 1) : 0;
  for (int second = 0; second < quiet_within && !has_failed(); ++second) {
    const std::uint64_t steps = world_.steps();
    const std::uint64_t before = news();
    const bool has_deadline = !all_groups([&](GroupId group) { return !deadline_of(group); });
    const std::uint64_t calls = times_told();
    world_.run_for(seconds(1));
    // A cluster whose machine sets one deadline after the other is never idle.
    if (has_deadline && times_told() > calls) return;
    const std::uint64_t taken = world_.steps() - steps;
    require(
        taken <= idle_steps_per_node_and_second_max * world_.ids().size() * world_.groups().size(),
        "V9", "busy while idle: " + std::to_string(taken) + " events in a second");
    told = news() - before;
    if (told <= probes) return;
  }
  require(has_failed() || told <= probes, "V9",
          "more than heartbeats while idle: " + std::to_string(told) + " messages in a second");
}

// --- D8 ---

// All nodes have applied the same entries, so their files, with sessions and membership, must be
// equal.
void Liveness::takes_snapshots() {
  if (has_failed()) return;
  for (const NodeId id : judged()) operator_.take_snapshot(id);
  has_answered();
  for (const NodeId id : judged()) world_.check_files(id);
}

}  // namespace raft::sim
