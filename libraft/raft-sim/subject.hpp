// The state machine and workload that raft-sim simulates.
#pragma once

#include <libraft/sim.hpp>

namespace raft_sim {

/// Returns raft::sim::register_subject(), extended so that allocations can fail
/// (Subject::without_memory). For that, subject.cpp replaces the program's `operator new`.
raft::sim::Subject subject();

}  // namespace raft_sim
