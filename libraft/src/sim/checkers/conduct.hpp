// How a process behaves towards its peers and its driver, apart from Raft's own messages.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "replica/host/host.hpp"

namespace raft::sim {

class World;
struct Node;

class Conduct {
 public:
  Conduct(World& world, Node& node) : world_(world), node_(node) {}

  /// V29: what is repeated keeps its pace.
  void connected(NodeId peer);
  void sends(GroupId group, const ServiceMessage& message);
  void asks(GroupId group, const std::string& address, const std::optional<ServiceBody>& request);
  void is_answered(GroupId group, const std::optional<ServiceBody>& request,
                   const Result<Introduction>& answer);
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
  /// One kind of message to one peer.
  struct Pace {
    Instant not_before{};
    int early = 0;  ///< In a row. A new occasion explains one.
  };
  struct Group {
    std::map<std::pair<std::string, NodeId>, Pace> paces;
    std::string referred_to;  ///< The leader's address, as a member has told it to this joiner.
    NodeId source;            ///< Of healing: it was asked, and has not refused since.
    Duration healing_pause{0};
    RequestId forwarded;  ///< The last request.
    bool was_refused = false;
    NodeId leader;
    bool is_asleep = false;
  };

  void require(bool is_so, GroupId group, const char* invariant, const std::string& what);
  void keeps_pace(GroupId group, const char* kind, NodeId peer, Duration pause);
  void check_sleep(GroupId group, const replica::Replica& replica);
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
