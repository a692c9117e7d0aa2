// A simulated operator that requests random membership changes during long-lasting faults. It
// relies on the leader to refuse the harmful ones.
#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "core/membership_change.hpp"
#include "core/quorum.hpp"
#include "maintenance/lasting_faults.hpp"
#include "maintenance/maintenance.hpp"
#include "sim/checkers/successors.hpp"

namespace raft::sim::maintenance {
namespace {

/// Which kinds of write a group accepts.
enum class Writes : std::uint8_t { none, that_free_space, all };

class MemberChanger {
 public:
  MemberChanger(Cluster& cluster, core::Random& random) : cluster_(cluster), random_(random) {}

  void run() {
    if (!stage_.settles()) return;
    bool waits_for_minutes = chance(random_, 5);
    for (std::uint64_t left = random_.between(3, 8); left > 0 && !stage_.has_failed(); --left) {
      if (chance(random_, 60)) strike();
      Writes before = writes_taken();
      if (before != Writes::none && chance(random_, 70)) {
        world_.run_until([&] { return faults_.are_noticeable(); }, stage_.patience());
        if (std::exchange(waits_for_minutes, false)) wait_for_minutes();
        before = writes_taken();
      }
      if (before == Writes::none || !changes(before)) break;
    }
    if (!stage_.has_failed() && has_sound_member() && chance(random_, 25)) recover();
  }

 private:
  using Kind = LastingFaults::Kind;
  static constexpr std::size_t nodes_max = 7;

  // --- faults ---

  /// Injects a random fault. Usually leaves a majority of the voters healthy, since the checks need
  /// a group that still accepts writes.
  void strike() {
    if (chance(random_, 12)) return faults_.make_all_disks_short();
    const NodeId victim = one_of(random_, stage_.members().members).id;
    const auto stays_well = [&](NodeId id) { return id != victim && faults_.is_well(id); };
    if (!core::has_quorum(stage_.members(), stays_well) && chance(random_, 80)) return;
    const auto kind =
        static_cast<Kind>(random_.between(0, static_cast<std::uint64_t>(Kind::count_)));
    faults_.strike(victim, chance(random_, 15) ? Kind::down : kind);
  }

  void wait_for_minutes() {
    note(world_, {}, "minutes pass");
    world_.run_for(std::chrono::seconds(random_.between(60, 150)));
  }

  void recover() {
    note(world_, {}, "the faults end");
    faults_.end_stalls();
    // Stop the nodes that never became members. The operator then restarts them as joining nodes.
    for (const NodeId id : world_.up()) {
      if (!world_.checkers().was_member(id, world_.node(id).instance)) world_.stop(id);
    }
    cluster_.liveness.judge();
  }

  // --- writes ---

  bool writes(Writes kind) {
    if (!stage_.leader()) return false;
    replica::Proposal proposal{stage_.inquiries.fresh_command()};
    proposal.frees_space = kind != Writes::all;
    const Stage::Pending write = stage_.begin_write(stage_.leader(), proposal);
    if (!stage_.await(write, 2 * stage_.timeout).result) return false;
    faults_.written();
    return true;
  }

  /// Whether three consecutive client writes of this kind succeed before the timeout `within`.
  bool takes(Writes kind, Duration within) {
    const Duration end = world_.now() + within;
    int in_a_row = 0;
    while (in_a_row < 3 && world_.now() < end && !stage_.has_failed()) {
      in_a_row = writes(kind) ? in_a_row + 1 : 0;
      if (in_a_row == 0) world_.run_for(stage_.timing.heartbeat);
    }
    return in_a_row == 3;
  }

  Writes writes_taken() {
    if (!takes(Writes::that_free_space, 2 * stage_.patience())) return Writes::none;
    // Report Writes::all only if a write succeeds and a quorum of responsive voters has free disk
    // space. A successful write is not enough, because the leader assumes that an unresponsive
    // voter has space. Once that voter is removed, the leader may rightly refuse to add data.
    const auto offers_room = [&](NodeId id) { return faults_.answers_with_room(id); };
    return writes(Writes::all) && core::has_quorum(stage_.members(), offers_room)
               ? Writes::all
               : Writes::that_free_space;
  }

  bool has_sound_member() const {
    return std::ranges::any_of(stage_.members().members, [&](const Member& member) {
      return world_.node(member.id).damage_of({}).is_sound();
    });
  }

  // --- changes ---

