// Why a connection is over.
#pragma once

#include <optional>
#include <string>

#include "protocol/hello.hpp"
#include "transport/connection_machine.hpp"

namespace raft::wire {

/// The reason that the owner of a connection gets with the last call.
struct Ending {
  std::optional<Closed>
      verdict;       ///< From the machine; absent: the network failed, or a deadline passed.
  std::string text;  ///< One line for a person.

  static Ending by(Closed verdict);

  /// For LogThrottle: equal for equal reasons, without text that the other side can choose.
  std::string kind() const;

  /// Whether one of the nodes refused the other.
  bool is_refusal() const;
  /// Whether it did so because the two belong to different clusters.
  bool is_between_clusters() const;
  /// The other side's refusal; null: it did not refuse.
  const Refused* refused_by_peer() const;
};

}  // namespace raft::wire
