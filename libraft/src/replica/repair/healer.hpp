// Finds a sound snapshot for a replica whose state is damaged.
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
  /// The replica calls this while its machine needs a snapshot and none is on its way. It returns
  /// the received snapshot once the machine may be restored from it.
  std::optional<SnapshotInfo> tick(Instant now);
  /// Whether the snapshot in the reply is to be fetched.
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
    /// How many sources took too long. Each one doubles the time that the next one gets.
    int overdue = 0;
    Instant heard{};
    Instant ask_at{};
    Duration pause{};                          ///< Grows while members refuse or transfers fail.
    std::map<NodeId, std::string> refusals{};  ///< Why each member last failed to help.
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
