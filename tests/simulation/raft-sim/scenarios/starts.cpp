// Tests how clusters form, with member lists, bootstraps, joins, backups, old data directories and
// wiped disks in random order.
#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "scenarios/outsider.hpp"
#include "scenarios/scenarios.hpp"
#include "storage/boot_mark.hpp"

namespace raft::sim::scenarios::first_starts {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// Once node A lists node B as a member, A has this long to connect to B and tell it of A's
/// cluster. After that, B must not take part in bootstrapping another cluster.
constexpr Duration reached_within = seconds(3);
/// The longest time assumed between a node sending a reply, such as its consent to a bootstrap, and
/// the receiver acting on it.
constexpr Duration in_flight_max = seconds(1);

/// Tracks how long a condition has been true without interruption.
class Streak {
 public:
  void see(bool is_so, Duration now) { since_ = is_so ? std::min(since_, now) : Duration::max(); }
  bool lasts(Duration span, Duration now) const { return since_ <= now - span; }

 private:
  Duration since_ = Duration::max();
};

/// A host with a fixed id and address.
struct Computer {
  struct Life {
    Founding founding;
    Duration since{0};
    Status status{};
    /// How long each member has been in this node's membership. A node dials all members, so this
    /// is also how long the member has been dialled.
    std::map<NodeId, Streak> names{};
    /// How long this node has been one of at least two members in its committed membership.
    Streak is_among_others{};
  };

  const Membership& members() const {
    static const Membership none;
    return life && life->status.membership.membership ? *life->status.membership.membership : none;
  }
  bool lists(NodeId other) const {
    return std::ranges::count(life->founding.initial_members, other, &InitialMember::id) != 0;
  }

  NodeId id;
  Founding usual{};
  std::unique_ptr<Outsider> node{};
  std::vector<std::unique_ptr<Outsider>> old_directories{};
  std::optional<Life> life{};  ///< Empty while the node is down.
};

/// Runs simulated computers on a separate, fault-free network, and checks their behaviour. When a
/// node's group fails, the node's process exits.
class Site {
 public:
  Site(World& outer, std::size_t size)
      : outer_(outer),
        trace_(printer()),
        world_(profile_of(outer), outer.subject(), trace_, effects_),
        computers(size) {
    world_.jobs().are_prompt = true;
    for (std::size_t at = 0; at < size; ++at) {
      computers[at].id = NodeId{101 + at};
      computers[at].node = empty_directory(computers[at].id);
    }
  }

  void start(Computer& computer, const Founding& founding) {
    stop(computer);
    trace_.remark(computer.id, "starts with " + describe(founding));
    const Result<void> started = computer.node->start(founding);
    if (started) computer.life = {founding, world_.now()};
    // The start may fail only with invalid_argument. That error is expected if the data directory
    // is empty and the options name no way to start, or contradict each other.
    require(started || started.code() == Errc::invalid_argument, "O3", computer,
            "does not start: " + (started ? "" : started.error().detail));
    look();
  }
  void stop(Computer& computer) {
    if (computer.life) trace_.remark(computer.id, "stops");
    computer.node->stop();
    computer.life.reset();
  }
  /// Gives the computer an empty data directory, and keeps the old one for bring_back().
  void wipe(Computer& computer) {
    stop(computer);
    trace_.remark(computer.id, "is wiped");
    computer.old_directories.push_back(std::exchange(computer.node, empty_directory(computer.id)));
  }
  void bring_back(Computer& computer, std::size_t directory) {
    stop(computer);
    trace_.remark(computer.id, "gets its old directory " + std::to_string(directory));
    std::swap(computer.node, computer.old_directories.at(directory));
  }
  void change(Computer& leader, const MembershipChange& change) {
    for (const NodeId id : change.remove) dismissed_.insert(leader.members().find(id)->instance);
    leader.node->run([change](replica::Host&, replica::HostedGroup& group) {
      group.replica()->change_membership(change, [](const Result<void>&) {});
    });
    wait(milliseconds(1));
  }

  void wait(Duration span) {
    wait_until([] { return false; }, span);
  }
  template <class Condition>
  bool wait_until(Condition is_so, Duration at_most) {
    const Duration end = world_.now() + at_most;
    while (!has_failed() && !is_so() && world_.now() < end) {
      world_.run_for(std::min<Duration>(milliseconds(100), end - world_.now()));
      look();
    }
    return is_so();
  }

