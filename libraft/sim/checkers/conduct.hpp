// Checks how a process behaves towards its peers and its driver, apart from Raft's own messages.
// Codes such as D5 name the invariants in docs/internals/invariants.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "replica/host/host.hpp"
#include "sim/checkers/stale_requests.hpp"

namespace raft::sim {

class World;
struct Node;

class Conduct {
 public:
  Conduct(World& world, Node& node) : world_(world), node_(node) {}

  /// Checks that a failed replica no longer takes part in its group (D5), and that a read is
  /// forwarded only to the leader of the present term (R9).
  void sends(GroupId group, const ServiceMessage& message);
  /// Delivers the message by calling `deliver`. If the message is a request that can be answered
  /// without waiting, checks that the node replies immediately (V30).
  void gets(GroupId group, const ServiceMessage& message, const std::function<void()>& deliver);
  /// These two hooks let turn_ended() check that requests of an older term are answered (T5).
  void gets(GroupId group, const core::Core& core, const Message& message) {
    groups_[group].stale_requests.gets(core, message);
  }
  void sends(GroupId group, const Message& message) {
    groups_[group].stale_requests.sends(message);
  }
  void restarts(GroupId group, const std::function<void()>& start);

  void lets_in(const Hello& hello);
  void connected(const Hello& hello);
  void lost(NodeId peer);
  /// Whether this node, as the leader, must ignore `peer` for running on another data directory:
  /// the instance id in the peer's handshake differs from the one in the membership.
  bool must_ignore(GroupId group, NodeId peer) const;
  /// Delivers a message from a peer that must be ignored, and checks that nothing changes (M11).
  void ignores(GroupId group, NodeId peer, const std::string& what,
               const std::function<void()>& deliver);

  /// The next three hooks check that the node reports correct information (A12) in its handshake,
  /// its list of peers, and each group's leader id.
  void greets(const Hello& hello);
  void sets_peers(const PeerAddresses& peers);
  void names_leader(GroupId group, NodeId leader) { groups_[group].leader = leader; }
  /// Called after each event loop iteration. Checks, for example, that only idle groups sleep
  /// (V31).
  void turn_ended();
  void group_closed(GroupId group);

 private:
  /// The progress and the last contact that a leader has recorded for a peer.
  struct Credit {
    Term term;
    PeerSession session;
    Index match;
    ReadRound round;
    Duration heard{0};
    Duration bytes_arrived{0};

    bool operator==(const Credit&) const = default;
  };
  struct Group {
    NodeId leader;
    bool is_asleep = false;
    /// The leader's recorded progress for each peer that it must ignore (see must_ignore()). Saved
    /// so that the next turn_ended() can check that the progress has not changed.
    std::map<NodeId, Credit> credits;
    StaleRequests stale_requests;
    /// Since when this leader has stayed in a joint membership that the network allows it to leave.
    std::optional<Duration> could_leave_since;
  };

  static Credit credit_of(const core::Core& leader, NodeId peer);
  void require(bool is_so, GroupId group, const char* invariant, const std::string& what);
  void check_read(GroupId group, NodeId asker, const std::function<void()>& deliver);
  void check_sleep(GroupId group, const replica::Replica& replica);
  void check_directories(GroupId group, const replica::Replica& leader);
  void check_joint(GroupId group, const replica::Replica& replica);
  void check_peers();
  Instant now() const;

  World& world_;
  Node& node_;
  std::map<GroupId, Group> groups_;
  std::map<NodeId, InstanceId> directories_;  ///< The instance id of each connected peer.
  std::set<NodeId> peers_;
  std::set<NodeId> leaders_;  ///< Each group's leader, as this node saw it at sets_peers().
  /// The kinds of message that the node has sent while handling the current incoming message or
  /// group restart. Nullopt at other times.
  std::optional<std::set<std::size_t>> answers_;
  std::uint64_t turns_ = 0;
};

}  // namespace raft::sim
