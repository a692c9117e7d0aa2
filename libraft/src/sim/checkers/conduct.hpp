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

  /// A12: hellos, the set of peers and the news of leaders are true.
  void greets(const Hello& hello);
  void sets_peers(const std::map<NodeId, std::string>& peers);
  void names_leader(GroupId group, NodeId leader) { groups_[group].leader = leader; }
  /// Also V31: only an idle group falls asleep.
  void turn_ended();
  void group_closed(GroupId group);

 private:
  struct Group {
    NodeId leader;
    bool is_asleep = false;
  };

  void require(bool is_so, GroupId group, const char* invariant, const std::string& what);
  void check_read(GroupId group, NodeId asker, const std::function<void()>& deliver);
  void check_sleep(GroupId group, const replica::Replica& replica);
  void check_directories(GroupId group, const replica::Replica& leader);
  void check_peers();
  Instant now() const;

  World& world_;
  Node& node_;
  std::map<GroupId, Group> groups_;
  std::set<NodeId> peers_;
  std::set<NodeId> leaders_;  ///< When `peers_` was set.
  /// While a message is delivered: the kinds of those that were sent.
  std::optional<std::set<std::size_t>> answers_;
  std::uint64_t turns_ = 0;
};

}  // namespace raft::sim
