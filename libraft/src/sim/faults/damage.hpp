// Corrupts the state of replicas, and tracks whether they heal.
#pragma once

#include <cstdint>
#include <optional>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft::sim {

class World;

/// What is wrong with the state of one replica, as of its last step.
struct Damage {
  /// Reading the state fails, both in digests and in the machine's damage(). It lasts until the
  /// running process restores the state.
  bool is_unreadable = false;
  /// Nonzero if the state is silently wrong. The flaw is part of the state: reads see it, and
  /// snapshots and stores carry it. See ObservedMachine::flaw().
  std::uint64_t flaw = 0;
  /// The flaw for which the replica was taken out of service. Set only once the replica has had
  /// time to persist that verdict.
  std::uint64_t known_flaw = 0;
  bool is_healing = false;
  /// The replica has set its disputed state aside for the leader's snapshot. Stays set until the
  /// healing ends, even across restarts.
  bool is_set_aside = false;
  bool has_peers_store = false;  ///< A restore has succeeded, and the healing has not ended yet.
  Index received{};  ///< The last index of a received snapshot that is not restored yet.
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

/// Whether no replica of the group is damaged or healing.
bool is_sound(const World& world, GroupId group);
/// Returns a running member whose state is correct and was not replaced while the replicas
/// disagreed. Prefers a voter, and returns 0 if there is no such member.
NodeId sound_member(const World& world, GroupId group);
/// Whether the replica is running, and its group can detect damage: that takes a cluster version
/// with comparisons, and at least three voters. False if the operator has trusted its state.
bool can_be_damaged(const World& world, NodeId id, GroupId group);
void damage_state(World& world, NodeId id, GroupId group, bool is_unreadable);
/// Removes the store and the snapshots of a node that is down; its log stays.
void lose_state(World& world, NodeId id, GroupId group);
/// Whether even a correct implementation could not repair the damage. There are two cases:
/// - A wrong state was copied before any replica could detect it, and the rest cannot outvote it.
/// - Healing is off, so damage in one group costs a node its whole data directory. Before that was
///   known, another group came to need that node for its quorum.
bool is_beyond_repair(const World& world);

}  // namespace raft::sim
