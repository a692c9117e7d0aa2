// The steps of run() and report_of() one by one, so that simulate() can print between them.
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
/// For a run that is repeated only for its trace or its timeline.
Summary run_unexplained(std::uint64_t seed, const Options& options, const Subject& subject);
/// The lines of report_of() after the headline, however many they are.
std::string details_of(const Summary::Violation& violation, const Options& options,
                       const Subject& subject);

}  // namespace raft::sim
