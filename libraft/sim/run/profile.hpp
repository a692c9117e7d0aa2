// The settings of one seed: the kind of cluster, and the faults that may occur.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include <libraft/options.hpp>
#include <libraft/sim.hpp>
#include "replica/tuned_options.hpp"

namespace raft::sim {

struct Profile {
  std::uint64_t seed = 1;
  std::uint64_t nodes = 5;
  std::uint64_t groups = 1;
  std::uint64_t operations = 500;
  std::set<Fault> faults;   ///< Drawn for this run.
  std::set<Fault> allowed;  ///< For all runs; those after the recovery may be any of these.

  TunedOptions group;
  bool is_durable = false;
  std::optional<bool> machine_blocks = true;  ///< Absent: as the machine itself says.
  /// The larger the state of a machine in memory is, the less often the nodes' states are compared.
  bool compares_large_states_rarely = false;
  bool has_initial_members =
      false;                        ///< All start with the same list; else one founds, others join.
  std::int64_t drift_permille = 0;  ///< Clocks run up to so much fast or slow.
  std::uint64_t late_turns = 0;     ///< Permille of turns that take in several events.
  /// Snapshot files and restores take as long as if the state had so many more bytes.
  std::uint64_t ballast_bytes = 0;

  /// What the first group begins with.
  enum class Origin : std::uint8_t { nothing, backup, store };
  Origin origin = Origin::nothing;
  bool joins_late = false;  ///< The faults begin once there is a leader, while nodes still join.
  bool quarantines = true;  ///< Else quarantine_state() keeps nothing, as by default.
  Duration latency_max = std::chrono::microseconds(500);  ///< Of packets, until the faults stop.

  std::uint64_t clients = 8;  ///< Of each group.
  std::uint64_t read_percent = 35;
  Duration inquiry_pause{0};  ///< The mean between two calls of other kinds; 0: none is made.

  /// With Fault::upgrade: the version of libraft that the earlier release holds, if the subject
  /// allows it.
  std::uint32_t earlier_library = newest_library_version;

  /// More directories are lost than the cluster can bear: it need not recover.
  bool is_over_limit = false;
  // After the faults.
  bool only_core_recovers = false;  ///< A majority comes back, the others stay faulty.
  bool core_restarts = false;       ///< The core loses its power once more.
  bool core_is_damaged = false;     ///< One of its states becomes unreadable.
  bool rest_is_cramped = false;     ///< Its dead nodes return, without room for a snapshot.
  bool rest_is_removed = false;     ///< By the operator, from all groups.
  int calm = 8;                     ///< For so many election timeouts there may be no new term.
  bool takes_snapshots = false;     ///< Everywhere, to be compared.
  bool lets_hours_pass = false;

  bool has(Fault fault) const { return faults.contains(fault); }
  /// The second group has few requests, so that it sleeps during most faults.
  static bool is_quiet(GroupId id) { return id == GroupId{1}; }
  /// How long the faults go on, and about how long the clients need.
  Duration length() const {
    return std::chrono::milliseconds(20) * static_cast<std::int64_t>(operations);
  }
};

/// The initial number of nodes: from 1 to 7, mostly few.
std::uint64_t draw_nodes(std::uint64_t seed);

/// Draws about half of the faults allowed, and small values for limits, batches and timeouts: most
/// bugs live where something is full, and a seed with every fault at once hides as much as it
/// finds. All draws are independent, so that any two features meet in some seeds.
Profile draw_profile(std::uint64_t seed, const Options& options);

}  // namespace raft::sim