  void require(bool is_so, const char* invariant, const Computer& computer,
               const std::string& what) {
    if (!is_so) outer_.violated({}, invariant, node_name(computer.id) + " " + what);
  }
  bool has_failed() const { return outer_.checkers().violation().has_value(); }

 private:
  static Profile profile_of(const World& outer) {
    Profile profile;
    profile.seed = outer.profile().seed;
    return profile;
  }
  static std::string describe(const Founding& founding) {
    std::string text = founding.bootstrap ? "bootstrap " : "";
    for (const InitialMember& member : founding.initial_members) text += to_string(member.id) + " ";
    if (!founding.join.empty()) text += "join ";
    if (founding.wait_to_be_added) text += "wait ";
    return text.empty() ? "nothing" : text + founding.backup;
  }
  Trace::Sink printer() {
    if (!outer_.trace().prints()) return {};
    return [this](NodeId node, const std::string& text) {
      outer_.trace().remark(node, std::to_string(world_.now() / milliseconds(1)) + " ms: " + text);
    };
  }
  std::unique_ptr<Outsider> empty_directory(NodeId id) {
    auto node = std::make_unique<Outsider>(world_, id);
    node->quiet = replica::founding_quiet;
    return node;
  }

  void look() {
    if (const auto& own = world_.checkers().violation()) {
      outer_.violated({}, own->invariant.c_str(), own->what);
    }
    for (Computer& computer : computers) {
      if (computer.life) computer.life->status = computer.node->status();
    }
    for (Computer& computer : computers) {
      if (computer.life) check_founding(computer);
      if (computer.life && computer.life->status.failure) check_failure(computer);
      if (computer.life) follow(computer);
    }
  }

  void check_founding(const Computer& founder) {
    const ClusterId cluster = storage::begun_cluster(founder.node->disk.engine()).value();
    if (!cluster || !founders_.insert(founder.node->instance()).second) return;
    const Founding& founding = founder.life->founding;
    require(clusters_.insert(cluster).second || founding.cluster, "O4", founder,
            "founds a second cluster with the id of the first");
    require(founding.join.empty() && (!founding.bootstrap || founding.initial_members.size() < 2),
            "O3", founder, "founds a cluster although its options name another way to start");
    const Duration now = world_.now();
    for (const Computer& partner : computers) {
      if (partner.id != founder.id && !founder.lists(partner.id)) continue;
      for (Computer& other : computers) {
        require(!other.life || !other.life->names[partner.id].lasts(reached_within, now), "O4",
                founder,
                "founds a cluster while " + node_name(other.id) + " calls " +
                    node_name(partner.id) + " as a member of its own");
      }
      const bool has_backup = partner.life && !partner.life->founding.backup.empty() &&
                              partner.life->since <= now - in_flight_max;
      require(!has_backup || !founding.backup.empty(), "O3", founder,
              "founds an empty cluster although " + node_name(partner.id) + " has a backup");
    }
  }

  void check_failure(Computer& computer) {
    const Error why = *computer.life->status.failure;
    // Invariant O5: two kinds of failure are allowed only if the operator has removed the node:
    // 1. A failure with Errc::removed.
    // 2. Any failure while the node's cluster has other members. The polled membership can be
    //    stale, so it must have listed other members for `in_flight_max`.
    // A sole member may fail, for example when another cluster contacts it.
    const bool has_others = computer.members().members.size() > 1 &&
                            computer.life->is_among_others.lasts(in_flight_max, world_.now());
    const bool is_expelled = why.code == Errc::removed || has_others;
    require(!is_expelled || dismissed_.contains(computer.node->instance()), "O5", computer,
            "stops although its cluster has not removed it: " + why.detail);
    outer_.effects().reach(std::string("first start fails: ") + to_string(why.code));
    stop(computer);
  }

  void follow(Computer& computer) {
    const Duration now = world_.now();
    Computer::Life& life = *computer.life;
    const Status& status = life.status;
    const std::size_t members = computer.members().members.size();
    if (members < 2 || status.membership.index <= status.commit) {
      life.is_among_others.see(status.is_member && members > 1, now);
    }
    for (const Computer& other : computers) {
      life.names[other.id].see(other.id != computer.id && computer.members().find(other.id), now);
    }
  }

