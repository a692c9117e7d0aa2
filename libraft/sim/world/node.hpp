// One simulated node: the state that survives its processes.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/sim.hpp>
#include <libraft/types.hpp>
#include "sim/disk/disk.hpp"
#include "sim/disk/simulated_storage.hpp"
#include "sim/faults/damage.hpp"
#include "sim/machine/flushed_machine.hpp"
#include "sim/machine/machine_faults.hpp"
#include "sim/machine/stored_machine.hpp"
#include "sim/world/clock.hpp"
#include "sim/world/events.hpp"
#include "sim/world/wall_clock.hpp"

namespace raft::sim {

class Process;

struct Node {
  Node(NodeId node, InstanceId fresh_instance, Clock own_clock);
  ~Node();

  Damage damage_of(GroupId group) const {
    const auto found = damage.find(group);
    return found == damage.end() ? Damage{} : found->second;
  }

  const NodeId id;
  InstanceId instance;  ///< Of the directory, or of the one that the next start will make.
  std::string address;  ///< Where the next start listens.
  std::vector<std::string> told_of;  ///< Addresses of others that its last start was given.
  Clock clock;
  std::vector<Step> jumps;  ///< Of `clock`.
  WallClock wall;
  std::uint64_t host_boots = 1;  ///< Across those, a process cannot compare readings of `clock`.
  std::unique_ptr<Disk> disk = std::make_unique<Disk>();
  Ledger ledger;
  std::map<GroupId, FlushPoints> points;  ///< The simulated stores of durable machines.
  std::map<GroupId, Store> stores;        ///< The real ones of Subject::durable_machine.
  std::map<GroupId, Damage> damage;
  MachineFaults machine_faults;
  /// For each group that it has erased, the index of the membership that was committed then.
  std::map<GroupId, Index> erased_under;
  std::shared_ptr<DiskWeather> disk_weather = std::make_shared<DiskWeather>();
  Duration paused_until{0};                 ///< Handles no event before.
  std::vector<Events::Function> postponed;  ///< The events of a pause without a known end.
  Duration held_until{0};                   ///< Its loop waits for a sync; its other threads go on.
  Duration last_start{-1};                  ///< Of a group.
  Duration starts_until{0};                 ///< Its loop is held by the syncs of that start.
  /// After a jump of its clock: the next tick notices it, and the turn behind that may be late.
  unsigned ticks_after_jump = 0;

  /// Since when the earlier release is installed; absent: the newer one is. Changes while it is
  /// down.
  std::optional<Duration> old_since;

  std::unique_ptr<Process> process;  ///< Null: down.
  std::uint64_t lives = 0;
  /// Why groups of the present process have failed, or of the last one. A failed start counts for
  /// the first group.
  std::map<GroupId, Error> failures;
  std::vector<GroupId> new_failures;  ///< To be checked after the present event.

  /// A bit has flipped in data that its next start reads: that start must be refused.
  bool is_rotten = false;
  /// A bit has flipped in one of its snapshots, needed or not.
  bool has_rotten_file = false;
  /// Its directory is damaged, lost or old: it cannot continue as this member.
  bool is_lost = false;
  /// Its next start finds that the directory was copied.
  bool is_copied = false;
  /// It runs on a copy that may lack something. Peers may refuse it at any time.
  bool is_old_copy = false;
  /// The operator does not see its failure or its loss before.
  Duration unnoticed_until{0};
};

/// The first address of a node.
inline std::string address_of(NodeId id) { return "n" + to_string(id) + ":7000"; }

}  // namespace raft::sim
