// Exposes the individual steps of run() and report_of(), so that simulate() can print between them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include <libraft/sim.hpp>

namespace raft::sim {

/// Called with the violation as soon as the run has ended, before the explanation is computed.
using OnViolation = std::function<void(const Summary::Violation&)>;

Summary run(std::uint64_t seed, const Options& options, const Subject& subject,
            const OnViolation& on_violation);
/// Like run(), but does not analyse why a violation arose. Used to repeat a run in order to record
/// its trace or timeline.
Summary run_unexplained(std::uint64_t seed, const Options& options, const Subject& subject);
/// Returns the lines of report_of() that follow the headline, without shortening them.
std::string details_of(const Summary::Violation& violation, const Options& options,
                       const Subject& subject);

}  // namespace raft::sim
