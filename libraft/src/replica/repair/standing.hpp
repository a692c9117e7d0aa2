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
  confirmed,      ///< The state was built from the log, or a comparison has confirmed it.
  trusted,        ///< The operator has declared the state to be right.
  copy,           ///< The state came, or is coming, from a peer. It counts towards no majority.
  disputed,       ///< States differ, no majority agrees, and this one may be the only right one.
  disputed_copy,  ///< Both `disputed` and `copy` apply.
  withdrawn,      ///< The state was disputed, and is set aside so that a snapshot can replace it.
  replaced,       ///< A snapshot has replaced the state, and the split is not settled yet.
  outvoted,       ///< A comparison has found the state wrong, so it is out of service.
};

enum class StandingEvent : std::uint8_t {
  transfer_begun,  ///< A peer's snapshot has begun to arrive.
  restored,        ///< A peer's snapshot has been restored.
  split,           ///< A comparison has found different states and no majority.
  settled,         ///< A comparison has found the right digest, but has not confirmed this state.
  confirmed,       ///< A comparison has found this state right.
  trusted,         ///< The operator has declared this state to be right.
  taken_out,       ///< The state is taken out of service, although it can be read.
};

/// Returns the standing after the event. No other code changes a standing.
StateStanding next(StateStanding standing, StandingEvent event);

bool is_copy(StateStanding standing);
/// Whether, as far as this replica knows, the states still differ and no majority agrees.
bool is_split(StateStanding standing);
/// Whether the state may be the only right one, and so must be saved before a snapshot replaces it.
bool is_disputed(StateStanding standing);
/// Whether the replica must not serve requests from this state, even after a restart.
bool is_out_of_service(StateStanding standing);

using Marks = std::set<storage::StateMark>;
StateStanding standing_of(const Marks& marks);

struct MarkChange {
  storage::StateMark mark;
  bool is_set;
};
/// Returns the marker files to create or remove for a change of standing, in a crash-safe order.
/// Two other places write marker files themselves. A snapshot transfer sets `copy`. Healing sets
/// `differs`, then sets `replaced`, and finally removes `differs`.
std::vector<MarkChange> mark_changes(StateStanding from, StateStanding to);

}  // namespace raft::replica
