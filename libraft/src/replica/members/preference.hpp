// Decides when a follower that outranks the leader, for example by priority, asks for leadership.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include <libraft/options.hpp>
#include "core/core.hpp"
#include "replica/versions.hpp"

namespace raft::replica {

/// Moves leadership to a follower that outranks the leader. Nodes rank by priority. With
/// GroupOptions::spread_leaders, a hash of the group id and node id breaks ties.
///
/// The follower initiates the transfer, because only it can tell whether its state machine keeps
/// up. It first tests itself with linearizable reads. If they keep succeeding in time, it asks the
/// leader for the transfer.
class Preference {
 public:
  enum class Step : std::uint8_t { none, probe, take_over };

  Preference(const GroupOptions& options, const core::Core& core, const Versions& versions)
      : options_(options), core_(core), versions_(versions) {}

  /// Returns this follower's next step towards taking over leadership. Called periodically.
  /// `is_fit` is true if nothing prevents the replica from leading.
  Step next_step(bool is_fit, Instant now);
  /// Reports the result of the step that next_step() returned: a linearizable read for Step::probe,
  /// or a leadership transfer for Step::take_over.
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
  /// The exponent of the backoff between this follower's requests for leadership. It is the number
  /// of recent requests, capped at `fit_doublings_max`.
  int doublings_ = 0;
  Instant last_attempt_{};
};

}  // namespace raft::replica
