// Scenarios that simulate random operator tasks, such as membership changes, under harsh faults.
// Each scenario runs on a new cluster. Codes such as V37 refer to docs/internals/invariants.md.
#pragma once

#include <cstdint>

#include "core/random.hpp"
#include "sim/run/cluster.hpp"

namespace raft::sim::maintenance {

/// Runs a random subset of the scenarios below, each on a new cluster. `world` supplies the seed
/// and the options, and receives any invariant violation.
void run_some(World& world);

/// Sets the cluster up, and changes its members during lasting faults. Checks that writes continue
/// (invariant V37), and that changes which leave a healthy majority are accepted (V38).
void change_members(Cluster& cluster, core::Random& random);

/// Which nodes a program waits for after the erasure of a group. With all but the first it also
/// uses the id again, by a way round libraft's refusal. These are mistakes, which the tests plant.
enum class Barrier : std::uint8_t { all_nodes, running_nodes, none };

/// Adds hosts to an empty world, and then replaces their disks, and moves and deletes groups.
/// Checks that elections stay safe (invariants E1, E2), replicas apply the same commands (C5), only
/// removed replicas stop (O5), deleted groups stay deleted (O6), and membership changes finish
/// (V4).
void replace_directories(World& world, core::Random& random, Barrier barrier = Barrier::all_nodes);

/// Creates the cluster, then forces snapshot transfers and moves members. Checks that a lagging
/// follower catches up (invariant V39) and that a new voter can replace the old ones (V40).
void copy_large_states(Cluster& cluster, core::Random& random);

inline bool chance(core::Random& random, std::uint64_t percent) {
  return random.between(0, 100) < percent;
}

/// Returns a random item. `items` must not be empty.
template <class Item>
Item one_of(core::Random& random, const std::vector<Item>& items) {
  return items[random.between(0, items.size())];
}

template <class Item>
std::vector<Item> shuffled(core::Random& random, std::vector<Item> items) {
  for (std::size_t left = items.size(); left > 1; --left) {
    std::swap(items[left - 1], items[random.between(0, left)]);
  }
  return items;
}

/// Writes a maintenance step to the trace, and counts it in the run's coverage statistics.
void note(World& world, NodeId node, const std::string& what);

}  // namespace raft::sim::maintenance
