// Bootstraps a group: the initial members agree, and the one with the smallest id (the founder)
// writes the first log entry. Also prevents a node that has lost its disk from bootstrapping the
// group a second time.
#pragma once

#include "protocol/limits.hpp"
#include "replica/bootstrap/start_context.hpp"
#include "util/log_throttle.hpp"

namespace raft::replica {

/// Before a bootstrap, a node without a cluster waits this long for a connection from an existing
/// cluster that lists it as a member. The wait exceeds the maximum redial interval, so such a
/// cluster has time to dial this node.
inline constexpr Duration founding_quiet = 2 * redial_pause_max;
/// A dialler of another wire version postpones a bootstrap for this long. Some releases pause for
/// five seconds before they dial again.
inline constexpr Duration other_version_quiet = std::chrono::seconds(10);

class Bootstrap {
 public:
  struct Events {
    /// Called when this node has bootstrapped the group by writing its first log entry.
    std::function<void(RecoveredLog)> founded;
    /// Called when an existing cluster accepts this node as a member.
    std::function<void(ClusterId)> claimed;
  };

  Bootstrap(StartContext& start, Events events) : start_(start), events_(std::move(events)) {}

  /// Makes a node without a cluster wait before it bootstraps one: the node may have lost its disk,
  /// and its old cluster needs time to contact it. Home::quiet sets the length of the wait. The
  /// wait starts with the first tick, since no peer can connect earlier.
  void listen_first();
  /// Starts the bootstrap. If it completes immediately, returns the group's initial log. Otherwise
  /// returns nullopt, and later calls of advance() continue the bootstrap.
  Result<std::optional<RecoveredLog>> begin(const RecoveredLog& empty);
  void end() { gathering_.reset(); }
  bool is_active() const { return gathering_.has_value(); }
  bool is_founder() const { return gathering_ && gathering_->is_founder(); }

  /// Asks the peer recorded by claimed() whether this node really is a member of the peer's
  /// cluster. Asks only if this node is founding a cluster or is its cluster's only member. Call
  /// this and advance() on each tick. `core` is null until the replica exists.
  void check_claim(const core::Core* core);
  void advance();
  void received(NodeId from, const FoundingRequest& request, Reply& reply, const Replica* replica,
                bool is_joining);
  /// Records the address of a peer whose handshake says that this node belongs to the peer's
  /// cluster. check_claim() verifies that statement later.
  void claimed(const Hello& by) {
    if (!claimant_ && !by.address.empty()) claimant_ = by.address;
  }
  /// Postpones the bootstrap of a node that listens first. The dialler may belong to the cluster in
  /// which this node has lost its disk, and without a common wire version it cannot be asked.
  void dialled_by_other_version(const std::string& host);
  /// Whether this node may adopt the cluster id of `caller` without verifying it. That is allowed
  /// only for the founder whose bootstrap this node has agreed to. Requires is_active().
  bool follows(const Hello& caller) const;
  /// Describes what the bootstrap is waiting for. Requires is_active().
  std::string waiting_for() const;

 private:
  std::vector<Member> founders() const;
  Result<void> take_first_state();
  ClusterId wanted_cluster() const;
  bool may_belong_to(ClusterId cluster) const;
  Result<void> agree_to(NodeId founder) const;
  bool is_listening() const;
  bool may_found() const;
  bool name_founders();
  void answered_gathering(const Result<Introduction>& introduction);
  Result<RecoveredLog> found(const Gathering& founders);
  LogTime time_after_backup() const;
  void answered_claim(const Introduction& introduction);
  Result<void> answer(const FoundingRequest& request, NodeId from, const Replica* replica,
                      bool is_joining);
  Result<void> answer_founder(const FoundingRequest& request, NodeId founder);
  bool awaits_first_data() const;

  StartContext& start_;
  const GroupOptions& options_ = start_.options;
  const StartContext::Ports& ports_ = start_.ports;
  const Events events_;
  std::optional<Gathering> gathering_;
  RecoveredLog founded_on_;  ///< The initial state: empty, a backup, or the machine's own data.
  Duration backup_founding_date_{0};  ///< See SnapshotMeta::founding_date.
  Instant no_founding_before_{};
  /// The last dialler of another wire version, and until when it postpones the bootstrap.
  std::string other_version_at_;
  Instant other_version_until_{};
  /// The instance id and boot number of the node that this node has allowed to bootstrap the group.
  std::optional<std::pair<InstanceId, BootNumber>> agreed_to_;
  std::string held_by_;  ///< Why this node delays the bootstrap although all members agree.
  std::optional<std::string>
      claimant_;  ///< The address of a peer that says this node is in its cluster.
  bool is_asking_claimant_ = false;
  util::LogThrottle throttle_{std::chrono::seconds(10)};
};

}  // namespace raft::replica
