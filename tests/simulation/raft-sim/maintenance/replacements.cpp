// Simulates an operator who replaces disks and hosts, moves groups between hosts, and deletes
// groups and creates them anew, in any order that the manual allows.
#include <algorithm>
#include <chrono>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include "maintenance/fleet.hpp"
#include "maintenance/maintenance.hpp"
#include "replica/bootstrap/admission.hpp"

namespace raft::sim::maintenance {
namespace {

/// Queries the new member's node to check that it can be admitted, then proposes the membership
/// change. This mirrors Group::async_add_member().
void add_member(Directory& asker, GroupId group, Member member) {
  member.promote = true;
  const auto add = [&asker, group, member](const Result<Introduction>& introduction) {
    replica::Replica* const replica = asker.working(group);
    if (!introduction || replica == nullptr) return;
    const Result<MembershipChange> change =
        replica::change_to_add(member, *introduction, asker.node.cluster(),
                               replica->core().membership().membership->version);
    if (change) replica->change_membership(*change, [](const Result<void>&) {});
  };
  asker.node.run(
      [=](replica::Host& host, replica::HostedGroup&) {
        const AdmissionRequest request{{host.identity().identity()->boot, 0}};
        host.driver().transport().introduce(member.address, group, request, add);
      },
      group);
}

/// Chooses the hosts that each group should run on, and changes the memberships to match.
class Replacer {
 public:
  Replacer(World& world, core::Random& random, Barrier barrier)
      : world_(world), random_(random), barrier_(barrier) {}

  void run() {
    for (std::uint64_t count = one_of<std::uint64_t>(random_, {1, 2, 2, 2, 3, 3});
         shards_.size() < count;) {
      Shard& shard = shards_.emplace_back();
      // The first group runs on all hosts, so that all hosts belong to one cluster.
      bootstrap(shard, GroupId{shards_.size() - 1},
                shards_.size() == 1 ? fleet_.ids() : some_hosts());
    }

    for (int left = 3; left > 0 && !fleet_.has_failed(); --left) {
      for (Shard& shard : shards_) transfer(shard);
      if (chance(random_, 30)) recreate(any_shard());
      chance(random_, 70) ? replace() : move(any_shard());
      fleet_.aim_faults(nullptr);
      for (Shard& shard : shards_) settle(shard);
    }
    await_orders();
  }

 private:
  enum class Way : std::uint8_t { join, add_member, add_voters };
  struct Shard {
    Lineage* lineage = nullptr;
    std::set<NodeId> hosts{};  ///< The hosts that should be its voters.
    Way way = Way::join;       ///< How the next member is added.
    Index asked_under{};       ///< The membership's log index when a change was last requested.
    Duration ask_again_at{0};

    GroupId group() const { return lineage->group; }
  };

  // --- procedures ---

  void bootstrap(Shard& shard, GroupId group, const std::vector<NodeId>& hosts) {
    shard = {&lineages_.emplace_back(Lineage{group}), {hosts.begin(), hosts.end()}};
    Founding founding;
    for (const NodeId id : hosts)
      founding.initial_members.push_back({id, fleet_.directory(id).node.address});
    const auto have_begun = [&] {
      for (const NodeId id : hosts) {
        Directory& own = fleet_.directory(id);
        // A program creates the new group once it has dropped the old one.
        if (own.has_obeyed() && !own.replicas.contains(group)) {
          // Only a careless program reuses an id. It waits where its bootstrap would be refused.
          const bool is_erased = storage::is_erased(own.node.disk.engine(), group);
          fleet_.start_group(own, *shard.lineage, is_erased ? wait_to_be_added() : founding);
        }
        // The bootstrap may fail while a host runs an old data directory. A failed group does not
        // retry by itself. So once the faults are over, restart each host on which it has failed.
        const replica::HostedGroup* const hosted = own.node.hosted(group);
        if (hosted != nullptr && hosted->failure() && fleet_.is_calm()) fleet_.restart(own);
      }
      return std::ranges::all_of(hosts, [&](NodeId id) {
        Directory& own = fleet_.directory(id);
        const replica::Replica* const replica = own.working(group);
        return replica != nullptr && own.has(*shard.lineage) &&
               replica->core().own_membership().was_named();
      });
    };
    require(waits_for(have_begun), "O3", shard, "is not bootstrapped");
    write(shard);
  }

