// Tests a cluster whose snapshots take seconds to transfer. This covers two cases: a long backoff
// between snapshot attempts, and removing the old voters while a new one is still restoring.
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "maintenance/lasting_faults.hpp"
#include "maintenance/maintenance.hpp"

namespace raft::sim::maintenance {
namespace {

class LargeCluster {
 public:
  LargeCluster(Cluster& cluster, core::Random& random) : cluster_(cluster), random_(random) {}

  void run() {
    if (!stage_.settles()) return;
    if (stage_.members().voters().size() >= 3 && chance(random_, 80))
      lose_one_voter_after_another();
    if (!stage_.has_failed() && chance(random_, 60)) move();
  }

 private:
  using Kind = LastingFaults::Kind;

  /// Checks V39: a voter that needs a snapshot must catch up, even after a fault has delayed it for
  /// up to four minutes. In most runs the scenario then fails other voters, so that the quorum
  /// depends on the lagging voter.
  void lose_one_voter_after_another() {
    const NodeId lagging = stage_.follower();
    LastingFaults first(stage_);
    first.leave_behind(lagging);
    if (!awaits_leader()) return;
    stage_.its_operator.start(lagging);
    if (chance(random_, 50) && world_.profile().allowed.contains(Fault::one_way)) {
      // Block only new connections to the leader. Raft messages still flow, but `lagging` cannot
      // open the connection that it needs to fetch a snapshot.
      world_.network().close_port(stage_.leader());
      note(world_, stage_.leader(), "a leader's port stays closed");
    } else {
      first.strike(lagging, one_of<Kind>(random_, {Kind::down, Kind::cut_off, Kind::stalled,
                                                   Kind::full, Kind::behind, Kind::undialable}));
    }
    world_.run_for(std::chrono::seconds(random_.between(1, 240)));
    end(first);
    if (chance(random_, 30)) stage_.restart(lagging);
    if (!awaits_leader()) return;

    LastingFaults second(stage_);
    if (chance(random_, 75)) {
      note(world_, {}, "a voter fails as a fault ends");
      leave_bare_majority(second, lagging);
      stage_.require(
          takes_write_within(std::chrono::seconds(30) + transfer_time()), "V39",
          "no write succeeds while the majority needs " + node_name(lagging) + second.describe());
    }
    const Index committed = world_.checkers().committed();
    stage_.eventually("V39", std::chrono::minutes(2) + transfer_time(), [&] {
      const bool has_all =
          world_.works(lagging) && world_.replica(lagging)->core().applied_index() >= committed;
      return has_all ? "" : node_name(lagging) + " does not catch up" + first.describe();
    });
    end(second);
    stage_.settles();
  }

  /// Injects faults into the largest possible minority of voters, so that the quorum needs
  /// `lagging`, which is spared. Usually spares the leader too: the scenario tests a long backoff
  /// between snapshot attempts, and a new leader would reset that backoff.
  void leave_bare_majority(LastingFaults& faults, NodeId lagging) {
    std::vector<NodeId> victims = shuffled(random_, stage_.members().voters());
    const std::size_t minority = (victims.size() - 1) / 2;
    std::erase(victims, lagging);
    if (chance(random_, 85)) std::erase(victims, stage_.leader());
    victims.resize(minority);
    for (const NodeId id : victims) {
      faults.strike(id, one_of<Kind>(random_, {Kind::down, Kind::down, Kind::cut_off, Kind::stalled,
                                               Kind::full}));
    }
  }

  /// Checks V40: a cluster can move to a new node. As soon as that node becomes a voter, the
  /// operator removes all other voters. The removal and a subsequent write must succeed.
  void move() {
    MembershipChange removal;
    removal.remove = stage_.members().voters();
    for (std::uint64_t left = stage_.options.retention.trailing_entries + 2; left > 0; --left) {
      stage_.write(stage_.leader());
    }
    for (const NodeId id : world_.up()) stage_.its_operator.take_snapshot(id);
    world_.run_for(stage_.timeout + 2 * copy_time_);
    const NodeId newcomer = world_.add();
    stage_.its_operator.start(newcomer);
    const auto votes = [&] {
      return stage_.leader() && stage_.members().is_voter(newcomer) && !stage_.members().is_joint();
    };
    if (!stage_.require(world_.run_until(votes, transfer_time()), "V40",
                        node_name(newcomer) + " does not become a voter"))
      return;
    if (world_.replica(newcomer)->core().apply_queue().is_restoring())
      note(world_, newcomer, "a new voter is still restoring");
    const Stage::Pending call = stage_.begin(
        stage_.leader(), [removal](replica::Replica& replica, const Inquiries::Answer& answer) {
          replica.change_membership(removal, without_reply(answer));
        });
    const Result<Applied> result = stage_.await(call, transfer_time()).result;
    if (!result)
      return world_.violated({}, "V40", "the old voters are not removed: " + result.error().detail);
    stage_.require(takes_write_within(transfer_time()), "V40", "the new voter takes no write");
  }

  void end(LastingFaults& faults) {
    faults.end_stalls();
    cluster_.nemesis.stop({});
    for (const NodeId id : world_.ids()) {
      if (!world_.is_up(id)) stage_.its_operator.start(id);
    }
  }

  bool awaits_leader() {
    return stage_.eventually("V1", transfer_time(),
                             [&] { return stage_.leader() ? "" : "no node leads"; });
  }

  bool takes_write_within(Duration time) {
    for (const Duration until = world_.now() + time;
         world_.now() < until && !stage_.has_failed();) {
      if (stage_.leader() && stage_.write(stage_.leader(), stage_.inquiries.fresh_command()).result)
        return true;
      world_.run_for(stage_.timeout);
    }
    return false;
  }

  /// The time for an election, and for writing, receiving and restoring a snapshot.
  Duration transfer_time() const { return 20 * stage_.timeout + 3 * copy_time_; }

  Cluster& cluster_;
  core::Random& random_;
  World& world_ = cluster_.world;
  Stage stage_{cluster_};
  const Duration copy_time_ = storage::time_to_grow(world_.profile().ballast_bytes);
};

}  // namespace

void copy_large_states(Cluster& cluster, core::Random& random) {
  note(cluster.world, {}, "the state is large");
  if (!cluster.its_operator.set_up()) {
    return cluster.world.violated({}, "V1", "the cluster does not come up");
  }
  LargeCluster(cluster, random).run();
}

}  // namespace raft::sim::maintenance