  /// Makes a random membership change, and checks that it does not stop client writes (V37).
  /// `before` says which writes the group accepted before the change, for example only those that
  /// free disk space. Returns whether the group still accepts them, and further changes.
  bool changes(Writes before) {
    bool is_excused = !faults_.are_noticeable();
    const std::string from = to_string(stage_.members());
    if (chance(random_, 25)) {
      lets_join(is_excused);
    } else {
      MembershipChange change = draw_change();
      change.force = chance(random_, 5);
      if (may_end_room(change)) before = Writes::that_free_space;
      asks_for(change, is_excused);
      is_excused = is_excused || change.force;
    }
    const bool goes_on = takes(before, is_excused ? stage_.patience() : limit());
    const std::string what =
        " after a change of the members " + from + " to " + newest_members() + faults_.describe();
    stage_.require(is_excused || has_sound_member(), "V37", "no state is sound" + what);
    stage_.require(is_excused || goes_on, "V37", "writes stop" + what);
    return goes_on && completes(is_excused);
  }

  bool may_wait() const { return stage_.leader() && lacks_successor(world_, stage_.leader()); }

  /// Whether a valid change takes the leader's vote, while no healthy new voter reaches a majority
  /// of the present voters.
  bool has_no_successor(const MembershipChange& change) const {
    const NodeId leader = stage_.leader();
    const Membership& present = stage_.members();
    return leader && std::ranges::none_of(core::enter(present, change)->voters(), [&](NodeId id) {
             return id == leader ||
                    (faults_.is_well(id) && reaches_majority(world_, id, leader, present));
           });
  }

  /// Checks that a joint membership ends (V38). If the network leaves its leader no successor, this
  /// mends the network first, and returns false because the recorded faults no longer apply.
  bool completes(bool is_excused) {
    const auto has_ended = [&] { return !stage_.members().is_joint(); };
    if (is_excused || has_ended()) return true;
    const Duration patience = time_to_find_successor(stage_.timing);
    world_.run_until([&] { return has_ended() || may_wait(); }, patience);
    const bool waits = may_wait();
    if (waits) {
      note(world_, {}, "a change waits until the network is mended");
      world_.network().heal_all();
      world_.run_until(has_ended, patience);
    }
    stage_.require(has_ended() || may_wait(), "V38",
                   "the joint membership " + to_string(stage_.members()) + " does not end" +
                       faults_.describe());
    return !waits;
  }

  /// Whether the majority with space needs a voter that the change removes or demotes, and that
  /// needs a snapshot. The leader lets such a voter go, and may then refuse to add data.
  bool may_end_room(const MembershipChange& change) const {
    return !core::has_quorum(stage_.members(), [&](NodeId id) {
      const bool leaves =
          std::ranges::count(change.remove, id) + std::ranges::count(change.demote, id) > 0;
      return faults_.answers_with_room(id) && !(leaves && faults_.needs_snapshot(id));
    });
  }

  /// Describes the newest membership stored on any node. That membership may be uncommitted.
  std::string newest_members() const {
    LoggedMembership newest = world_.checkers().membership();
    for (const NodeId id : world_.ids()) {
      const LoggedMembership stored = world_.node(id).ledger.view({}).membership();
      if (stored.index > newest.index) newest = stored;
    }
    return to_string(*newest.membership);
  }

  Duration limit() const { return 20 * stage_.timeout + std::chrono::seconds(10); }

  MembershipChange draw_change() {
    MembershipChange change;
    const std::vector<Member> members = shuffled(random_, stage_.members().members);
    const std::size_t named = chance(random_, 70) ? 1 : random_.between(0, members.size() + 1);
    for (std::size_t at = 0; at < named; ++at) {
      const bool is_voter = members[at].role == Role::voter;
      if (chance(random_, is_voter ? 65 : 30)) {
        change.remove.push_back(members[at].id);
      } else {
        (is_voter ? change.demote : change.promote).push_back(members[at].id);
      }
    }
    if (!chance(random_, members.size() < 3 ? 70 : 25)) return change;
    if (chance(random_, 60)) change = {};
    if (const NodeId id = newcomer({.wait_to_be_added = true})) {
      Member member(id, world_.node(id).instance, world_.node(id).address);
      member.promote = chance(random_, 50);
      (chance(random_, 50) ? change.add_voters : change.add_learners).push_back(member);
    }
    return change;
  }

