// Chooses the parts of the machine for a cluster version. Stored logs hold entries of all earlier
// versions, and each replica must replay them exactly as they were applied. So this folder is
// frozen, and tests/kvserver/store/released_rules_test.cpp pins it.
#pragma once

#include <memory>

#include "kvserver/store/ghosts.hpp"
#include "kvserver/store/room.hpp"

namespace kv {

/// Both are for `state.version`. For today's version they return the class itself.
std::unique_ptr<Room> room_of(const Room::Parts& parts);
std::unique_ptr<Ghosts> ghosts_of(raft::OrderedMap& map, State& state);

}  // namespace kv
