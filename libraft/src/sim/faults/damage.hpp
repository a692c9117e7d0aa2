// States that are wrong or cannot be read, and the checks that they heal.
#pragma once

#include <cstdint>
#include <optional>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft::sim {

class World;

/// What is wrong with the state of one replica, as of its last step.
struct Damage {
  /// Until it is restored while its process runs. Shows in digests and in damage().
  bool is_unreadable = false;
  /// Not 0: the state is wrong. The flaw is part of the state: reads see it, and snapshots and
  /// stores carry it. See ObservedMachine::flaw().
  std::uint64_t flaw = 0;
  /// The flaw for which the replica was taken out of service, once it has had time to store that.
  std::uint64_t known_flaw = 0;
  bool is_healing = false;
  bool is_set_aside = false;     ///< In a dispute; until the healing ends, also after a restart.
  bool has_peers_store = false;  ///< A restore has succeeded, and the healing has not ended yet.
  Index received{};  ///< The end of a peer's snapshot that the state has not reached yet.
  bool is_healed_wrongly = false;  ///< The last healing has ended with a wrong state.
  bool has_struck = false;         ///< The state was damaged at some time in this data directory.
  /// The operator has trusted this state, so the simulator must not damage it afterwards.
  bool is_trusted = false;

  bool is_sound() const { return !is_unreadable && flaw == 0 && !is_healing; }
  std::optional<Error> error() const {
    if (!is_unreadable) return std::nullopt;
    return Error{Errc::corrupt, "the state cannot be read"};
  }
};

/// No replica of the group is damaged or heals.
bool is_sound(const World& world, GroupId group);
/// A running member that can be trusted: its state is right, and was not replaced during the
/// dispute. A voter if there is one; 0: none.
NodeId sound_member(const World& world, GroupId group);
/// Whether the replica runs in a group that has the version and the voters to compare states.
bool can_be_damaged(const World& world, NodeId id, GroupId group);
void damage_state(World& world, NodeId id, GroupId group, bool is_unreadable);
/// Removes the store and the snapshots of a node that is down; its log stays.
void lose_state(World& world, NodeId id, GroupId group);
/// Whether no correct implementation could repair the damage. That is so if a wrong state was
/// copied before any replica could know that it is wrong, and the remaining replicas cannot outvote
/// it. Without healing, it is also so if one group came to need a voter before the node's damage in
/// another group was known to cost its whole directory.
bool is_beyond_repair(const World& world);

}  // namespace raft::sim
