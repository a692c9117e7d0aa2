// Prints a reduced example for the author of the state machine.
#pragma once

#include <cstddef>
#include <string>

#include "sim/explain/reducer.hpp"

namespace raft::sim {

/// The steps as a table, what is wrong after them, and the likely cause. The run had `commands`.
std::string text_of(const Reduced& reduced, std::size_t commands, const Subject& subject);

}  // namespace raft::sim
