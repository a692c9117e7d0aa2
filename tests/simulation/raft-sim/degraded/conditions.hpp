// The randomly chosen slowness, load and incidents of a run of a degraded cluster.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/faults/slowness.hpp"
#include "sim/run/profile.hpp"

namespace raft::sim::degraded {

enum class Where : std::uint8_t { nowhere, leader, follower, everywhere };

enum class Demand : std::uint8_t {
  rare,    ///< Writes are seconds apart, so that a group may sleep in between.
  steady,  ///< Two callers on each node.
  flood,   ///< More commands than the state machines can apply.
};

enum class Incident : std::uint8_t {
  join,
  transfer,
  burst,
  raise_priority,  ///< A follower gets a higher priority.
  drain,           ///< The leader gets priority 0.
  // A run has at most one of the four incidents below.
  stop,     ///< A follower or the leader shuts down during a long read.
  crash,    ///< The leader crashes.
  failure,  ///< The leader's replica fails, and its node keeps answering.
  restart,  ///< Like `failure`, but the group is restarted at once.
  count_    ///< Not an incident.
};

struct Conditions {
  Profile profile;
  Slowness slowness;
  Where where = Where::nowhere;
  Demand demand = Demand::steady;
  std::vector<Incident> incidents;
  bool has_slow_followers = false;  ///< The followers' disks are also slow, at a steady rate.
  bool has_outcast = false;         ///< One follower can reach only the run's initial leader.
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
