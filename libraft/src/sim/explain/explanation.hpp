// The parts of a report. Each is a text of whole lines.
#pragma once

#include <string>

#include <libraft/sim.hpp>
#include "sim/machine/transcript.hpp"
#include "sim/run/script.hpp"

namespace raft::sim {

/// The seed, the rule that is violated, and what has violated it.
std::string headline_of(const Summary::Violation& violation);

/// Sets the violation's explanation: its place in the cluster, and an example if there is one.
void explain(Summary::Violation& violation, const Transcript& transcript, const Subject& subject);

/// Whether the explanation leads to the bug without a search for the faults that it needs.
bool is_explained(const Summary::Violation& violation);
/// For a violation that is not explained: the faults of its shrunk script.
std::string text_of_faults(const Summary::Violation& violation, const Script& shrunk,
                           bool is_cut_short);
/// For one that a second run of its seed does not show.
std::string text_of_unrepeatable_run();

/// Leaves out lines in the middle, so that a report with these details has at most 30.
std::string shortened(const std::string& details);

}  // namespace raft::sim
