// Simulated callers that each propose one command after another, and record the outcomes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/run/cluster.hpp"

namespace raft::sim::degraded {

class Load {
 public:
  struct Caller {
    NodeId node;
    Duration deadline{0};
    Duration pause_max{0};  ///< The longest pause after a successful command.
    std::size_t bytes = 0;
    bool has_session = false;
    bool repeats = true;
  };
  struct Counts {
    std::uint64_t done = 0;
    std::uint64_t busy = 0;
    std::uint64_t unknown = 0;
  };

  /// Scheduled simulation events point to this object, so it must live until they have all run.
  Load(Cluster& cluster, GroupId group);

  void add(const Caller& caller);
  const Counts& counts() const { return counts_; }
  /// Describes the first command that ended with unknown_outcome before its deadline and without a
  /// valid reason (see may_be_unknown()). Empty if there was none.
  const std::string& lost_answer() const { return lost_answer_; }
  /// The longest time for which one of the node's callers has waited for a success.
  Duration outage_of(NodeId node) const;

 private:
  struct Service {
    Caller caller;
    Instant asked{};  ///< When the current command was proposed, by the node's clock.
    Term asked_in{};  ///< The node's term when the current command was proposed.
    std::optional<Duration> awaited_since{};
    Duration outage{0};
  };

  void propose(std::size_t number);
  void answered(std::size_t number, const Result<Applied>& result);
  bool may_be_unknown(const Service& service) const;
  Term term_of(NodeId node) const;

  World& world_;
  GroupId group_;
  Inquiries& inquiries_;
  core::Random random_;
  Counts counts_;
  std::string lost_answer_;
  std::vector<Service> services_;  ///< One for each caller.
  std::uint64_t sessions_ = 0;
};

}  // namespace raft::sim::degraded
