// Runs one seed of a cluster that suffers from slowness and load. See README.md.
#pragma once

#include <cstdint>
#include <iosfwd>

#include <libraft/sim.hpp>

namespace raft::sim::degraded {

/// Runs the seed with hand_over_when_slow and, if that passes, again without it. Both runs use
/// `options`. Summary::reached holds the number of commands that each run completed.
Summary run(std::uint64_t seed, const Options& options, const Subject& subject);

/// Prints how many commands completed under each kind of slowness, with and without
/// hand_over_when_slow. Returns false if the option lowers any count by more than 5%. Always
/// returns true if fewer than 200 seeds ran.
bool compare_yields(const Summary& summary, std::ostream& out);

}  // namespace raft::sim::degraded
