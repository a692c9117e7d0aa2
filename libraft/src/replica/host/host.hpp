// What a node does for all its groups together: checks peers' hellos, dispatches messages, runs the
// turn, and shuts down in order.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "protocol/transport.hpp"
#include "replica/host/gatekeeper.hpp"
#include "replica/host/hosted_group.hpp"
#include "replica/ports.hpp"
#include "replica/replica.hpp"
#include "replica/sleep/node_heartbeats.hpp"
#include "util/log.hpp"
#include "util/log_throttle.hpp"

namespace raft::replica {

/// One per running node. Used by one thread, except for what groups ask for while they are opened.
class Host : public TransportHandler, public Driver {
 public:
  /// When the non-blocking state machines of all groups together have applied entries for this
  /// long, their remaining entries wait for the next turn.
  static constexpr Duration apply_time_max = std::chrono::milliseconds(10);

  Host(HostDriver& driver, IdentityKeeper& identity, util::Log log);
  ~Host() override;

  /// Runs an opened group from now on. It must stay until let_go() or close().
  void take_in(HostedGroup& group);
  /// Completes the group's pending requests as close() does, and forgets it. Not within a turn.
  /// The group then drains.
  void let_go(GroupId group);

  // --- the turn ---
  /// Carries out what the turn's events led to. run_completions() may follow.
  void turn();
  void run_completions();
  void tick();

  // --- the end ---
  /// Winds all groups down. They have until the deadline to finish pending requests.
  void stop(Instant deadline);
  /// No request is pending, or the deadline has passed; false before stop().
  bool may_close() const;
  /// Completes pending requests: `stopped` if certainly not applied, else unknown_outcome.
  void close();

  // --- TransportHandler ---
  Hello hello(Purpose purpose, NodeId target) override;
  /// A node that waits to be added adopts the cluster of the first member that connects to it.
  std::optional<Refused> judge(const Hello& hello, bool is_proven) override;
  void proven(const Hello& hello) override {
    gatekeeper_.remember(hello, working_replicas(), true);
  }
  void refused(NodeId peer, const std::string& address, const Refused& why) override;
  void dialled_by_other_version(const std::string& host) override;
  void connected(NodeId peer, const Hello& hello) override;
  void lost(NodeId peer) override;
  void receiving(NodeId peer, Purpose purpose) override;
  void received(GroupId group, Message message) override;
  void received(GroupId group, ServiceMessage message, Reply reply) override;

  // --- Driver, for its groups ---
  Instant now() override { return driver_.now(); }
  Duration date() override { return driver_.date(); }
  std::unique_ptr<Hash> quick_hash() override { return driver_.quick_hash(); }
  void wake(GroupId group) override;
  Budgets& budgets() override { return budgets_; }
  bool has_time_to_apply() const override { return apply_time_ < apply_time_max; }
  void applied_for(Duration took) override { apply_time_ += took; }
  bool flushes_early() override;
  bool shares_heartbeats() const override { return groups_.size() > 1; }
  std::optional<LastHeartbeat> last_heartbeat(NodeId peer) override {
    return heartbeats_.last(peer, now());
  }
  void membership_changed() override { peers_changed_ = true; }
  void leader_changed(GroupId group, NodeId leader, Term term) override;
  bool is_needed_beside(GroupId group, NodeId peer) const override;
  std::optional<InstanceId> directory_of(NodeId peer) const override;
  void judge_again(NodeId peer) override { gatekeeper_.forget(peer); }
  void failed(GroupId group, const Error& why) override;
  void opened(HostedGroup& group);
  FounderChoice& founder_choice() { return founder_choice_; }
  const Directories& connected() const { return connected_; }

  /// Null unless the group runs here.
  Replica* replica(GroupId group) const;
  HostDriver& driver() { return driver_; }
  IdentityKeeper& identity() { return identity_; }
  /// Its lines name the group, unless that is the default one.
  util::Log log(GroupId group) const;

 private:
  /// What has come from a peer since the groups were last told.
  struct Inflow {
    Duration clock{0};  ///< The peer's, in its last message for any group.
    std::optional<Instant> control{};
    std::optional<Instant> bulk{};
  };

  template <class Call>
  void for_each_replica(Call call) const {
    for (const auto& [id, group] : groups_) {
      if (group->replica() != nullptr) call(*group->replica());
    }
  }
  void pump(GroupId group);
  std::vector<const Replica*> working_replicas() const;
  std::optional<Refused> go_with(const Hello& hello);
  void expelled_by(const Hello& peer, const Refused& why);
  void send_heartbeats(Instant now);
  void clock_arrived(NodeId peer, Duration clock);
  void tell_inflows();
  void update_peers();
  void disconnect_replaced(const Replica& replica);
  void collect_peers(const Replica& replica, PeerAddresses& peers);

  HostDriver& driver_;
  IdentityKeeper& identity_;
  const util::Log log_;
  std::shared_ptr<const void> life_ = std::make_shared<int>();
  std::map<GroupId, HostedGroup*> groups_;
  std::set<GroupId> woken_;    ///< Have a part in the next turn.
  std::set<GroupId> turning_;  ///< Have had a part in this one, and may have completions to run.
  std::set<GroupId> failed_;
  std::set<GroupId> stopped_;  ///< Have run in this process before.
  Duration apply_time_{0};     ///< Spent on this thread since the last turn began.
  GroupId first_to_pump_;      ///< The next turn begins with this group, or the next higher one.
  FounderChoice founder_choice_;
  Budgets budgets_;
  Gatekeeper gatekeeper_;
  NodeHeartbeats heartbeats_;
  Instant tick_sleepers_at_{};
  std::size_t ticks_ = 0;
  std::size_t awake_ = 0;    ///< Groups, at the last tick.
  std::size_t batches_ = 0;  ///< That leaders have written.
  Directories connected_;
  std::map<NodeId, Inflow> inflows_;
  std::map<NodeId, std::string> addresses_;  ///< All that were ever known, also of removed members.
  bool peers_changed_ = false;
  Instant no_peer_update_before_{};
  bool has_new_failure_ = false;  ///< The next turn closes its connections.
  std::optional<Instant> stop_by_;
  util::LogThrottle refusals_throttle_{std::chrono::minutes(1)};
};

}  // namespace raft::replica
