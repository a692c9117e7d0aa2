// The times and limits of links.
#pragma once

#include <chrono>
#include <cstddef>

#include <libraft/types.hpp>
#include "protocol/limits.hpp"
#include "transport/connection_machine.hpp"

namespace raft::wire {

/// Most users should leave these alone.
struct LinkRules {
  Duration connect_timeout = std::chrono::seconds(2);
  /// From the open connection to both hellos being judged.
  Duration handshake_timeout = std::chrono::seconds(5);
  /// For a whole introduction, from the dial to the reply.
  Duration introduce_timeout = std::chrono::seconds(5);
  /// How long an inbound peer waits until its address has confirmed its hello. It takes this long
  /// only if no system answers at that address.
  Duration proof_timeout = std::chrono::seconds(1);
  /// Until a peer whose address has not answered is asked there again.
  Duration proof_pause = std::chrono::seconds(10);
  /// A peer is lost when its system has not answered for this long.
  Duration idle_timeout = std::chrono::seconds(5);
  /// An incomplete frame must grow by this much within each idle_timeout. Otherwise a peer that
  /// sends single bytes could hold the connection for ever.
  std::size_t frame_bytes_min = std::size_t{64} << 10;
  /// Bulk connections are closed when they have not been used for this long.
  Duration bulk_idle_timeout = std::chrono::seconds(60);

  Duration redial_first = std::chrono::milliseconds(20);
  Duration redial_max = redial_pause_max;

  /// Introductions that this node makes at one address at a time; the others wait.
  std::size_t introductions_max = 8;
  /// Inbound connections without a hello yet, or for an introduction.
  std::size_t newcomers_max = 64;
  /// Inbound connections of each kind from nodes that set_peers() does not name.
  std::size_t strangers_max = 64;
  ConnectionMachine::Limits limits{};
};

}  // namespace raft::wire
