// Hosts that have had several data directories, with checks that tell those directories apart.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "core/random.hpp"
#include "scenarios/outsider.hpp"

namespace raft::sim::maintenance {

/// One group from its bootstrap on. A group id that is used again has another lineage.
struct Lineage {
  GroupId group;
  /// False once the group is deleted, and for one that is bootstrapped by mistake.
  bool is_rightful = true;
  std::map<Term, InstanceId> leaders{};
  std::vector<Bytes> commands{};  ///< In the order in which they are applied.
};

class Fleet;

/// One data directory, and the program that runs its groups.
class Directory final : private Outsider::Watch {
 public:
  /// What the program and the checks know of one group.
  struct Replica {
    Lineage* lineage;
    Founding founding;
    bool is_dismissed = false;  ///< The operator has asked for its removal, so it may fail.
    std::size_t applied = 0;    ///< How many commands this process has applied.
    Term led{};
    Index membership_committed{};
    bool is_named = false;
  };

  Directory(Fleet& fleet, NodeId id, std::string address);

  /// Null unless the group runs and has not failed.
  replica::Replica* working(GroupId group);
  Member as_member() const { return {node.id, node.instance(), node.address}; }

  Outsider node;
  std::map<GroupId, Replica> replicas;

 private:
  void receives(GroupId group, const Message& message) override;
  void applies(GroupId group, BytesView command) override;
  void turn_ended() override;
  void follow(Replica& own, const core::Core& core);
  void violated(GroupId group, const char* invariant, const std::string& what);

  Fleet& fleet_;
};

class Fleet {
 public:
  /// Draws the hosts and their options.
  Fleet(World& world, core::Random& random);

  std::vector<NodeId> ids() const;
  /// This host has a shorter election timeout than the others, so it wins most elections.
  NodeId eager() const { return eager_; }
  /// The host's newest directory.
  Directory& directory(NodeId id) { return *hosts_.at(id).directories.back(); }
  /// Returns the leader with the highest term among the hosts' newest directories, or null.
  Directory* leader(const Lineage& lineage);

  void start_group(Directory& directory, Lineage& lineage, const Founding& founding);
  /// Stops the group on a host's newest directory, and erases it there.
  void erase(NodeId id, GroupId group);
  void restart(Directory& directory);
  /// Gives the host an empty directory. The old one is kept.
  void replace_disk(NodeId id, bool moves);
  /// Runs one of the host's old directories for a while. If that has another address, the newest
  /// one may run beside it.
  void bring_back_old_directory(NodeId id);

  /// Injects faults into the next few membership changes and elections of `target`. Null ends that.
  void aim_faults(const Lineage* target);
  /// Whether no host is isolated, and no old directory runs.
  bool is_calm() const;
  /// Lets a few milliseconds pass, and ends the faults whose time is over.
  void step();
  void wait(Duration span);
  bool has_failed() const { return world_.checkers().violation().has_value(); }

 private:
  friend class Directory;

  struct Host {
    std::vector<std::unique_ptr<Directory>> directories{};  ///< The oldest comes first.
    std::optional<Duration> old_runs_until{};
  };
  /// A voter's directory in one term of one group.
  using Ballot = std::tuple<GroupId, InstanceId, Term>;

  void start(Directory& directory);
  void start_group(Directory& directory, GroupId group);
  void stop(Directory& directory);
  void members_changed(const Lineage& lineage);
  void elected(const Lineage& lineage, Directory& winner);
  void end_disruption();
  bool strikes(const Lineage& lineage);
  Duration draw_length();

  World& world_;
  core::Random& random_;
  GroupOptions options_;
  std::map<NodeId, Host> hosts_;
  NodeId eager_;
  Duration eager_timeout_ = 6 * options_.timing.heartbeat;
  const Lineage* target_ = nullptr;
  std::uint64_t faults_left_ = 0;
  std::optional<Duration> isolated_until_;
  std::map<Ballot, std::set<InstanceId>> askers_;
  std::map<Ballot, InstanceId> votes_;
};

}  // namespace raft::sim::maintenance
