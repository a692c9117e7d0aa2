// Decides when a follower that is preferred to the leader asks for the leadership.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include <libraft/options.hpp>
#include "core/core.hpp"
#include "replica/members/versions.hpp"

namespace raft::replica {

/// The follower decides, since only it knows whether its machine keeps up. It proves that by
/// linearizable reads that succeed in time, and then asks the leader for a transfer.
class Preference {
 public:
  enum class Step : std::uint8_t { none, probe, take_over };

  Preference(const GroupOptions& options, const core::Core& core, const Versions& versions)
      : options_(options), core_(core), versions_(versions) {}

  /// The replica calls this periodically. `is_fit` says that nothing keeps it from leading.
  Step next_step(bool is_fit, Instant now);
  /// The read or the transfer of the last step has ended.
  void step_ended(bool has_succeeded);
  /// The connected voters of priority 0.
  std::vector<NodeId> zero_priority_voters() const;
  bool outranks_leader() const;

 private:
  using Rank = std::pair<std::uint32_t, std::uint64_t>;

  std::uint64_t rendezvous_hash(NodeId voter) const;
  Rank rank_of(NodeId voter, std::uint32_t priority) const;
  int voters_preferred() const;

  const GroupOptions& options_;
  const core::Core& core_;
  const Versions& versions_;

  bool is_stepping_ = false;
  std::optional<Instant> fit_since_;
  Term fit_in_;
  int doublings_ = 0;  ///< Each recent attempt doubles the time for which the follower must be fit.
  Instant last_attempt_{};
};

}  // namespace raft::replica
