// Finds a sound snapshot for a replica whose state is damaged.
#pragma once

#include <optional>
#include <string>

#include <libraft/options.hpp>
#include "core/core.hpp"
#include "protocol/service.hpp"
#include "replica/snapshot_receiver.hpp"

namespace raft::replica {

/// Whether a replica of this membership heals from the error, and does not fail.
bool may_heal(const GroupOptions& options, const Membership& membership, const Error& why);

/// Asks one member after the other, and stays with one that prepares a snapshot. A snapshot that
/// the leader sends meanwhile goes first, and heals as well.
class Healer {
 public:
  Healer(Error why, const GroupOptions& options, const core::Core& core, Transport& transport,
         SnapshotReceiver& receiver);

  /// Returns the received snapshot once the machine may be restored from it.
  std::optional<SnapshotInfo> tick(Instant now);
  void received(NodeId from, const HealReply& reply, Instant now);
  void transfer_ended(const SnapshotInfo& file, const Result<void>& result, Instant now);

  /// See Status::damage.
  Error damage() const;

 private:
  void ask(Instant now);
  void pass_over(const std::string& why, Instant now);

  const Error why_;
  const GroupOptions& options_;
  const core::Core& core_;
  Transport& transport_;
  SnapshotReceiver& receiver_;
  const Index last_at_damage_;

  NodeId source_;
  bool wants_other_source_ = true;
  Instant heard_{};
  Instant ask_at_{};
  Duration pause_{};  ///< Grows while members refuse or transfers fail.
  std::string obstacle_;
  std::optional<SnapshotInfo> file_;
};

}  // namespace raft::replica
