// One seed of a cluster that is slow but whole. See README.md.
#pragma once

#include <cstdint>
#include <iosfwd>

#include <libraft/sim.hpp>

namespace raft::sim::degraded {

/// Runs the seed with handovers for slowness, which `options` may trace, and without them.
/// Summary::reached has the commands that each run has completed.
Summary run(std::uint64_t seed, const Options& options, const Subject& subject);

/// Prints those commands for each kind of slowness. False: the summary is of enough seeds to tell,
/// and with handovers too few were completed.
bool compare_yields(const Summary& summary, std::ostream& out);

}  // namespace raft::sim::degraded