  World& outer_;
  Trace trace_;
  Effects effects_;
  World world_;
  std::set<InstanceId> founders_;
  std::set<InstanceId> dismissed_;  ///< The members that the operator has asked to remove.
  std::set<ClusterId> clusters_;

 public:
  std::vector<Computer> computers;  ///< Declared after `world_`, so that they are destroyed first.
};

/// A simulated operator. It usually starts each node with the planned options, and sometimes with
/// different options.
class Installer {
 public:
  Installer(Site& site, core::Random& random) : site_(site), random_(random) {}

  /// Plans that the first `founders` nodes bootstrap the cluster, and that the others join it.
  void plan(std::size_t founders, ClusterId cluster = {}) {
    founders_ = founders;
    const bool restores = !cluster && chance(25);
    for (std::size_t at = 0; at < all_.size(); ++at) {
      Founding& usual = all_[at].usual;
      usual = at >= founders                ? joining(all_[at])
              : founders == 1 && chance(70) ? Founding{.bootstrap = true}
                                            : list(0, founders);
      if (at < founders) usual.cluster = cluster;
      if (restores && at < founders && (at == 0 || chance(50))) usual.backup = "backup";
    }
  }

  /// Starts the nodes in random order, and requires that all become voters of one cluster.
  void install() {
    for (Computer* computer : shuffled(all_.size())) {
      site_.start(*computer, computer->usual);
      site_.wait(milliseconds(random_.between(0, 1000)));
    }
    const auto is_complete = [&](const Computer& computer) {
      return computer.members().voters().size() == all_.size() && !computer.members().is_joint();
    };
    site_.require(
        site_.wait_until([&] { return std::ranges::all_of(all_, is_complete); }, patience), "O3",
        all_.front(), "and the others do not become one cluster");
  }

  void do_something() {
    Computer& one = all_[random_.between(0, all_.size())];
    const std::uint64_t draw = random_.between(0, 100);
    if (draw < 20) {
      start(one);
    } else if (draw < 35) {
      start_stopped(all_.size());
    } else if (draw < 42) {
      site_.stop(one);
    } else if (draw < 47) {
      for (Computer& computer : all_) site_.stop(computer);
    } else if (draw < 59) {
      site_.wipe(one);
      start(one);
    } else if (draw < 72) {
      for (std::size_t at = 0; at < founders_; ++at) site_.wipe(all_[at]);
      start_stopped(founders_);
    } else if (draw < 80 && !one.old_directories.empty()) {
      site_.bring_back(one, random_.between(0, one.old_directories.size()));
      start(one);
    } else if (draw < 84) {
      try_alone(one);
    } else if (draw < 88) {
      restore();
    } else {
      remove(one);
    }
    pause();
  }

  /// Checks that a cluster survives when its initial members bootstrap a second cluster:
  /// 1. All nodes stop. The initial members are wiped, and bootstrap again. If the options specify
  ///    a cluster id, both clusters have that id.
  /// 2. The second cluster updates its membership repeatedly, to make it look newer (by log index)
  ///    than the first cluster's.
  /// 3. The remaining nodes, which belong only to the first cluster, restart. They must elect a
  ///    leader.
  void founds_twin() {
    // Let all joins finish first. A node that is still joining would retry after its restart, and
    // could join the second cluster by mistake.
    site_.wait(in_flight_max);
    for (Computer& computer : all_) site_.stop(computer);
    for (std::size_t at = 0; at < founders_; ++at) {
      site_.wipe(all_[at]);
      site_.start(all_[at], all_[at].usual);
    }
    site_.wait_until([&] { return leader_from(0) != nullptr; }, patience);
    for (int round = 0; round < 40 && leader_from(0) != nullptr; ++round) {
      MembershipChange change;
      change.update.push_back({all_[0].id, std::nullopt, std::to_string(round)});
      site_.change(*leader_from(0), change);
      site_.wait(milliseconds(20));
    }
    for (std::size_t at = founders_; at < all_.size(); ++at) site_.start(all_[at], all_[at].usual);
    site_.wait(reached_within);
    site_.require(site_.wait_until([&] { return leader_from(founders_) != nullptr; }, patience),
                  "O5", all_.back(), "and the others of the first cluster elect no leader");
  }

  bool chance(std::uint64_t percent) { return random_.between(0, 100) < percent; }