  /// Starts a node with an empty data directory, using a new id or the id of a removed node. The
  /// node may have a new address, and may be low on disk space. Returns its id, or 0 if there are
  /// already enough nodes.
  NodeId newcomer(const Founding& founding) {
    std::vector<NodeId> removed = world_.ids();
    std::erase_if(removed, [&](NodeId id) {
      return stage_.members().find(id) != nullptr ||
             !world_.checkers().was_member(id, world_.node(id).instance);
    });
    NodeId id;
    if (!removed.empty() && chance(random_, 60)) {
      id = one_of(random_, removed);
      faults_.replace(id);
      if (chance(random_, 50)) world_.move({id}, false);
    } else if (world_.ids().size() < nodes_max) {
      id = world_.add();
    } else {
      return {};
    }
    world_.start(id, founding);
    if (chance(random_, 30)) faults_.strike(id, Kind::short_of_space);
    world_.run_for(2 * stage_.timing.tick);  // The node checks its free space on its first tick.
    return id;
  }

  /// Whether healthy, up-to-date members would form a quorum after the change. If a quorum seems to
  /// have disk space before the change, only members with free space count towards the new quorum.
  bool is_harmless(const MembershipChange& change) const {
    const Membership& present = stage_.members();
    const Result<Membership> next = core::enter(present, change);
    const bool needs_room =
        core::has_quorum(present, [&](NodeId id) { return faults_.seems_to_have_room(id); });
    return next && core::has_quorum(*next, [&](NodeId id) {
             return present.find(id) != nullptr && faults_.is_well(id) &&
                    !faults_.is_stranded(id) && (faults_.has_room(id) || !needs_room) &&
                    world_.replica(id)->core().log().last_index() >=
                        world_.checkers().membership().index;
           });
  }

  /// Requests a membership change. The leader must accept a harmless change even while client
  /// writes are in flight (V38).
  void asks_for(MembershipChange change, bool is_excused) {
    const Duration end = world_.now() + limit();
    // Tie the change to the current membership. Otherwise a delayed request could take effect after
    // a later change, when different faults may be active.
    change.expected_index = world_.checkers().membership().index;
    while (stage_.leader() && !stage_.has_failed()) {
      const bool must_succeed = !is_excused && is_harmless(change);
      for (std::uint64_t load = random_.between(0, 4); load > 0; --load) {
        stage_.begin_write(stage_.leader(), stage_.inquiries.fresh_command());
      }
      const NodeId member = one_of(random_, stage_.members().members).id;
      const Result<Applied> result =
          stage_.change(faults_.is_well(member) ? member : stage_.leader(), change).result;
      note(world_, {},
           result ? "a change succeeds"
                  : std::string("a change ends with ") + to_string(result.code()));
      if (result || !must_succeed || world_.checkers().membership().index != change.expected_index)
        return;
      if (may_wait() || has_no_successor(change)) return;
      stage_.require(world_.now() < end, "V38",
                     "a harmless change of the members " + to_string(stage_.members()) +
                         " is refused: " + result.error().detail + faults_.describe());
      world_.run_for(stage_.timeout);
    }
  }

  /// Starts a new node and checks that it can join the group (V38). Promoting the node to a voter
  /// is left to the leader.
  void lets_join(bool is_excused) {
    Founding founding;
    for (const Member& member : stage_.members().members) {
      if (faults_.is_well(member.id)) founding.join.push_back(world_.node(member.id).address);
    }
    const NodeId id = founding.join.empty() ? NodeId{} : newcomer(founding);
    if (!id) return;
    // Require the join to succeed only if the leader is reachable. Successful writes do not prove
    // reachability, because a sole voter commits writes even while it is cut off.
    const bool must_succeed = !is_excused && faults_.is_well(id) &&
                              !faults_.has(Kind::undialable) && !faults_.is_silent(stage_.leader());
    const auto is_member = [&] { return stage_.members().find(id) != nullptr; };
    if (!world_.run_until(is_member, must_succeed ? limit() : stage_.patience())) {
      stage_.require(!must_succeed || may_wait(), "V38",
                     node_name(id) + " cannot join" + faults_.describe());
      return world_.stop(id);
    }
    const auto votes = [&] {
      return stage_.members().is_voter(id) && !stage_.members().is_joint();
    };
    note(world_, id,
         world_.run_until(votes, 4 * stage_.timeout) ? "a node joins" : "a node stays a learner");
  }

  Cluster& cluster_;
  core::Random& random_;
  World& world_ = cluster_.world;
  Stage stage_{cluster_};
  LastingFaults faults_{stage_};
};

}  // namespace

void change_members(Cluster& cluster, core::Random& random) {
  if (!cluster.its_operator.set_up()) {
    return cluster.world.violated({}, "V1", "the cluster does not come up");
  }
  MemberChanger(cluster, random).run();
}

}  // namespace raft::sim::maintenance
