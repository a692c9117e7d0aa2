// Bootstraps a group: the initial members agree, and the one with the smallest id (the founder)
// writes the first log entry. It also stops a node that has lost its disk from doing that again.
#pragma once

#include "protocol/limits.hpp"
#include "replica/bootstrap/start_context.hpp"
#include "util/log_throttle.hpp"

namespace raft::replica {

/// How long a node without a cluster listens for members that know it, before it takes part in a
/// founding: longer than they pause between two dials.
inline constexpr Duration founding_quiet = 2 * redial_pause_max;

class Bootstrap {
 public:
  struct Events {
    std::function<void(RecoveredLog)> founded;  ///< This node has written the first entry.
    std::function<void(ClusterId)> claimed;     ///< An existing cluster accepts this directory.
  };

  Bootstrap(StartContext& start, Events events) : start_(start), events_(std::move(events)) {}

  /// Makes a node without a cluster wait for Home::quiet, because its directory may replace a lost
  /// one. The wait begins with the first tick, since no member can connect earlier.
  void listen_first();
  /// Returns the new log if this node could write it at once. Otherwise advance() continues.
  Result<std::optional<RecoveredLog>> begin(const RecoveredLog& empty);
  void end() { gathering_.reset(); }
  bool is_active() const { return gathering_.has_value(); }
  bool is_founder() const { return gathering_ && gathering_->is_founder(); }

  /// Each tick calls these two. `core` is null until there is a replica.
  void check_claim(const core::Core* core);
  void advance();
  void received(NodeId from, const FoundingRequest& request, Reply& reply, const Replica* replica,
                bool is_joining);
  /// Beginning describes these three. The last two require is_active().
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
  RecoveredLog founded_on_;  ///< Nothing, a backup, or the machine's own state.
  Instant no_founding_before_{};
  /// The process of the founder that this node has agreed to.
  std::optional<std::pair<InstanceId, BootNumber>> agreed_to_;
  std::string held_by_;                  ///< Why this founder waits although all members agree.
  std::optional<std::string> claimant_;  ///< The address of the node that called claimed().
  bool is_asking_claimant_ = false;
  util::LogThrottle throttle_{std::chrono::seconds(10)};
};

}  // namespace raft::replica
