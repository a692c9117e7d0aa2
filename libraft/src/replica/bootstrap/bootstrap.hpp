// Bootstraps a group: the initial members agree, and the one with the smallest id (the founder)
// writes the first log entry. It also stops a node that has lost its disk from doing that again.
#pragma once

#include "protocol/limits.hpp"
#include "replica/bootstrap/start_context.hpp"
#include "util/log_throttle.hpp"

namespace raft::replica {

/// Before a bootstrap, a node without a cluster waits this long for a connection from an existing
/// cluster that lists it as a member. That is longer than the pause between two dials.
inline constexpr Duration founding_quiet = 2 * redial_pause_max;

class Bootstrap {
 public:
  struct Events {
    std::function<void(RecoveredLog)> founded;  ///< This node has written the first entry.
    std::function<void(ClusterId)> claimed;     ///< An existing cluster accepts this directory.
  };

  Bootstrap(StartContext& start, Events events) : start_(start), events_(std::move(events)) {}

  /// Delays any bootstrap by Home::quiet if the node has no cluster, because its directory may
  /// replace a lost one. The delay starts with the first tick, since no peer can connect earlier.
  void listen_first();
  /// Returns the new log if this node could write it at once. Otherwise advance() continues.
  Result<std::optional<RecoveredLog>> begin(const RecoveredLog& empty);
  void end() { gathering_.reset(); }
  bool is_active() const { return gathering_.has_value(); }
  bool is_founder() const { return gathering_ && gathering_->is_founder(); }

  /// The owner calls these two on each tick. `core` is null until there is a replica.
  void check_claim(const core::Core* core);
  void advance();
  void received(NodeId from, const FoundingRequest& request, Reply& reply, const Replica* replica,
                bool is_joining);
  /// See Beginning for these three. follows() and waiting_for() require is_active().
  void claimed(const Hello& by) {
    if (!claimant_ && !by.address.empty()) claimant_ = by.address;
  }
  bool follows(const Hello& caller) const;
  std::string waiting_for() const;

 private:
  std::vector<Member> founders() const;
  Result<void> take_first_state();
  ClusterId wanted_cluster() const;
  bool may_belong_to(ClusterId cluster) const;
  Result<void> agree_to(NodeId founder) const;
  bool may_found() const;
  bool name_founders();
  void answered_gathering(const Result<Introduction>& introduction);
  Result<RecoveredLog> found(const Gathering& founders);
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
  Instant no_founding_before_{};
  /// The instance and boot number of the founder that this node has agreed to.
  std::optional<std::pair<InstanceId, BootNumber>> agreed_to_;
  std::string held_by_;  ///< Why this founder waits although all members agree.
  std::optional<std::string>
      claimant_;  ///< The address of a node that takes this one for a member.
  bool is_asking_claimant_ = false;
  util::LogThrottle throttle_{std::chrono::seconds(10)};
};

}  // namespace raft::replica
