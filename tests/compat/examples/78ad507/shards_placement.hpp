// The placement loop of shards.cpp, which makes this node's replicas follow the catalogue.
//
// 1. A new shard enters the catalogue first. Its founder then bootstraps the group alone.
// 2. Each node where the shard belongs starts an empty replica.
// 3. The group's leader adds those nodes, and removes the other members once the new ones vote.
// 4. The leader reports each membership to the catalogue. A former member learns there that it can
//    erase its replica, even if it was down during the move.
// 5. Every node deletes the group of a dropped shard.
//
// Each step follows from the catalogue and the replica's status, so a crash only delays it.
#pragma once

#include <algorithm>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <future>
#include <libraft/raft.hpp>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "shards_machines.hpp"

/// The machines of the shards. An entry stays at its address, also after its group has ended.
using Maps = std::map<raft::GroupId, Map>;

class Placement {
 public:
  /// Starts the stored groups and the loop. `maps` must outlive the server.
  Placement(raft::Server& server, const Catalogue& catalogue, Maps& maps, raft::LogWriter& log)
      : server_(server), catalogue_(catalogue), maps_(maps), log_(log) {
    const std::vector<raft::GroupId> stored = node_.stored_groups().value();
    for (const raft::GroupId id : stored) {
      if (id != server_.group().id()) start(id, raft::wait_to_be_added());
    }
    loop_ = std::jthread([this](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        follow_catalogue();
        std::this_thread::sleep_for(interval);
      }
    });
  }

  /// Takes the next step for each shard. Any thread may call this, to save the wait for the loop.
  void follow_catalogue() {
    const std::lock_guard lock(mutex_);
    attempt("the catalogue", [&] {
      // The read is linearizable, because an old catalogue could ask for a second bootstrap.
      const auto copy = [&] { return catalogue_; };
      const Catalogue now = server_.read(raft::ReadLevel::linearizable, copy, patience);
      for (const raft::GroupId id : now.dropped) {
        attempt("group " + to_string(id), [&] { delete_for_good(id); });
      }
      for (const auto& entry : now.shards) {
        attempt("shard " + entry.first, [&] { follow(entry.first, entry.second); });
      }
    });
  }

  /// Use the result only inside a read of that group.
  const Map& map_of(raft::GroupId id) {
    const std::lock_guard lock(mutex_);
    return maps_.at(id);
  }

 private:
  static constexpr std::chrono::milliseconds interval{100};
  static constexpr std::chrono::seconds patience{3};

  /// Logs a failed step. The other shards go on, and the next round repeats the step.
  template <class Step>
  void attempt(const std::string& subject, const Step& step) {
    try {
      step();
    } catch (const std::exception& error) {
      log_.warning(subject + ": " + error.what());
    }
  }

  void follow(const std::string& name, const Shard& shard) {
    if (shard.founder) {
      if (shard.founder == self_) bootstrap(name, shard);
      return;
    }
    if (!shard.wanted.contains(self_) && !stored_.contains(shard.group)) return;
    raft::Group& group = start(shard.group, raft::wait_to_be_added());
    const raft::Status status = group.status();
    if (is_obsolete(shard, status)) {
      erase(shard, group);
    } else if (status.role == raft::RoleNow::leader && status.membership.index <= status.commit) {
      report_members(name, shard, status);
      change_members(shard, group, status);
    }
  }

  // --- on every node ---

  /// A group that has data here ignores `founding`.
  raft::Group& start(raft::GroupId id, const raft::Founding& founding) {
    if (raft::Group* const running = node_.group(id)) return *running;
    maps_[id] = Map();  // Each start needs a new machine.
    raft::Group* const group =
        node_.start_group({.group = id, .founding = founding}, maps_[id]).value();
    stored_.insert(id);
    return *group;
  }

  void stop(raft::GroupId id) {
    node_.async_stop_group(id, std::chrono::seconds(1), boost::asio::use_future).get();
    changes_.erase(id);
    if (maps_.contains(id)) maps_[id] = Map();
  }

  void bootstrap(const std::string& name, const Shard& shard) {
    raft::Group& group = start(shard.group, raft::bootstrap_alone());
    // The group exists on disk once it serves a read.
    const raft::ReadLevel level = raft::ReadLevel::linearizable;
    group.async_read_barrier(level, patience, boost::asio::use_future).get();
    server_.propose("founded " + name + ' ' + to_string(shard.group), {patience});
  }

  /// Whether the group is known to do without this node's replica.
  bool is_obsolete(const Shard& shard, const raft::Status& status) const {
    if (status.is_removed) return true;
    if (shard.members.contains(self_)) return false;
    // If this replica knows more than the report, it may have become a voter since.
    if (raft::EntryId{status.last_term, status.membership.index} > shard.members_at) return false;
    if (!shard.wanted.contains(self_)) return true;
    // The shard is moving here. Keep a new replica, but not one that is left from an earlier stay.
    return status.last_index > raft::Index{} && !status.leader;
  }

  /// Only erases, so that the shard can move back to this node.
  void erase(const Shard& shard, const raft::Group& group) {
    stop(shard.group);
    // Only now is the status final. If the node was added again meanwhile, it keeps its replica.
    if (!is_obsolete(shard, group.status())) return;
    node_.erase_group(shard.group).value();
    stored_.erase(shard.group);
  }

  void delete_for_good(raft::GroupId id) {
    if (deleted_.contains(id)) return;
    stop(id);
    node_.delete_group(id).value();
    stored_.erase(id);
    deleted_.insert(id);
  }

  // --- on a shard's leader, once its membership is committed ---

  void report_members(const std::string& name, const Shard& shard, const raft::Status& status) {
    const raft::EntryId at{status.term, status.membership.index};
    if (at <= shard.members_at) return;
    std::string report = "members " + name + ' ' + to_string(shard.group);
    report += ' ' + to_string(at.term) + ' ' + to_string(at.index);
    for (const raft::Member& member : status.membership.membership->members) {
      report += ' ' + to_string(member.id);
    }
    server_.propose(report, {patience});
  }

  /// Begins one change at a time. Does not wait for it, since it may need a node that is down.
  void change_members(const Shard& shard, raft::Group& group, const raft::Status& status) {
    const raft::Membership& membership = *status.membership.membership;
    if (is_changing(shard.group) || membership.is_joint()) return;
    const auto in_future = raft::as_result(boost::asio::use_future);
    raft::MembershipChange change;
    change.remove = members_to_remove(shard, membership);
    change.expected_index = status.membership.index;
    if (!change.remove.empty()) {
      changes_[shard.group] = group.async_change_membership(change, in_future);
    } else if (const std::optional<raft::Member> member = member_to_add(shard, membership)) {
      changes_[shard.group] = group.async_add_member(*member, in_future);
    }
  }

  /// Throws the error of a change that has failed.
  bool is_changing(raft::GroupId id) {
    if (!changes_.contains(id)) return false;
    if (changes_.at(id).wait_for(std::chrono::seconds(0)) != std::future_status::ready) return true;
    changes_.extract(id).mapped().get().value();
    return false;
  }

  std::vector<raft::NodeId> members_to_remove(const Shard& shard,
                                              const raft::Membership& membership) const {
    const raft::MembershipPtr cluster = server_.group().status().membership.membership;
    const bool has_arrived = std::ranges::includes(membership.voters(), shard.wanted);
    std::vector<raft::NodeId> ids;
    for (const raft::Member& member : membership.members) {
      // After a lost disk, the node has joined group 0 again with another instance.
      const raft::Member* const node = cluster->find(member.id);
      const bool is_replaced = node != nullptr && node->instance != member.instance;
      const bool can_go = has_arrived || member.role == raft::Role::learner;
      if (is_replaced || (can_go && !shard.wanted.contains(member.id))) ids.push_back(member.id);
    }
    return ids;
  }

  /// Skips nodes that are down, so that they do not hold up the others.
  std::optional<raft::Member> member_to_add(const Shard& shard,
                                            const raft::Membership& membership) const {
    for (const raft::TransportStatus::Peer& peer : node_.transport_status().peers) {
      if (!peer.connected || !shard.wanted.contains(peer.id) || membership.find(peer.id)) continue;
      raft::Member member(peer.id, peer.address);
      member.promote = true;
      return member;
    }
    return std::nullopt;
  }

  raft::Server& server_;
  raft::Node& node_ = server_.node();
  const raft::NodeId self_ = node_.identity().id;
  const Catalogue& catalogue_;
  Maps& maps_;
  raft::LogWriter& log_;

  std::mutex mutex_;                 ///< Guards `maps_` and the next three fields.
  std::set<raft::GroupId> stored_;   ///< The shards' groups that have a replica here.
  std::set<raft::GroupId> deleted_;  ///< Since this process started.
  std::map<raft::GroupId, std::future<raft::Result<void>>> changes_;
  std::jthread loop_;  ///< Declared last, so that it ends first.
};
