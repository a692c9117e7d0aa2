// How far a replica's state can be relied on, what changes that, and its marks on disk. Without
// I/O. docs/internals/architecture.md has the table.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "storage/snapshot_format.hpp"

namespace raft::replica {

enum class StateStanding : std::uint8_t {
  confirmed,      ///< It was built from the log, or a comparison has confirmed it.
  trusted,        ///< It is confirmed, because the operator has named it as right.
  copy,           ///< It is, or is about to be, a peer's snapshot, and so counts for no majority.
  disputed,       ///< States differ, no majority agrees, and this one may be the only right one.
  disputed_copy,  ///< The same for a copy.
  withdrawn,      ///< It was disputed, and is kept aside so that a snapshot can take its place.
  replaced,       ///< A snapshot has taken its place during the present split.
  outvoted,       ///< It is wrong, and out of service.
};

enum class StandingEvent : std::uint8_t {
  transfer_begun,  ///< A peer's snapshot has begun to arrive.
  restored,        ///< A peer's snapshot has been restored.
  split,           ///< A comparison has found different states and no majority.
  settled,         ///< A comparison has ended a split, if any, without confirming this state.
  confirmed,       ///< A comparison has found this state right.
  trusted,         ///< The operator has named this state as right.
  taken_out,       ///< The state is taken out of service, although it can be read.
};

/// Returns the standing after the event. No other code changes a standing.
StateStanding next(StateStanding standing, StandingEvent event);

bool is_copy(StateStanding standing);
/// A split lasts, as far as this replica knows.
bool is_split(StateStanding standing);
/// The state may be the only right one, so it is kept if a snapshot replaces it.
bool is_disputed(StateStanding standing);
/// The state must not be served, also after a restart.
bool is_out_of_service(StateStanding standing);

using Marks = std::set<storage::StateMark>;
StateStanding standing_of(const Marks& marks);

struct MarkChange {
  storage::StateMark mark;
  bool is_set;
};
/// Returns the marks that a change of the standing writes, in an order that is safe if a crash cuts
/// it short. Two other places write marks themselves. A transfer sets `copy`. Healing sets
/// `differs`, then sets `replaced`, and finally removes `differs`.
std::vector<MarkChange> mark_changes(StateStanding from, StateStanding to);

}  // namespace raft::replica
