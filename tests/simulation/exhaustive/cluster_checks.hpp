// What must hold between nodes. The ids are those of docs/internals/invariants.md; decision 24 says
// why these rules are not the simulator's.
#pragma once

#include <cstddef>
#include <vector>

#include "tests/simulation/exhaustive/catalog.hpp"
#include "tests/simulation/exhaustive/state.hpp"

namespace raft::exhaustive {

/// The longest sequence of entries that any node ever knew to be committed.
const std::vector<Facts::Committed>& committed(const Catalog& catalog, const State& state);

/// A state by itself: E1, E13, L1, L4, L7 (with it C5), C2. Throws Violation.
void check_state(const Catalog& catalog, const State& state);

/// A move of one node: C1, L7, T2. Throws Violation.
void check_move(const Catalog& catalog, const State& before, const State& after, std::size_t node,
                const Outcome& outcome);

}  // namespace raft::exhaustive
