// The lines of a printed trace.
#pragma once

#include <iosfwd>
#include <string>

#include <libraft/types.hpp>

namespace raft::sim {

class World;

/// Prints: time node role term commit/applied event. `shows_packets`: as in Options.
void print_event(std::ostream& out, const World& world, NodeId node, const std::string& text,
                 bool shows_packets);

}  // namespace raft::sim
