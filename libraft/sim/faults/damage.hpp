// Corrupts the state machine data of replicas, and tracks whether the replicas are repaired.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft::sim {

class World;

/// Tracks corruption of one replica's state machine data, as of the replica's last step.
struct Damage {
  /// Whether the state is unreadable: computing a digest fails, and the machine's damage() returns
  /// an error. Cleared when the running process restores the state.
  bool is_unreadable = false;
  /// A number that stands for silent corruption, or 0 for none. Like real corruption, it changes
  /// the results of reads, and is saved in snapshots and stores. See ObservedMachine::flaw().
  std::uint64_t flaw = 0;
  std::uint64_t own_flaw = 0;  ///< The last flaw that was injected here, and so is no copy.
  /// The value of `flaw` for which the replica was found corrupt. Serving a read with this flaw is
  /// a violation. Set only after the replica has had time to persist the finding, since a crash
  /// before then may make the replica forget it.
  std::uint64_t known_flaw = 0;
  bool is_healing = false;
  /// Whether the replica has discarded its diverged state in order to install the leader's
  /// snapshot. Stays set, even across restarts, until that repair ends.
  bool is_set_aside = false;
  bool has_peers_store = false;  ///< A snapshot was restored as part of the ongoing repair.
  Index received{};  ///< The last index of a received snapshot that is not restored yet.
  bool is_healed_wrongly = false;  ///< The replica was still corrupt after its last repair.
  bool has_struck = false;         ///< The state was damaged at some time in this data directory.
  /// The operator has declared this state correct, so the simulator must not damage it.
  bool is_trusted = false;

  bool is_sound() const { return !is_unreadable && flaw == 0 && !is_healing; }
  std::optional<Error> error() const {
    if (!is_unreadable) return std::nullopt;
    return Error{Errc::corrupt, "the state cannot be read"};
  }
};

/// Returns false if any replica of the group is damaged or being repaired.
bool is_sound(const World& world, GroupId group);
/// Returns a running member whose state machine data is correct, or 0 if there is none. Prefers a
/// voter. Skips members whose data was replaced by a snapshot while the replicas disagreed.
NodeId sound_member(const World& world, GroupId group, const std::set<NodeId>& except);
/// Whether the simulator may corrupt this replica's state. The replica must be running, and the
/// operator must not have declared its state correct. The group must be able to detect corruption,
/// which requires at least three voters and a cluster version that supports state comparisons.
bool can_be_damaged(const World& world, NodeId id, GroupId group);
void damage_state(World& world, NodeId id, GroupId group, bool is_unreadable);
/// Removes the store and the snapshots of a node that is down; its log stays.
void lose_state(World& world, NodeId id, GroupId group);
/// Whether the injected damage is so severe that even a correct libraft could not recover from it:
/// - A corrupt state was copied to a peer before any replica could detect it, and cannot be
///   repaired. Either automatic repair (`integrity.heal`) is off, or no member has a correct state.
/// - Automatic repair is off, and damage in group A has cost group B its quorum. The damaged node's
///   whole data directory was discarded, including its replica of B. B's quorum may have come to
///   depend on that replica while the damage was still undetected.
bool is_beyond_repair(const World& world);

}  // namespace raft::sim
