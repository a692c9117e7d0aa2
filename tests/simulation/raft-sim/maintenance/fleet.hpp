// Simulated hosts that keep their old data directories after a disk replacement. The safety checks
// treat each directory as a separate member.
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

/// The history of one group since its bootstrap. Reusing a group id starts a new Lineage.
struct Lineage {
  GroupId group;
  bool is_rightful = true;  ///< False if the group was bootstrapped by mistake.
  bool has_ended = false;   ///< The program has dropped it, but some replicas may still run.
  std::map<Term, InstanceId> leaders{};
  std::set<Bytes> proposed{};
  std::vector<Bytes> commands{};  ///< In the order in which they are applied.
};

class Fleet;

/// One data directory, and the simulated process that runs the replicas stored in it.
class Directory final : private Outsider::Watch {
 public:
  /// Bookkeeping for this directory's replica of one group.
  struct Replica {
    Lineage* lineage;
    Founding founding;
    /// Set when the operator requests this replica's removal or replaces its data directory. From
    /// then on, turn_ended() does not report a failure of the replica as a violation.
    bool is_dismissed = false;
    std::size_t applied = 0;  ///< How many commands this process has applied.
    Term led{};
    Index membership_committed{};
    bool is_named = false;
  };

  /// What the program on this directory has yet to do about a group that has ended.
  struct Order {
    bool is_final;  ///< Whether it deletes the group, or only erases it.
    Duration left;  ///< How long the process runs before it learns of the order.
  };

  Directory(Fleet& fleet, NodeId id, std::string address);

  /// Returns this directory's replica of `group`, or null if it is not running or has failed.
  replica::Replica* working(GroupId group);
  /// Whether this directory has a replica of `lineage`, and not of another group with its id.
  bool has(const Lineage& lineage) const;
  /// Whether the program has carried out its orders. A directory without a group has no program.
  bool has_obeyed() const { return orders.empty() || (!node.is_up() && replicas.empty()); }
  Member as_member() const { return {node.id, node.instance(), node.address}; }
  void violated(GroupId group, const char* invariant, const std::string& what);

  Outsider node;
  std::map<GroupId, Replica> replicas;
  std::map<GroupId, Order> orders;
  std::set<GroupId> deleted;

 private:
  void receives(GroupId group, const Message& message) override;
  void applies(GroupId group, BytesView command) override;
  void turn_ended() override;
  void follow(Replica& own, const core::Core& core);

  Fleet& fleet_;
};

class Fleet {
 public:
  /// Creates a random number of hosts, with randomly chosen options.
  Fleet(World& world, core::Random& random);

  std::vector<NodeId> ids() const;
  /// Returns the host whose election timeout is shorter than the others', and which therefore wins
  /// most elections.
  NodeId eager() const { return eager_; }
  /// The host's newest directory.
  Directory& directory(NodeId id) { return *hosts_.at(id).directories.back(); }
  /// Returns the leader with the highest term among the hosts' newest directories, or null.
  Directory* leader(const Lineage& lineage);

  void start_group(Directory& directory, Lineage& lineage, const Founding& founding);
  /// Stops the group on a host's newest directory, and erases it there.
  void erase(NodeId id, GroupId group);
  void restart(Directory& directory);
  /// Gives the host a new, empty data directory, and keeps the old one. If `moves` is set, the
  /// host's address changes too.
  void replace_disk(NodeId id, bool moves);
  /// Runs a process on one of the host's old data directories for a while. If the old and the
  /// newest directory use different addresses, both may run at once.
  void bring_back_old_directory(NodeId id);
  /// Crashes the host, and keeps it down for a while.
  void take_down(NodeId id);
  /// Cuts the host off for a while.
  void isolate(NodeId id);

  // deletions.cpp
  /// Each directory, also an old one, deletes the group once its process has run for a random time.
  void delete_everywhere(Lineage& lineage);
  /// The same for an erasure. With `spares_stopped`, a directory that does not run now never learns
  /// of it.
  void erase_everywhere(Lineage& lineage, bool spares_stopped);
  /// Whether the newest directories have carried out all their orders.
  bool has_obeyed();
  bool is_on_old_directory(const Lineage& lineage) const;

  /// Injects faults into the next few membership changes and elections of `target`. Pass null to
  /// stop.
  void aim_faults(const Lineage* target);
  /// True if no host is isolated or down, and no process is running on an old data directory.
  bool is_calm() const;
  /// Advances simulated time by a few milliseconds, and ends the faults that have expired.
  void step();
  void wait(Duration span);
  bool has_failed() const { return world_.checkers().violation().has_value(); }

 private:
  friend class Directory;

  struct Host {
    std::vector<std::unique_ptr<Directory>> directories{};  ///< The oldest comes first.
    /// Until then the host is down, or runs an old directory.
    std::optional<Duration> troubled_until{};
  };
  /// Identifies one vote: the group, the voter's instance id, and the term.
  using Ballot = std::tuple<GroupId, InstanceId, Term>;

  void start(Directory& directory);
  void start_group(Directory& directory, GroupId group);
  void stop(Directory& directory);
  void members_changed(const Lineage& lineage);
  void elected(const Lineage& lineage, Directory& winner);
  void stop_unheard(Directory& directory);
  void end_disruption();
  bool strikes(const Lineage& lineage);
  Duration draw_length();

  // deletions.cpp
  Duration draw_pace();
  void follow_orders(Directory& directory);
  bool carry_out(Directory& directory, GroupId group, bool is_final);
  void check_no_bootstrap(Directory& directory, GroupId group);
  void check_refusal(Directory& directory, GroupId group);

  World& world_;
  core::Random& random_;
  TunedOptions options_;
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
