// How a process behaves towards its peers and its driver, apart from Raft's own messages.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "replica/host/host.hpp"

namespace raft::sim {

class World;
struct Node;

class Conduct {
 public:
  Conduct(World& world, Node& node) : world_(world), node_(node) {}

  /// D5: a failed replica takes no part. R9: a read goes to the leader of the present term.
  void sends(GroupId group, const ServiceMessage& message);
  /// V30: `deliver` gives the message to the host, which must answer what needs no waiting.
  void gets(GroupId group, const ServiceMessage& message, const std::function<void()>& deliver);
  void restarts(GroupId group, const std::function<void()>& start);

  void lets_in(const Hello& hello);
  void connected(const Hello& hello) { directories_[hello.node] = hello.instance; }
  void lost(NodeId peer) { directories_.erase(peer); }
  /// Whether this node leads, and the peer is another directory than the membership names.
  bool must_ignore(GroupId group, NodeId peer) const;
  /// M11: `deliver` gives the host a message of such a peer, which must have no effect.
  void ignores(GroupId group, NodeId peer, const std::string& what,
               const std::function<void()>& deliver);

  /// A12: hellos, the set of peers and the news of leaders are true.
  void greets(const Hello& hello);
  void sets_peers(const PeerAddresses& peers);
  void names_leader(GroupId group, NodeId leader) { groups_[group].leader = leader; }
  /// Also V31: only an idle group falls asleep.
  void turn_ended();
  void group_closed(GroupId group);

 private:
  /// What a leader has counted for a peer.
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
    std::map<NodeId, Credit> credits;  ///< Of the peers that it had to ignore in the last turn.
  };

  static Credit credit_of(const core::Core& leader, NodeId peer);
  void require(bool is_so, GroupId group, const char* invariant, const std::string& what);
  void check_read(GroupId group, NodeId asker, const std::function<void()>& deliver);
  void check_sleep(GroupId group, const replica::Replica& replica);
  void check_directories(GroupId group, const replica::Replica& leader);
  void check_peers();
  Instant now() const;

  World& world_;
  Node& node_;
  std::map<GroupId, Group> groups_;
  std::map<NodeId, InstanceId> directories_;  ///< Of the connected peers.
  std::set<NodeId> peers_;
  std::set<NodeId> leaders_;  ///< When `peers_` was set.
  /// While a message is delivered: the kinds of those that were sent.
  std::optional<std::set<std::size_t>> answers_;
  std::uint64_t turns_ = 0;
};

}  // namespace raft::sim
