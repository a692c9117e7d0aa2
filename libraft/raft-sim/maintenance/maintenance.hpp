// Runs random maintenance under harsh faults, on clusters that are separate from the main run.
#pragma once

#include "core/random.hpp"
#include "sim/run/cluster.hpp"

namespace raft::sim::maintenance {

/// Runs each kind of maintenance with some probability, on a new cluster. Takes the seed and the
/// options from `world`, and reports a violation to it.
void run_some(World& world);

/// Sets the cluster up, and changes its members during lasting faults. Checks V37 and V38.
void change_members(Cluster& cluster, core::Random& random);

/// Adds hosts to an empty world, and then replaces their disks, moves groups and reuses group ids.
/// Checks E1, E2, C5, O5 and V4.
void replace_directories(World& world, core::Random& random);

/// Creates the cluster, then forces snapshot transfers and moves members. Checks V39 and V40.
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