  /// Transfers the shard's leadership to a random host, so that groups can have different leaders.
  void transfer(const Shard& shard) {
    Directory* const leader = fleet_.leader(*shard.lineage);
    if (leader == nullptr) return;
    leader->node.run(
        [target = any_host(shard)](replica::Host&, replica::HostedGroup& group) {
          group.replica()->transfer_leadership(target, [](const Result<void>&) {});
        },
        shard.group());
    fleet_.wait(std::chrono::milliseconds(30));
  }

  /// Replaces a host's disk. Each group on that host removes the host's old replica from its
  /// membership, either before or after the replacement.
  void replace() {
    const NodeId id = chance(random_, 75) ? fleet_.eager() : one_of(random_, fleet_.ids());
    std::vector<Shard*> own;
    for (Shard& shard : shards_) {
      if (shard.hosts.contains(id)) own.push_back(&shard);
    }
    const bool is_planned = chance(random_, 60);
    own = shuffled(random_, own);
    if (!own.empty() && chance(random_, 80)) fleet_.aim_faults(own.back()->lineage);
    for (Shard* const shard : own) {
      if (!is_planned) break;
      shard->hosts.erase(id);
      reconcile(*shard);
      shard->hosts.insert(id);
    }
    fleet_.replace_disk(id, chance(random_, 50));
    if (chance(random_, 25)) own = shuffled(random_, own);
    for (Shard* const shard : own) {
      if (!is_planned || chance(random_, 25)) meddle(id);
      reconcile(*shard);
    }
    meddle(id);
  }

  /// Interferes during or after the replacement of host `id`. May bootstrap a group by mistake,
  /// delete a group, or start the host from an old data directory.
  void meddle(NodeId id) {
    Shard& shard = any_shard();
    if (chance(random_, 40)) bootstrap_by_mistake(shard, id);
    if (chance(random_, 30)) recreate(shard);
    if (!chance(random_, 40)) return;
    fleet_.bring_back_old_directory(id);
    if (chance(random_, 70)) waits_for([&] { return fleet_.is_calm(); });
  }

  /// Simulates an application that finds no local data for an existing group, and so wrongly
  /// bootstraps the group again and adds the other hosts.
  void bootstrap_by_mistake(Shard& shard, NodeId id) {
    Directory& own = fleet_.directory(id);
    if (own.replicas.contains(shard.group()) || !own.node.cluster()) return;
    Lineage& second = lineages_.emplace_back(Lineage{shard.group(), false});
    fleet_.start_group(own, second, bootstrap_alone());
    fleet_.wait(std::chrono::milliseconds(100));
    for (const NodeId other :
         shuffled(random_, std::vector(shard.hosts.begin(), shard.hosts.end()))) {
      if (other == id || fleet_.leader(second) == nullptr) continue;
      note(world_, id, "a lost group is bootstrapped again");
      propose(second);
      add_member(own, shard.group(), fleet_.directory(other).as_member());
      fleet_.wait(std::chrono::milliseconds(random_.between(20, 400)));
    }
    fleet_.erase(id, shard.group());
  }

  /// Ends the shard's group during faults, and creates another in its place. Usually the program
  /// deletes the group, and sometimes it only erases it. Only a careless one uses the id again.
  void recreate(Shard& shard) {
    const std::vector<NodeId> hosts = some_hosts();
    if (shard.group() == GroupId{} || hosts.size() < 3) return;
    Lineage& old = *shard.lineage;
    propose(old);
    strike_some(old);
    const bool is_careless = barrier_ != Barrier::all_nodes;
    if (!is_careless && (fleet_.is_on_old_directory(old) || chance(random_, 60))) {
      note(world_, {}, "a group is deleted");
      fleet_.delete_everywhere(old);
      return bootstrap(shard, GroupId{lineages_.size()}, hosts);
    }
    note(world_, {}, "a group is erased everywhere");
    fleet_.erase_everywhere(old, barrier_ == Barrier::running_nodes);
    if (barrier_ != Barrier::none) await_orders();
    bootstrap(shard, is_careless ? old.group : GroupId{lineages_.size()}, hosts);
  }

  void strike_some(const Lineage& lineage) {
    const auto any_id = [this] { return one_of(random_, fleet_.ids()); };
    if (chance(random_, 50)) fleet_.take_down(any_id());
    if (chance(random_, 30)) fleet_.isolate(any_id());
    if (chance(random_, 50)) fleet_.bring_back_old_directory(fleet_.eager());
    if (chance(random_, 30)) fleet_.aim_faults(&lineage);
  }

