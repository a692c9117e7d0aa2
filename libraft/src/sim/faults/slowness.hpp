// Parts of a node that work, but slowly: steadily, or on and off.
#pragma once

#include <cstdint>

#include <libraft/sim.hpp>
#include "core/random.hpp"

namespace raft::sim {

class World;

struct Slowness {
  enum class Kind : std::uint8_t {
    syncs,     ///< Most writes and syncs of the disk take `each`.
    commands,  ///< Each command takes that long to apply.
    pauses,    ///< Some commands do, the same on all nodes.
    captures,
    reads,
    hang,   ///< No call of the state machine returns.
    links,  ///< `link_bytes` take that long from the node to any other.
    count_  ///< Not a kind.
  };
  static constexpr std::uint64_t link_bytes = 100'000;

  Kind kind = Kind::syncs;
  Duration each{0};
};

const char* to_string(Slowness::Kind kind);
/// The fault that a run must allow.
Fault fault_of(Slowness::Kind kind);
Slowness draw_slowness(Slowness::Kind kind, Duration election_timeout, core::Random& random);
/// No two nodes are equally slow: each differs by some percent.
void slow_down(World& world, NodeId id, const Slowness& slowness, Duration duration);

}  // namespace raft::sim
