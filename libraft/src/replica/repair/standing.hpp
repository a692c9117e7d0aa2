// Defines how far a replica's state can be relied on (its "standing"), which events change that,
// and which marker files store it. This file does no I/O. docs/internals/architecture.md has the
// table of transitions.
//
// A "copy" is a state that came from a peer's snapshot, and that no comparison has confirmed yet.
// It may share that peer's error. A "split" means that states differ and no majority agrees.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "storage/snapshot_format.hpp"

namespace raft::replica {

enum class StateStanding : std::uint8_t {
  confirmed,  ///< The state was built from the log, or a comparison has confirmed it.
  trusted,    ///< The operator has declared the state to be right.
  /// The state came, or is coming, from a peer's snapshot. Its digest does not count towards a
  /// majority.
  copy,
  /// The replicas' states differ and no majority agrees. This replica may hold the only correct
  /// one.
  disputed,
  disputed_copy,  ///< The state is `disputed`, and it came, or is coming, from a peer's snapshot.
  /// A disputed state was taken out of service, so that a peer's snapshot can replace it.
  withdrawn,
  /// A peer's snapshot has replaced a disputed state, and the replicas' disagreement is still
  /// unresolved.
  replaced,
  outvoted,  ///< A comparison has found the state wrong, so it is out of service.
};

enum class StandingEvent : std::uint8_t {
  transfer_begun,  ///< A peer's snapshot has begun to arrive.
  restored,        ///< A peer's snapshot has been restored.
  split,           ///< A comparison has found different states and no majority.
  /// A comparison has determined the correct digest, but has not confirmed this replica's state.
  settled,
  confirmed,  ///< A comparison has found this state right.
  trusted,    ///< The operator has declared this state to be right.
  /// The replica stops serving requests because its state is outvoted or disputed. Stopping because
  /// the state is unreadable is a separate case, which leaves the standing unchanged.
  taken_out,
};

/// Returns the StateStanding that follows `event`. All transitions are defined here.
StateStanding next(StateStanding standing, StandingEvent event);

bool is_copy(StateStanding standing);
/// Whether, as far as this replica knows, the replicas' states differ and no state has a majority.
bool is_split(StateStanding standing);
/// Whether this replica may hold the only correct state. If so, the state must be saved before a
/// snapshot replaces it.
bool is_disputed(StateStanding standing);
/// Whether the replica must not serve requests from this state, even after a restart.
bool is_out_of_service(StateStanding standing);

using Marks = std::set<storage::StateMark>;
StateStanding standing_of(const Marks& marks);

struct MarkChange {
  storage::StateMark mark;
  bool is_set;
};
/// Returns the marker files to create or remove when the standing changes from `from` to `to`, in a
/// crash-safe order.
///
/// The result omits the marker changes that other code makes:
/// - Receiving a snapshot sets StateMark::copy.
/// - Replacing a bad state with a peer's snapshot sets StateMark::differs, then sets
///   StateMark::replaced, and finally clears StateMark::differs.
std::vector<MarkChange> mark_changes(StateStanding from, StateStanding to);

}  // namespace raft::replica
