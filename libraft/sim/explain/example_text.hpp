// Formats a minimized command sequence that reproduces a bug in a state machine.
#pragma once

#include <cstddef>
#include <string>

#include "sim/explain/reducer.hpp"

namespace raft::sim {

/// Returns a report with a table of the steps that reproduce the failure, then the failure and its
/// likely cause. `commands` is the number of commands before the run was minimized.
std::string text_of(const Reduced& reduced, std::size_t commands, const Subject& subject);

}  // namespace raft::sim
