// Runs one seed of a cluster that suffers from slowness and load. See README.md.
#pragma once

#include <cstdint>
#include <iosfwd>

#include <libraft/sim.hpp>

namespace raft::sim::degraded {

/// Runs the seed twice: with and without hand_over_when_slow. `options` may trace the first run.
/// Summary::reached counts the commands that each run has completed.
Summary run(std::uint64_t seed, const Options& options, const Subject& subject);

/// Prints the completed commands for each kind of slowness. Returns false if the runs with
/// handovers completed too few, provided that there are enough seeds to tell.
bool compare_yields(const Summary& summary, std::ostream& out);

}  // namespace raft::sim::degraded
