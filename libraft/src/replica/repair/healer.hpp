// Finds a sound snapshot for a replica whose state is damaged.
#pragma once

#include <map>
#include <optional>
#include <string>

#include <libraft/options.hpp>
#include "core/core.hpp"
#include "protocol/service.hpp"
#include "protocol/transport.hpp"

namespace raft::replica {

/// Asks one member after the other, and stays with one that prepares a snapshot. A snapshot that
/// the leader sends meanwhile goes first, and heals as well.
class Healer {
 public:
  Healer(const GroupOptions& options, const core::Core& core, Transport& transport);

  /// While the machine needs a snapshot and none is on its way. Returns the received one once the
  /// machine may be restored from it.
  std::optional<SnapshotInfo> tick(Instant now);
  /// Whether the snapshot in the reply is to be fetched.
  bool received(NodeId from, const HealReply& reply, Instant now);
  void transfer_ended(const SnapshotInfo& file, const Result<void>& result, Instant now);

  /// What it waits for, for Status::damage.
  std::string obstacle() const;

 private:
  void ask(Instant now);
  void pass_over(const std::string& why, Instant now);

  const GroupId group_;
  const Timing timing_;
  const core::Core& core_;
  Transport& transport_;
  const Index last_at_damage_;

  NodeId source_;
  bool wants_other_source_ = true;
  Instant heard_{};
  Instant ask_at_{};
  Duration pause_{};                        ///< Grows while members refuse or transfers fail.
  std::map<NodeId, std::string> refusals_;  ///< The last one of each member.
  std::optional<SnapshotInfo> file_;
};

}  // namespace raft::replica
