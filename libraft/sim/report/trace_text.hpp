// Formats simulation events as the lines of a printed trace.
#pragma once

#include <iosfwd>
#include <string>

#include <libraft/types.hpp>

namespace raft::sim {

class World;

/// Prints one trace line in the format "time node role term commit/applied event". Low-level
/// events, such as packets, are skipped unless `shows_packets` is set.
void print_event(std::ostream& out, const World& world, NodeId node, const std::string& text,
                 bool shows_packets);

}  // namespace raft::sim