  /// Moves a replica by adding one host to the group and removing another. Sometimes aborts the
  /// move: it then erases the new replica's data before removing that replica from the membership.
  /// Or the group ends in the middle of the move.
  void move(Shard& shard) {
    if (chance(random_, 50)) fleet_.aim_faults(shard.lineage);
    std::vector<NodeId> others = fleet_.ids();
    std::erase_if(others, [&](NodeId id) { return shard.hosts.contains(id); });
    const NodeId from = any_host(shard);
    if (others.empty()) return static_cast<void>(shard.hosts.erase(from));
    const NodeId to = one_of(random_, others);
    shard.hosts.insert(to);
    if (chance(random_, 60)) {
      reconcile(shard);
      shard.hosts.erase(from);
      note(world_, to, "a group moves");
    } else {
      draw_way(shard);
      for (std::uint64_t left = random_.between(1, 8); left > 0; --left, fleet_.step())
        take_step(shard);
      if (chance(random_, 40)) {
        recreate(shard);
      } else {
        fleet_.erase(to, shard.group());
        shard.hosts.erase(to);
        note(world_, to, "a move is given up");
      }
    }
    reconcile(shard);
  }

  // --- steps ---

  /// Changes the group's membership to `shard.hosts`. This must succeed regardless of the other
  /// groups' memberships (V4).
  void reconcile(Shard& shard) {
    draw_way(shard);
    const bool is_done = waits_for([&] { return take_step(shard); });
    require(is_done, "V4", shard, "does not get the members that the operator asks for");
  }

  /// Waits for the faults to end and checks that a command reaches all members (V2). Then erases
  /// the replicas of former members.
  void settle(Shard& shard) {
    waits_for([&] { return fleet_.is_calm(); });
    reconcile(shard);
    write(shard);
    for (const NodeId id : fleet_.ids()) {
      if (!shard.hosts.contains(id) && fleet_.directory(id).has(*shard.lineage)) {
        fleet_.erase(id, shard.group());
      }
    }
  }

  void await_orders() {
    if (waits_for([&] { return fleet_.has_obeyed(); })) return;
    world_.violated({}, "O6", "a node does not finish the end of a group");
  }

  /// Takes one step towards the wanted membership. Returns true if nothing is left to do.
  bool take_step(Shard& shard) {
    Directory* const leader = fleet_.leader(*shard.lineage);
    if (leader == nullptr) return false;
    const core::Core& core = leader->working(shard.group())->core();
    if (!core.change_is_possible() || core.commit() < core.leader_state()->term_start) return false;
    const MembershipPtr members = core.membership().membership;
    for (const Member& member : members->members) {
      Directory& own = fleet_.directory(member.id);
      const bool is_newest = own.node.instance() == member.instance;
      if (is_newest && shard.hosts.contains(member.id)) continue;
      const auto replica = own.replicas.find(shard.group());
      if (is_newest && replica != own.replicas.end()) replica->second.is_dismissed = true;
      MembershipChange removal;
      removal.remove.push_back(member.id);
      if (may_ask(shard, *leader)) ask(shard, *leader, removal);
      return false;
    }
    const auto missing = std::ranges::find_if(shard.hosts, [&](NodeId id) {
      return !members->is_voter(id) || fleet_.directory(id).working(shard.group()) == nullptr;
    });
    if (missing != shard.hosts.end()) add(shard, *leader, fleet_.directory(*missing));
    return missing == shard.hosts.end();
  }

  void add(Shard& shard, Directory& leader, Directory& newcomer) {
    const GroupId group = shard.group();
    if (!newcomer.replicas.contains(group)) {
      std::vector<std::string> addresses;
      for (const NodeId id : shard.hosts) {
        if (id != newcomer.node.id) addresses.push_back(fleet_.directory(id).node.address);
      }
      return fleet_.start_group(
          newcomer, *shard.lineage,
          shard.way == Way::join ? join_through(addresses) : wait_to_be_added());
    }
    if (!newcomer.node.is_up() || !may_ask(shard, leader)) return;
    // If the newcomer's replica is not running, restart its node to retry the join. The join may
    // have been refused by a deposed leader that still lists the node's old data directory.
    if (newcomer.working(group) == nullptr) return fleet_.restart(newcomer);
    if (leader.working(group)->core().membership().membership->find(newcomer.node.id) != nullptr)
      return;
    MembershipChange addition;
    addition.add_voters.push_back(newcomer.as_member());
    if (shard.way == Way::add_voters) ask(shard, leader, addition);
    if (shard.way == Way::add_member) add_member(leader, group, newcomer.as_member());
  }

