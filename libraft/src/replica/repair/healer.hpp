// Finds a healthy member's snapshot to replace this replica's damaged state machine data.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "replica/context.hpp"

namespace raft::replica {

/// Asks the members in turn for a snapshot, and waits for a while if a member is preparing one. If
/// the leader sends a snapshot meanwhile, that snapshot takes precedence and also heals the
/// replica.
class Healer {
 public:
  explicit Healer(const Context& context) : context_(context) {}

  /// Starts a new search for a snapshot. Called when the state has become unusable.
  void begin();
  /// Returns the received snapshot once the state machine may be restored from it. The replica
  /// calls this while the state machine needs a snapshot and no transfer is in progress.
  std::optional<SnapshotInfo> tick(Instant now);
  /// Handles a member's reply. Returns true if the caller should fetch the snapshot that it offers.
  bool received(NodeId from, const HealReply& reply, Instant now);
  void transfer_ended(const SnapshotInfo& file, const Result<void>& result, Instant now);

  /// Describes what the healer is waiting for. The text appears in Status::damage.
  std::string waiting_reason() const;

 private:
  struct Search {
    Index last_at_damage{};
    NodeId source{};
    bool wants_other_source = true;
    Instant asked_since{};
    /// How many times a member has failed to prepare a snapshot in time, capped at `doublings_max`.
    /// The timeout for the next member is doubled this many times.
    int overdue = 0;
    Instant heard{};
    Instant ask_at{};
    /// The backoff before asking the next member for a snapshot. It grows with each failed attempt.
    Duration pause{};
    /// For each member, why the last attempt to fetch a snapshot from it failed.
    std::map<NodeId, std::string> refusals{};
    std::optional<SnapshotInfo> file{};
  };

  void ask(Instant now);
  void pass_over(const std::string& why, Instant now);

  const Context& context_;
  const core::Core& core_ = context_.core;
  const Timing& timing_ = context_.options.timing;
  Search search_{};
};

}  // namespace raft::replica
