// Prints a reduced example for the author of the state machine.
#pragma once

#include <cstddef>
#include <string>

#include "sim/explain/reducer.hpp"

namespace raft::sim {

/// Returns a table of the steps, the failure, and its likely cause. `commands` is the number of
/// commands in the original run.
std::string text_of(const Reduced& reduced, std::size_t commands, const Subject& subject);

}  // namespace raft::sim
