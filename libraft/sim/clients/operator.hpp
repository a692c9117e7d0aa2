// The simulated operator: adds and removes members, replaces lost disks, transfers leadership.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "sim/clients/calls.hpp"
#include "sim/clients/outstanding_changes.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

class Operator {
 public:
  Operator(World& world, Calls& calls)
      : world_(world), calls_(calls), random_(world.profile().seed * 16 + 6) {}

  /// Selects the group that the following calls concern.
  void turn_to(GroupId group) { group_ = group; }

  /// Founds the cluster as the profile says and adds every node. False: that failed.
  bool set_up();

  /// Starts a node: as the member that its directory names, or to join.
  void start(NodeId id);
  void join_new();
  void remove(NodeId id);
  /// Removes nodes that are gone for good, in one change.
  void remove_through_leader(GroupId group, const std::set<NodeId>& ids);
  void replace(NodeId id);
  /// How several members change in one step.
  enum class Regroup : std::uint8_t {
    add,       ///< Two or three new nodes.
    remove,    ///< Two voters, but not the node.
    exchange,  ///< All voters, by as many new nodes as there are.
    shrink,    ///< All voters but the node; the others join again later.
    count_     ///< None.
  };
  void regroup(NodeId id, Regroup how);
  void demote(NodeId id);
  void promote(NodeId id);
  void update(NodeId id);
  void transfer(NodeId target);
  void take_snapshot(NodeId id);
  /// A program may also go on after this, or crash.
  void prepare_stop(NodeId id, Duration budget);
  bool sees_split(GroupId group) const;
  /// Resolves a split that a replica reports, by naming one whose state is right.
  void resolve_split(GroupId group, const std::set<NodeId>& absent = {});
  bool has_seen_split() const { return has_seen_split_; }
  /// Stops the group on a node that is up, and starts it again after the pause. `erases`: in
  /// between it is erased, if the group can lose it.
  void stop_group(NodeId id, Duration grace, Duration pause, bool erases);
  /// Checks that a node refuses one of another cluster at a member's address.
  void call_as_stranger(NodeId id);

  /// Whether the cluster can lose this node's data, whatever the outcome of pending changes.
  bool can_lose(NodeId id);
  /// The same for a node that goes on running, which a leader may still promote by itself.
  bool can_lose_while_running(NodeId id);

  /// Removes the mark of an up-to-date copy that has not caught up in time.
  void vouch_for_copy(NodeId id);
  /// Starts nodes that are down, and lets those with a lost disk and removed ones join again. To be
  /// called now and then.
  void tend();
  /// Whether all nodes that can be members are up and members.
  bool is_done() const;
  std::uint64_t changes_done() const { return changes_done_; }

 private:
  std::vector<Membership> futures(GroupId group);
  bool can_lose(NodeId id, GroupId group);
  bool can_erase(NodeId id, GroupId group);
  Founding to_join(NodeId id) const;
  NodeId anyone();
  bool can_spare(const Membership& members, NodeId id) const;
  bool has_data(const Membership& members, NodeId member, GroupId group) const;
  bool has_data(const Membership& members, NodeId member) const {
    return has_data(members, member, group_);
  }
  /// Whether removed nodes come back by an erasure, instead of with a new directory.
  bool erases() const { return world_.profile().has(Fault::group_erase); }
  /// Nodes that are up and were never a member; starts new ones, if there is room.
  std::vector<Member> newcomers(const Membership& members, std::size_t wanted);
  void change(MembershipChange change) { this->change(std::move(change), anyone()); }
  void change(MembershipChange change, NodeId node);
  void check_change(GroupId group, const MembershipChange& change, Index since);
  void replace_damaged(NodeId id);
  /// Whether this directory was a member of every group.
  bool was_member(NodeId id) const;
  bool is_misled(NodeId id, GroupId group) const;
  using Memberships = std::map<GroupId, MembershipPtr>;
  bool must_begin_anew(NodeId id, const Memberships& committed) const;
  bool is_removed(NodeId id, GroupId group, const MembershipPtr& members) const;
  void bring_back(NodeId id, const Memberships& committed);
  void bring_in_anew(NodeId id);
  void remove_from_all(NodeId id, const Memberships& committed);
  /// Null while nobody leads.
  MembershipPtr committed(GroupId group) const;
  MembershipPtr committed() const { return committed(group_); }
  static bool is_settled(const MembershipPtr& members) {
    return members != nullptr && !members->is_joint();
  }

  World& world_;
  Calls& calls_;
  core::Random random_;
  GroupId group_;
  std::map<GroupId, OutstandingChanges> outstanding_;
  std::set<GroupId> changing_;  ///< Where a change is under way.
  std::uint64_t changes_done_ = 0;
  std::map<std::pair<NodeId, GroupId>, Duration> returning_;  ///< Until when it is left alone.
  std::map<NodeId, std::pair<InstanceId, int>> damaged_;  ///< How often it was seen to have failed.
  bool has_seen_split_ = false;
  std::set<NodeId> waiting_;  ///< Wait to be added by a change instead of asking to join.
};

}  // namespace raft::sim