  /// Rate-limits the operator's requests. Returns true if the membership has changed since the last
  /// request, or if the retry delay has passed.
  bool may_ask(Shard& shard, Directory& leader) {
    const Index present = leader.working(shard.group())->core().membership().index;
    if (std::exchange(shard.asked_under, present) == present && world_.now() < shard.ask_again_at)
      return false;
    shard.ask_again_at = world_.now() + std::chrono::milliseconds(300);
    return true;
  }

  /// Submits a membership change. A removal specifies only a node id, so a delayed one could remove
  /// a replacement node that reuses the id. Setting `expected_index` prevents that.
  static void ask(const Shard& shard, Directory& leader, MembershipChange change) {
    change.expected_index = shard.asked_under;
    leader.node.run(
        [change](replica::Host&, replica::HostedGroup& group) {
          group.replica()->change_membership(change, [](const Result<void>&) {});
        },
        shard.group());
  }

  void propose(Lineage& lineage) {
    Directory* const leader = fleet_.leader(lineage);
    if (leader == nullptr) return;
    const Command command{{}, 0, "command " + std::to_string(++commands_)};
    lineage.proposed.insert(command.bytes);
    leader->node.run(
        [command](replica::Host&, replica::HostedGroup& group) {
          group.replica()->propose(command, replica::never, [](const Result<Applied>&) {});
        },
        lineage.group);
  }

  void write(Shard& shard) {
    const std::size_t before = shard.lineage->commands.size();
    const auto has_applied = [&](NodeId id) {
      return fleet_.directory(id).replicas.at(shard.group()).applied > before;
    };
    const bool is_everywhere = waits_for([&] {
      if (shard.lineage->commands.size() == before && fleet_.is_calm()) propose(*shard.lineage);
      return std::ranges::all_of(shard.hosts, has_applied);
    });
    require(is_everywhere, "V2", shard, "does not apply a command on all members");
  }

  // --- draws and waits ---

  void draw_way(Shard& shard) {
    // Keep `shard.way` if all replicas have started, since a started replica cannot switch to
    // another method of joining.
    const auto has_started = [&](NodeId id) {
      return fleet_.directory(id).replicas.contains(shard.group());
    };
    if (std::ranges::all_of(shard.hosts, has_started)) return;
    shard.way =
        one_of<Way>(random_, {Way::join, Way::add_member, Way::add_voters, Way::add_voters});
  }

  NodeId any_host(const Shard& shard) {
    return one_of(random_, std::vector(shard.hosts.begin(), shard.hosts.end()));
  }
  Shard& any_shard() { return shards_[random_.between(0, shards_.size())]; }

  /// Returns three or four random hosts of the cluster, or fewer if it does not have enough.
  std::vector<NodeId> some_hosts() {
    std::vector<NodeId> hosts = shuffled(random_, fleet_.ids());
    std::erase_if(hosts, [&](NodeId id) { return !fleet_.directory(id).node.cluster(); });
    hosts.resize(std::min<std::size_t>(hosts.size(), random_.between(3, 5)));
    return hosts;
  }

  template <class Condition>
  bool waits_for(Condition is_so) {
    const Duration end = world_.now() + 84 * Timing{}.election_timeout + std::chrono::seconds(30);
    for (; !fleet_.has_failed() && world_.now() < end; fleet_.step()) {
      if (is_so()) return true;
    }
    return false;
  }

  void require(bool is_so, const char* invariant, const Shard& shard, const char* what) {
    if (!is_so) world_.violated({}, invariant, "group " + to_string(shard.group()) + " " + what);
  }

  World& world_;
  core::Random& random_;
  const Barrier barrier_;
  std::deque<Lineage> lineages_;
  Fleet fleet_{world_, random_};
  std::deque<Shard> shards_;
  std::uint64_t commands_ = 0;
};

}  // namespace

void replace_directories(World& world, core::Random& random, Barrier barrier) {
  Replacer(world, random, barrier).run();
}

}  // namespace raft::sim::maintenance