 private:
  static constexpr Duration patience = seconds(30);

  Founding list(std::size_t first, std::size_t end) const {
    Founding founding;
    for (std::size_t at = first; at < end; ++at) {
      founding.initial_members.push_back({all_[at].id, all_[at].node->address});
    }
    return founding;
  }
  Founding joining(const Computer& joiner) const {
    Founding founding;
    for (const Computer& other : all_) {
      if (other.id != joiner.id) founding.join.push_back(other.node->address);
    }
    return founding;
  }
  Founding unusual(const Computer& computer) {
    const auto at = static_cast<std::size_t>(&computer - all_.data());
    const std::size_t first = random_.between(0, at + 1);
    const std::size_t end = random_.between(at, all_.size()) + 1;
    const Founding choices[] = {{},
                                {.wait_to_be_added = true},
                                joining(computer),
                                {.bootstrap = true},
                                list(first, end),
                                list(0, std::max(at + 1, founders_))};
    Founding founding = choices[random_.between(0, std::size(choices))];
    if (!founding.bootstrap && founding.initial_members.empty()) return founding;
    if (chance(50)) {
      founding.backup = "backup";
    } else if (chance(30)) {
      founding.join = joining(computer).join;
    } else if (chance(30)) {
      founding.bootstrap = true;
    }
    return founding;
  }

  void start(Computer& computer) {
    site_.start(computer, chance(25) ? unusual(computer) : computer.usual);
  }
  void start_stopped(std::size_t count) {
    for (Computer* computer : shuffled(count)) {
      if (computer->life) continue;
      start(*computer);
      pause();
    }
  }
  /// Wipes the node and bootstraps it as a single-node cluster. Then restarts it with all nodes
  /// listed as initial members.
  void try_alone(Computer& computer) {
    site_.wipe(computer);
    site_.start(computer, {.bootstrap = true});
    site_.wait(seconds(3));
    site_.start(computer, list(0, all_.size()));
  }
  /// Wipes the disks of all initial members, and restores the backup on one of them, chosen at
  /// random.
  void restore() {
    for (Computer& computer : all_) site_.stop(computer);
    const Computer* const holder = &all_[random_.between(0, founders_)];
    for (Computer* computer : shuffled(founders_)) {
      Founding founding = computer->usual;
      founding.backup = computer == holder ? "backup" : "";
      site_.wipe(*computer);
      site_.start(*computer, founding);
      pause();
    }
  }
  void remove(const Computer& member) {
    Computer* const leader = leader_from(0);
    if (leader == nullptr || leader->members().find(member.id) == nullptr) return;
    MembershipChange removal;
    removal.remove.push_back(member.id);
    site_.change(*leader, removal);
  }
  void pause() { site_.wait(milliseconds(random_.between(0, chance(50) ? 200 : 4000))); }

  Computer* leader_from(std::size_t first) {
    for (std::size_t at = first; at < all_.size(); ++at) {
      if (all_[at].life && all_[at].life->status.role == RoleNow::leader) return &all_[at];
    }
    return nullptr;
  }
  /// Returns the first `count` computers in random order.
  std::vector<Computer*> shuffled(std::size_t count) {
    std::vector<Computer*> order;
    for (std::size_t at = 0; at < count; ++at) {
      order.push_back(&all_[at]);
      std::swap(order.back(), order[random_.between(0, order.size())]);
    }
    return order;
  }

  Site& site_;
  std::vector<Computer>& all_ = site_.computers;
  core::Random& random_;
  std::size_t founders_ = 1;
};

}  // namespace
}  // namespace raft::sim::scenarios::first_starts

namespace raft::sim::scenarios {

void draws_first_starts(World& world) {
  core::Random random(~world.profile().seed);
  const bool has_twin = random.between(0, 10) == 0;
  first_starts::Site site(world, has_twin ? 5 : random.between(3, 6));
  first_starts::Installer installer(site, random);
  if (has_twin) {
    installer.plan(random.between(1, 3), ClusterId{7, 7});
    installer.install();
    return installer.founds_twin();
  }
  installer.plan(random.between(1, 4));
  if (installer.chance(70)) installer.install();
  for (int step = 0; step < 12 && !site.has_failed(); ++step) installer.do_something();
}

}  // namespace raft::sim::scenarios
