// Faults that slow down a component of a node, either constantly or intermittently.
#pragma once

#include <cstdint>

#include <libraft/sim.hpp>
#include "core/random.hpp"

namespace raft::sim {

class World;

struct Slowness {
  enum class Kind : std::uint8_t {
    syncs,     ///< Most disk writes and syncs are slow.
    commands,  ///< Every command is slow to apply.
    pauses,    ///< Every n-th log entry (the same ones on all nodes) is slow to apply.
    captures,
    reads,
    hang,   ///< No call of the state machine returns.
    links,  ///< The node's outgoing links have low bandwidth.
    count_  ///< The number of kinds.
  };
  static constexpr std::uint64_t link_bytes = 100'000;

  Kind kind = Kind::syncs;
  /// How long one slow operation takes. For Kind::links, the time to send `link_bytes` bytes.
  Duration each{0};
};

const char* to_string(Slowness::Kind kind);
/// Returns the Fault that must be enabled in a run's profile to inject this kind of slowness.
Fault fault_of(Slowness::Kind kind);
Slowness draw_slowness(Slowness::Kind kind, Duration election_timeout, core::Random& random);
/// Slows the node for `duration`. The delay varies by a few percent with the node's id.
void slow_down(World& world, NodeId id, const Slowness& slowness, Duration duration);

}  // namespace raft::sim
