// Builds the parts of a violation's report. Each part consists of whole lines.
#pragma once

#include <string>

#include <libraft/sim.hpp>
#include "sim/machine/transcript.hpp"
#include "sim/run/script.hpp"

namespace raft::sim {

/// Returns the report's headline: the seed, the violated rule, and a description of the violation.
std::string headline_of(const Summary::Violation& violation);

/// Sets the violation's explanation: the node and log index, and a minimal example if one is found.
void explain(Summary::Violation& violation, const Transcript& transcript, const Subject& subject);

/// Whether the explanation is enough to find the bug, so that the fault schedule need not be
/// minimised.
bool is_explained(const Summary::Violation& violation);
/// Lists the faults in `shrunk`, the minimised run that still shows the violation. `is_cut_short`
/// means that minimising stopped early. Used if is_explained() is false.
std::string text_of_faults(const Summary::Violation& violation, const Script& shrunk,
                           bool is_cut_short);
/// Returns the advice for a violation that does not recur when its seed is run again.
std::string text_of_unrepeatable_run();

/// Drops lines from the middle of `details`, so that the whole report has at most 30 lines.
std::string shortened(const std::string& details);

}  // namespace raft::sim
