// The state machine and workload that raft-sim simulates.
#pragma once

#include <libraft/sim.hpp>

namespace raft_sim {

/// Returns what raft-sim tests: a state machine of named registers, and its workload. Also sets
/// Subject::without_memory, which lets the simulator make allocations fail. For that, subject.cpp
/// replaces the program's `operator new`.
raft::sim::Subject subject();

}  // namespace raft_sim
