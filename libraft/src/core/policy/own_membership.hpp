// Tracks whether this data directory is a member of its group: whether it was added, was removed,
// or is returning after an erasure. Safety depends on it, because an erased replica must keep the
// promises of its former log.
//
// An erasure leaves a tombstone, HardState::erased, with the current term and the last log entry's
// term and index. Elections use that last entry in place of the erased log. See
// docs/internals/decisions/0037-an-erased-replica-keeps-its-promises.md.
#pragma once

#include <optional>

#include <libraft/membership.hpp>
#include "core/log.hpp"
#include "protocol/durable.hpp"

namespace raft::core {

/// `log` and `hard` are always the node's present ones. Only `hard.erased` is changed.
class OwnMembership {
 public:
  /// A restarted node knows from its log whether it was removed.
  OwnMembership(NodeId id, InstanceId instance, const Log& log, const HardState& hard);

  /// Called for each membership when it is committed.
  void membership_committed(const LoggedMembership& committed, const Log& log, HardState& hard);
  /// A member says that the membership at `index` has removed this node. Returns whether this node
  /// takes that for news.
  bool accept_removal(Index index, const Log& log, Index commit);

  /// This log reaches as far as the leader's. If a rejoining replica awaits no entry yet, it now
  /// awaits the last one.
  void await_log_end(const Log& log, HardState& hard);
  /// The leader has `entry`, so a rejoining replica has not caught up before it has committed that.
  void await_entry(EntryId entry, HardState& hard);
  /// Makes an erased replica a member again once it has caught up.
  void return_if_caught_up(const Log& log, HardState& hard);

  /// A committed membership names this very directory, or once did.
  bool was_named() const { return named_by_.has_value(); }
  /// The index of that membership; after a restart, of the last one that was known as committed.
  std::optional<Index> named_by() const { return named_by_; }
  /// A committed membership does not name this node any more, and nothing in the log takes it in
  /// again.
  bool is_removed(const Log& log) const;
  bool may_campaign(const Log& log, const HardState& hard) const;

 private:
  bool is_named_by(const LoggedMembership& logged) const;
  EntryId* awaited(HardState& hard);
  void follow_return(const LoggedMembership& committed, const Log& log, HardState& hard);

  NodeId id_;
  InstanceId instance_;
  /// As Erasure::awaited, while a replica that began with an empty log has no tombstone yet.
  std::optional<EntryId> first_contact_;
  std::optional<Index> named_by_;    ///< The first committed membership known to name this node.
  std::optional<Index> removed_by_;  ///< The committed membership that does not name it any more.
};

/// Whether the leader of `term` may wrongly believe that this replica has the entry at `index`.
/// That happens if the replica acknowledged the entry in that term, and then erased its log.
bool may_count_on_erased_entry(Term term, Index index, const Erasure& erased);

}  // namespace raft::core
