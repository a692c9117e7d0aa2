// What the command simulates.
#pragma once

#include <libraft/sim.hpp>

namespace raft_sim {

/// raft::sim::register_subject() with Subject::without_memory, for which subject.cpp replaces the
/// program's `operator new`.
raft::sim::Subject subject();

}  // namespace raft_sim
