// The settings of one seed: the kind of cluster, and the faults that may occur.
#pragma once

#include <cstdint>
#include <set>

#include <libraft/options.hpp>
#include <libraft/sim.hpp>

namespace raft::sim {

struct Profile {
  std::uint64_t seed = 1;
  std::uint64_t nodes = 5;
  std::uint64_t groups = 1;  ///< 2 to 4 in every eleventh seed.
  std::uint64_t operations = 500;
  std::set<Fault> faults;  ///< Drawn for this run.

  GroupOptions group;
  bool is_durable = false;
  bool machine_blocks = true;
  bool has_initial_members =
      false;                        ///< All start with the same list; else one founds, others join.
  std::int64_t drift_permille = 0;  ///< Clocks run up to so much fast or slow.
  std::uint64_t late_turns = 0;     ///< Permille of turns that take in several events.

  /// With Fault::upgrade: libraft's version in the earlier release, if the subject allows it.
  std::uint32_t earlier_library = newest_library_version;

  /// More directories are lost than the cluster can bear: it need not recover.
  bool is_over_limit = false;
  // After the faults.
  bool only_core_recovers = false;  ///< A majority comes back, the others stay faulty.
  bool core_restarts = false;       ///< The core loses its power once more.
  int calm = 8;                     ///< For so many election timeouts there may be no new term.
  bool hands_over = false;          ///< A transfer is asked for.
  bool isolates_one = false;        ///< A follower is cut off for a while.
  bool cuts_leader = false;
  bool stalls_disks = false;     ///< All disks stall at once.
  bool fills_leader = false;     ///< Its disk.
  bool takes_snapshots = false;  ///< Everywhere, to be compared.

  bool has(Fault fault) const { return faults.contains(fault); }
};

/// Draws about half of the faults allowed, and small values for limits, batches and timeouts: most
/// bugs live where something is full, and a seed with every fault at once hides as much as it
/// finds.
Profile draw_profile(std::uint64_t seed, const Options& options);

}  // namespace raft::sim
