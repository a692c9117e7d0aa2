// What a seed draws for a degraded run.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/faults/slowness.hpp"
#include "sim/run/profile.hpp"

namespace raft::sim::degraded {

enum class Where : std::uint8_t { nowhere, leader, follower, everywhere };

enum class Demand : std::uint8_t {
  rare,    ///< One write in some seconds, so that a group may sleep in between.
  steady,  ///< Two callers on each node.
  flood,   ///< More than the machines can apply.
};

enum class Incident : std::uint8_t {
  join,
  transfer,
  burst,
  raise_priority,  ///< A follower gets a higher priority.
  drain,           ///< The leader gets priority 0.
  // A run has at most one of the following.
  stop,     ///< A follower or the leader shuts down during a long read.
  crash,    ///< The leader crashes.
  failure,  ///< The leader's replica fails, and its node keeps answering.
  restart,  ///< The same, and the group is started again at once.
  count_    ///< Not an incident.
};

struct Conditions {
  Profile profile;
  Slowness slowness;
  Where where = Where::nowhere;
  Demand demand = Demand::steady;
  std::vector<Incident> incidents;
  bool has_slow_followers = false;  ///< Their disks are slow too, but steadily.
  bool has_outcast = false;         ///< One follower can reach only the first leader.
  bool is_far = false;              ///< Packets take up to 70 ms.

  bool has(Incident incident) const;
  bool is_slow(Slowness::Kind kind) const {
    return where != Where::nowhere && slowness.kind == kind;
  }
  /// Whether a node or a replica stops during the run, so that its pending replies are lost.
  bool loses_replica() const;
  /// The kind of slowness, or "none".
  std::string name() const;
  std::string describe() const;
};

Conditions draw_conditions(std::uint64_t seed);

}  // namespace raft::sim::degraded
