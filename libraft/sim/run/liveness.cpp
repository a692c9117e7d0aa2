#include "sim/run/liveness.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/quorum.hpp"
#include "replica/lifecycle/machine_state.hpp"

#include "protocol/features.hpp"
#include "sim/checkers/deadline.hpp"
#include "sim/faults/damage.hpp"
#include "sim/faults/priorities.hpp"
#include "sim/faults/releases.hpp"
#include "storage/disk_space.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// The bounds are in election timeouts T of the run, which may be as short as 120 ms. Durations that
// do not depend on T are added.

/// A pause ends within 3 s, a process restarts after 4 s, and a silent connection is closed after 5
/// s. Before that, no node can know that the faults are over.
constexpr Duration settling = seconds(6);
/// A sync that stalls ends by itself within 6 s.
constexpr Duration settling_after_stalls = seconds(7);
/// Windows may hold a single entry, which takes two syncs and two network delays. A refused
/// snapshot is offered again after a pause. And a node with an empty directory is first removed,
/// added and promoted.
constexpr Duration catching_up = seconds(30);
/// After failures the next snapshot waits for up to 32 T, and may fail once more.
constexpr int snapshot_pauses = 64;
/// The latencies of disks, network and workers that one command needs, summed up.
constexpr Duration some_steps = milliseconds(500);

constexpr std::uint64_t idle_steps_per_node_and_second_max = 1500;
/// In seconds.
constexpr int quiet_within = 5;
/// A run waits for the deadlines of a machine that are so near, and for so long.
constexpr Duration deadlines_within = seconds(5);

/// The state of the nodes that do not come back.
enum class Absence : std::uint8_t {
  dead,
  cut,      ///< Reaches nobody.
  deaf,     ///< Sends, but receives nothing.
  mute,     ///< Receives, but its messages are lost.
  stalled,  ///< Its disk stands still.
  count_
};

}  // namespace

Liveness::Liveness(const Parts& parts)
    : world_(parts.world),
      operator_(parts.its_operator),
      clients_(parts.clients),
      calls_(parts.calls),
      nemesis_(parts.nemesis),
      random_(parts.world.profile().seed * 16 + 12),
      timeout_(parts.world.profile().group.timing.election_timeout) {}

void Liveness::require(bool is_so, const char* invariant, const std::string& what) {
  if (is_so || is_given_up_) return;
  is_given_up_ = is_beyond_repair(world_);
  if (!is_given_up_) world_.violated({}, invariant, what);
}

void Liveness::judge() {
  const Profile& profile = world_.profile();
  // Healing needs a sound source, and replacing a damaged replica needs the operator.
  const bool is_undamaged = std::ranges::all_of(world_.ids(), [&](NodeId id) {
    return std::ranges::none_of(world_.node(id).damage, [](const auto& item) {
      return item.second.has_struck || !item.second.is_sound();
    });
  });
  if (profile.only_core_recovers && is_undamaged && choose_core()) {
    nemesis_.stop(rest_);
    for (const NodeId id : rest_) strike(id);
    if (profile.core_restarts) {
      for (const NodeId id : core_) {
        if (world_.is_up(id)) world_.crash(id);
      }
    }
  } else {
    nemesis_.stop();
  }
  settle();
  heals();
  elects();
  commits_soon();
  converges();
  if (profile.has(Fault::priorities) && !has_failed()) {
    check_priorities(world_);
    converges();
  }
  cramp_rest();
  damage_core();
  remove_rest();
  confirms_copies();
  was_core_alone_ = !core_.empty();
  commits();
  for (Clients& clients : clients_) clients.read_everywhere();
  meets_deadlines();
  stays_calm();
  has_answered();
  idles();
  if (profile.takes_snapshots) takes_snapshots();
}

bool Liveness::reunites() {
  if (!has_failed() && !core_.empty()) {
    bring_back_all();
    elects();
    converges();
    meets_deadlines();
  }
  return !has_failed();
}

// --- H2, H5 ---

// The operator asks for comparisons, resolves splits, and replaces replicas that cannot heal.
void Liveness::heals() {
  const Duration end = world_.now() + 100 * timeout_ + seconds(60);
  for (const GroupId group : world_.groups()) {
    for (int round = 0; !has_failed() && !is_sound(world_, group) && world_.now() < end; ++round) {
      const NodeId leader = world_.leader(group);
      if (leader && round % 8 == 0) clients_.at(group.value).inquiries().compare(leader);
      bring_up();
      world_.run_for(milliseconds(500));
      is_given_up_ = is_beyond_repair(world_);
    }
    if (has_failed() || is_sound(world_, group)) continue;
    require(false, operator_.has_seen_split() ? "H5" : "H2",
            "a damaged replica of group " + to_string(group) + " is not repaired");
  }
}

// The pause between two comparisons doubles while the faults last.
void Liveness::confirms_copies() {
  const TunedOptions& options = world_.profile().group;
  if (has_failed() || !options.integrity.compare) return;
  const std::vector<NodeId> ids = judged();
  const auto is_confirmed = [&](GroupId group) {
    const Membership& members = *world_.checkers(group).membership().membership;
    const auto is_away = [&](const Member& member) {
      return std::ranges::count(ids, member.id) == 0;
    };
    if (operator_.sees_split(group) || !has(members.version, Feature::comparisons) ||
        std::ranges::any_of(members.members, is_away)) {
      return true;
    }
    const std::string mark = storage::mark_name(group, storage::StateMark::copy);
    return std::ranges::none_of(ids, [&](NodeId id) {
      const Node& node = world_.node(id);
      return node.disk->files().look_at(mark) != nullptr && node.process &&
             !node.process->disk_error();
    });
  };
  const Duration patience = 2 * world_.now() + 3 * options.tuning.snapshot_patience;
  const bool are_confirmed = world_.run_until([&] { return all_groups(is_confirmed); }, patience);
  require(has_failed() || are_confirmed, "H10", "a state stays a copy although all members are up");
  converges();
}

// --- the core ---

template <class Condition>
bool Liveness::all_groups(Condition condition) const {
  const std::vector<GroupId> groups = world_.groups();
  return std::all_of(groups.begin(), groups.end(), condition);
}

/// Whether the node may vote: its directory is intact and names it as a member.
bool Liveness::is_fit(NodeId id) const {
  const Node& node = world_.node(id);
  if (node.is_lost || node.is_old_copy) return false;
  const bool is_out =
      std::any_of(node.failures.begin(), node.failures.end(), [](const auto& failure) {
        const Errc code = failure.second.code;
        return code != Errc::storage_failed && code != Errc::storage_full;
      });
  if (is_out) return false;
  return all_groups([&](GroupId group) {
    if (node.ledger.view(group).hard_state().erased) return false;
    const LoggedMembership known = world_.works(id, group)
                                       ? world_.replica(id, group)->core().membership()
                                       : node.ledger.view(group).membership();
    return known.membership->names(id, node.instance);
  });
}

/// The memberships that may be in force: of each group the committed one, and later ones in any
/// log, which a next leader may commit.
std::vector<Membership> Liveness::memberships() const {
  std::vector<Membership> all;
  for (const GroupId group : world_.groups()) {
    const LoggedMembership committed = world_.checkers(group).membership();
    if (!committed.membership) return {};
    all.push_back(*committed.membership);
    const auto add = [&](const LoggedMembership& logged) {
      if (logged.index > committed.index) all.push_back(*logged.membership);
    };
    for (const NodeId id : world_.ids()) {
      add(world_.node(id).ledger.view(group).membership());
      if (!world_.works(id, group)) continue;
      for (const LoggedMembership& logged : world_.replica(id, group)->core().log().memberships()) {
        add(logged);
      }
    }
  }
  return all;
}

bool Liveness::is_quorum(const std::set<NodeId>& nodes) const {
  const std::vector<Membership> all = memberships();
  return !all.empty() && std::all_of(all.begin(), all.end(), [&](const Membership& membership) {
    return core::has_quorum(membership, [&](NodeId id) {
      return nodes.contains(id) && membership.names(id, world_.node(id).instance);
    });
  });
}

/// Whether the committed membership of every group names it.
bool Liveness::is_member(NodeId id) const {
  return all_groups([&](GroupId group) {
    return world_.checkers(group).membership().membership->names(id, world_.node(id).instance);
  });
}

/// Chooses a majority that has to work alone. False: no node can be spared.
bool Liveness::choose_core() {
  for (const NodeId id : world_.ids()) {
    (is_member(id) && is_fit(id) ? core_ : rest_).insert(id);
  }
  if (world_.profile().core_is_damaged && core_.size() >= 5) {
    spare_ =
        *std::next(core_.begin(), static_cast<std::ptrdiff_t>(random_.between(0, core_.size())));
    core_.erase(spare_);
  }
  std::vector<NodeId> candidates(core_.begin(), core_.end());
  for (std::size_t left = candidates.size(); left > 0 && is_quorum(core_); --left) {
    const std::size_t drawn = random_.between(0, left);
    const NodeId id = candidates[drawn];
    candidates.erase(candidates.begin() + static_cast<std::ptrdiff_t>(drawn));
    const bool is_kept = chance(25);
    std::set<NodeId> fewer = core_;
    fewer.erase(id);
    if (is_kept || !is_quorum(fewer)) continue;
    core_ = std::move(fewer);
    rest_.insert(id);
  }
  const bool can_work = is_quorum(core_) && !rest_.empty();
  if (spare_) core_.insert(spare_);
  if (can_work) return true;
  core_.clear();
  rest_.clear();
  return false;
}

// Without pre-votes a node that does not hear the leader unseats it again and again, as in Raft
// itself (thesis 9.6). So it must not be able to send.
void Liveness::strike(NodeId id) {
  const TunedOptions& options = world_.profile().group;
  const std::uint64_t drawn = random_.between(0, static_cast<std::uint64_t>(Absence::count_));
  Absence absence = static_cast<Absence>(drawn);
  if (absence > Absence::cut && !(options.pre_vote && options.check_quorum)) absence = Absence::cut;
  constexpr Fault faults[] = {Fault::crash, Fault::partition, Fault::one_way, Fault::one_way,
                              Fault::stalled_disk};
  if (!world_.profile().allowed.contains(faults[static_cast<std::size_t>(absence)]))
    absence = Absence::dead;
  if (!world_.is_up(id)) return;
  if (!world_.works(id) || !is_fit(id)) absence = Absence::dead;
  world_.trace().event(id, "is abandoned", {static_cast<std::uint64_t>(absence)});
  switch (absence) {
    case Absence::cut:
      return world_.cut_off(id);
    case Absence::deaf:
    case Absence::mute:
      for (const NodeId other : world_.ids()) {
        if (other == id) continue;
        const bool is_deaf = absence == Absence::deaf;
        world_.network().block(is_deaf ? other : id, is_deaf ? id : other);
      }
      return;
    case Absence::stalled:
      // Gives the node a disk of its own, if it shared one.
      world_.node(id).disk_weather = std::make_shared<DiskWeather>();
      world_.node(id).disk_weather->stalled_until = world_.now() + std::chrono::hours(1);
      return;
    default:
      return world_.crash(id);
  }
}

/// Dead nodes come back behind the log's beginning, and have no room for a snapshot. So they hear
/// the leader and never catch up.
void Liveness::cramp_rest() {
  if (has_failed() || core_.empty() || !world_.profile().rest_is_cramped) return;
  commits();
  for (const GroupId group : world_.groups()) {
    operator_.turn_to(group);
    for (const NodeId id : judged()) operator_.take_snapshot(id);
  }
  operator_.turn_to(GroupId{});
  world_.run_for(seconds(2));
  for (const NodeId id : rest_) {
    Node& node = world_.node(id);
    const auto is_behind = [&](GroupId group) {
      return std::ranges::all_of(judged(), [&](NodeId other) {
        return world_.works(other, group) &&
               world_.replica(other, group)->core().log().base().last.index >
                   node.ledger.view(group).last().index;
      });
    };
    if (has_failed() || world_.is_up(id) || !is_fit(id) || !all_groups(is_behind)) continue;
    world_.happened(id, "returns without room");
    node.disk->faults().set_free_bytes(storage::low_space_bytes / 2);
    operator_.start(id);
  }
}

/// H2: a replica heals from a sound majority, whatever the other members do.
void Liveness::damage_core() {
  if (has_failed() || !core_.contains(spare_) || !can_be_damaged(world_, spare_, {})) return;
  std::set<NodeId> sound = core_;
  sound.erase(spare_);
  if (!is_quorum(sound) || !is_member(spare_)) return;
  damage_state(world_, spare_, {}, true);
  clients_.front().inquiries().compare(spare_);
  const Duration patience =
      100 * timeout_ + 8 * world_.profile().group.tuning.snapshot_patience + catching_up;
  const bool has_healed = world_.run_until([&] { return is_sound(world_, {}); }, patience);
  require(has_failed() || has_healed, "H2",
          node_name(spare_) + " does not heal beside a sound majority");
  elects();
  converges();
}

void Liveness::remove_rest() {
  if (has_failed() || core_.empty() || !world_.profile().rest_is_removed) return;
  for (const GroupId group : world_.groups()) operator_.remove_through_leader(group, rest_);
  world_.run_for(10 * timeout_ + some_steps);
  elects();
  converges();
}

std::vector<NodeId> Liveness::judged() const {
  if (core_.empty()) return world_.ids();
  // A change that was under way when the faults stopped may still have removed members of the core.
  std::vector<NodeId> ids;
  std::copy_if(core_.begin(), core_.end(), std::back_inserter(ids),
               [&](NodeId id) { return is_member(id); });
  return ids;
}

/// Starts and repairs nodes as an operator does, except for those that stay away.
void Liveness::bring_up() {
  if (core_.empty()) return operator_.tend();
  for (const NodeId id : judged()) {
    if (world_.is_up(id) && !world_.node(id).failures.empty()) world_.crash(id);
    if (!world_.is_up(id)) operator_.start(id);
    operator_.vouch_for_copy(id);
  }
  // A split outlasts the damaged node that caused it, and no replica heals until it is settled.
  for (const GroupId group : world_.groups()) operator_.resolve_split(group, rest_);
}

void Liveness::settle() {
  constexpr Duration pace = milliseconds(500);
  const bool has_stalls = world_.profile().has(Fault::stalled_disk);
  const Duration end = world_.now() + (has_stalls ? settling_after_stalls : settling);
  while (world_.now() < end && !has_failed()) {
    bring_up();
    world_.run_for(pace);
  }
}

/// V10: the core is excused only if it is no majority any more, because a change under way when the
/// faults stopped has added nodes that do not come back.
void Liveness::bring_back_all() {
  world_.trace().event({}, "everybody comes back");
  // A write that hangs on a stalled disk ends only with its process.
  for (const NodeId id : rest_) {
    const bool is_stalled = world_.node(id).disk_weather->stalled_until > world_.now();
    if (is_stalled && world_.is_up(id)) world_.crash(id);
  }
  core_.clear();
  rest_.clear();
  nemesis_.stop();
  settle();
}

// --- V1 ---

bool Liveness::has_leader() const {
  return all_groups([this](GroupId group) {
    const NodeId leader = world_.leader(group);
    if (!leader) return false;
    const core::Core& core = world_.replica(leader, group)->core();
    return core.commit() >= core.leader_state()->term_start;
  });
}

void Liveness::elects() {
  if (has_failed()) return;
  const auto elects_soon = [&] {
    return world_.run_until([&] { return has_leader(); }, 20 * timeout_ + some_steps);
  };
  bool is_led = elects_soon();
  if (!is_led && !has_failed() && !core_.empty() && !is_quorum(core_)) {
    bring_back_all();
    is_led = elects_soon();
  }
  // A leader may need voters that need its snapshot. It verifies that file only after a pause.
  const auto sends_rotten_file = [&](GroupId group) {
    const NodeId leader = world_.leader(group);
    if (!leader || !world_.node(leader).has_rotten_file) return false;
    return std::ranges::any_of(
        world_.replica(leader, group)->core().leader_state()->peers,
        [](const auto& peer) { return peer.second.snapshot.failures() > 0; });
  };
  if (!is_led && !has_failed() && std::ranges::any_of(world_.groups(), sends_rotten_file)) {
    is_led = world_.run_until([&] { return has_leader(); },
                              replica::verify_pause + snapshot_pauses * timeout_);
  }
  require(is_led, "V1", "no leader within 20 election timeouts");
}

/// V1: without faults the leader stays.
void Liveness::stays_calm() {
  if (has_failed()) return;
  const auto reigns = [this] {
    std::vector<std::pair<Term, NodeId>> all;
    for (const GroupId group : world_.groups()) {
      all.emplace_back(world_.checkers(group).newest_term(), world_.leader(group));
    }
    return all;
  };
  const auto before = reigns();
  world_.run_for(timeout_ * world_.profile().calm);
  if (has_failed()) return;
  require(reigns() == before, "V1", "a new term without a fault");
  // A copy may just have asked for another comparison.
  const bool is_together =
      world_.run_until([&] { return has_converged(); }, 10 * timeout_ + some_steps);
  require(has_failed() || is_together, "V2", "the cluster does not stay together");
}

// --- V4, V5 ---

bool Liveness::has_converged() const {
  const std::vector<NodeId> ids = judged();
  return all_groups([&](GroupId group) {
    const NodeId leader = world_.leader(group);
    if (!leader) return false;
    const core::Core& leading = world_.replica(leader, group)->core();
    const Index wanted = index_to_reach(group, leading);
    return std::all_of(ids.begin(), ids.end(), [&](NodeId id) {
      const replica::Replica* one = std::as_const(world_).replica(id, group);
      return one != nullptr && one->core().term() == leading.term() &&
             one->core().applied_index() >= wanted;
    });
  });
}

/// The end of the leader's log. The entries for a machine's deadlines may follow each other for
/// ever, so those at the end are left out while the machine names another deadline.
Index Liveness::index_to_reach(GroupId group, const core::Core& leading) const {
  Index index = leading.log().last_index();
  if (!deadline_of(group)) return index;
  const auto is_noop = [&](Index at) {
    const CommittedEntry* const committed = world_.checkers(group).log().at(at);
    if (committed != nullptr) return committed->is_noop;
    return at >= leading.log().memory_first() &&
           std::holds_alternative<Noop>(leading.log().entry(at)->body);
  };
  while (index > leading.leader_state()->term_start && is_noop(index)) index = index.prev();
  return index;
}

/// V4: describes an unfinished change; empty: there is none. Learners that do not come back need no
/// promotion.
std::string Liveness::what_is_open() const {
  for (const GroupId group : world_.groups()) {
    const Membership& committed = *world_.checkers(group).membership().membership;
    if (committed.is_joint()) return "joint: " + to_string(committed);
    if (core_.empty() && committed.version != newer_release(world_.subject())) {
      return "the version stays " + to_string(committed.version);
    }
    for (const NodeId id : judged()) {
      const Member* member = committed.find(id);
      if (member != nullptr && member->promote && !committed.is_voter(id)) {
        return "a learner is not promoted: " + to_string(committed);
      }
    }
  }
  return {};
}

void Liveness::converges() {
  if (has_failed()) return;
  constexpr Duration pace = milliseconds(500);
  const auto agrees_soon = [&] {
    Duration tended{0};
    const auto agrees = [&] {
      if (world_.now() - tended >= pace) {
        bring_up();
        tended = world_.now();
      }
      return (!core_.empty() || operator_.is_done()) && what_is_open().empty() && has_converged();
    };
    return world_.run_until(agrees, (20 + snapshot_pauses) * timeout_ + catching_up);
  };
  bool agrees = agrees_soon();
  if (!agrees && !has_failed() && !core_.empty() && !is_quorum(core_)) {
    bring_back_all();
    agrees = agrees_soon();
  }
  if (agrees || has_failed()) return;
  const std::string open = what_is_open();
  require(open.empty(), "V4", "a change of members does not end; " + open);
  require(false, "V5", "a node does not catch up");
}

// --- V2, V3 ---

/// Judged once a leader is elected, before all nodes have caught up. It takes longer if the
/// majority needs a node that was paused, which first gets a log or snapshot, or if a removed
/// leader must be succeeded first.
void Liveness::commits_soon() {
  constexpr std::uint64_t near = 20;
  const NodeId leader = has_failed() || core_.empty() ? NodeId{} : world_.leader();
  if (!leader) return;
  const core::Core& core = world_.replica(leader)->core();
  if (core.membership().index > core.commit() || core.membership().membership->is_joint()) return;
  const auto is_near = [&](NodeId id) {
    if (!core_.contains(id)) return false;
    if (id == leader) return true;
    const auto peer = core.leader_state()->peers.find(id);
    return peer != core.leader_state()->peers.end() &&
           peer->second.match.value + near >= core.log().last_index().value;
  };
  if (!core::has_quorum(*core.membership().membership, is_near)) return;
  world_.trace().event(leader, "is to commit");
  require(clients_.front().writes_something(10 * timeout_ + some_steps), "V2",
          "nothing commits within 10 election timeouts of an election");
}

/// Whether a write succeeds in every group.
bool Liveness::writes_something(Duration at_most) {
  return std::all_of(clients_.begin(), clients_.end(),
                     [&](Clients& clients) { return clients.writes_something(at_most); });
}

void Liveness::commits() {
  if (has_failed()) return;
  require(writes_something(10 * timeout_ + some_steps), "V2",
          "nothing commits within 10 election timeouts");
  if (has_failed()) return;
  const bool is_everywhere =
      world_.run_until([&] { return has_converged(); }, 10 * timeout_ + some_steps);
  require(is_everywhere, "V2", "what was committed does not reach everybody");
}

void Liveness::has_answered() {
  if (has_failed()) return;
  // The last reads have deadlines of their own.
  world_.run_until([&] { return calls_.unanswered().empty(); }, seconds(4));
  const std::string waiting = calls_.unanswered();
  require(has_failed() || waiting.empty(), "V3", "never answered: " + waiting);
}

// --- W2, W3 ---

std::optional<LogTime> Liveness::deadline_of(GroupId group) const {
  const NodeId leader = world_.leader(group);
  if (!leader) return std::nullopt;
  const ClusterVersion version = world_.checkers(group).membership().membership->version;
  const auto deadline = world_.node(leader).process->group(group)->observed().last_deadline();
  return is_in_force(deadline, version) ? std::optional(deadline->time) : std::nullopt;
}

void Liveness::meets_deadlines() {
  for (const GroupId group : world_.groups()) meets_deadlines(group);
  converges();
}

void Liveness::meets_deadlines(GroupId group) {
  const Checkers& checkers = world_.checkers(group);
  const NodeId leader = world_.leader(group);
  const Term term = checkers.newest_term();
  const auto leads = [&] {
    return !has_failed() && leader && world_.leader(group) == leader &&
           checkers.newest_term() == term;
  };
  const auto life = [&] { return world_.node(leader).process->group(group); };
  const auto reached = [&] { return life()->observed().applied(); };
  for (const Duration end = world_.now() + deadlines_within; leads() && world_.now() < end;) {
    const std::optional<LogTime> due = deadline_of(group);
    if (!due) return;
    const LogTime last = checkers.log().at(checkers.committed())->time;
    const Duration left = std::max(*due, last).since_founding - last.since_founding;
    if (left > deadlines_within) return;
    const Index before = reached();
    const Index logged = world_.replica(leader, group)->core().log().last_index();
    // The leader's clock may run at half the speed, and it pauses for a deadline that stays.
    const bool is_told = world_.run_until([&] { return !leads() || reached() > before; },
                                          2 * (left + seconds(1) + timeout_) + some_steps);
    if (!leads()) return;
    require(is_told, "W2", "a deadline of group " + to_string(group) + " gets no entry");
    if (!is_told) return;
    world_.effects().reach("a deadline in a calm cluster");
    // A late command may have changed the deadline.
    const CommittedEntry& entry = *checkers.log().at(reached());
    if (reached() != logged.next() || !entry.is_noop) continue;
    // A late request, such as a change that changes nothing, may get an empty entry too.
    if (life()->requested_noop() >= reached()) continue;
    require(entry.time >= *due, "W3",
            "the entry " + to_string(reached()) + " is logged before a deadline is due");
  }
}

// --- V9 ---

std::uint64_t Liveness::news() const {
  std::uint64_t sum = 0;
  for (const NodeId from : judged()) {
    for (const NodeId to : judged()) sum += world_.checkers().news(from, to);
  }
  return sum;
}

/// A durable machine writes a snapshot only for a peer, and one is enough to find that it has no
/// room. A peer whose disk hangs reports no shortage, so its pause depends on the size of the copy.
void Liveness::spares_stores() {
  const auto hangs_behind = [&](NodeId id) {
    if (!world_.is_up(id) || world_.node(id).disk_weather->stalled_until <= world_.now())
      return false;
    return std::ranges::any_of(world_.groups(), [&](GroupId group) {
      const NodeId leader = world_.leader(group);
      if (!leader) return false;
      const auto& peers = world_.replica(leader, group)->core().leader_state()->peers;
      return peers.contains(id) && peers.at(id).snapshot.failures() > 0 &&
             !peers.at(id).report.is_full;
    });
  };
  const auto copies = [&] {
    std::uint64_t sum = 0;
    for (const GroupId group : world_.groups()) {
      for (const NodeId id : judged()) {
        if (world_.works(id, group))
          sum += world_.replica(id, group)->status().counters.snapshots_taken;
      }
    }
    return sum;
  };
  if (has_failed() || !world_.profile().is_durable) return;
  const std::uint64_t before = copies();
  world_.run_for(2 * snapshot_pauses * timeout_);
  if (std::ranges::any_of(rest_, hangs_behind)) return;
  const std::uint64_t after = copies();
  require(has_failed() || after <= before + rest_.size() * world_.groups().size(), "V9",
          std::to_string(after - before) + " copies of a store for members without room");
}

void Liveness::idles() {
  if (!core_.empty() && world_.profile().rest_is_cramped) spares_stores();
  if (has_failed()) return;
  const auto times_told = [this] {
    std::uint64_t sum = 0;
    for (const GroupId group : world_.groups()) sum += world_.transcript(group).time_calls;
    return sum;
  };
  // First lets old packets arrive and be answered.
  std::uint64_t told = 0;
  // A probe and its answer for each pair; two of them may fall into one second.
  const std::uint64_t nodes = judged().size();
  const std::uint64_t probes = world_.profile().group.probe_members ? 4 * nodes * (nodes - 1) : 0;
  for (int second = 0; second < quiet_within && !has_failed(); ++second) {
    const std::uint64_t steps = world_.steps();
    const std::uint64_t before = news();
    const bool has_deadline = !all_groups([&](GroupId group) { return !deadline_of(group); });
    const std::uint64_t calls = times_told();
    world_.run_for(seconds(1));
    // A cluster whose machine sets one deadline after the other is never idle.
    if (has_deadline && times_told() > calls) return;
    const std::uint64_t taken = world_.steps() - steps;
    require(
        taken <= idle_steps_per_node_and_second_max * world_.ids().size() * world_.groups().size(),
        "V9", "busy while idle: " + std::to_string(taken) + " events in a second");
    told = news() - before;
    if (told <= probes) return;
  }
  require(has_failed() || told <= probes, "V9",
          "more than heartbeats while idle: " + std::to_string(told) + " messages in a second");
}

// --- D8 ---

// All nodes have applied the same entries, so their files, with sessions and membership, must be
// equal.
void Liveness::takes_snapshots() {
  if (has_failed()) return;
  for (const NodeId id : judged()) operator_.take_snapshot(id);
  has_answered();
  for (const NodeId id : judged()) world_.check_files(id);
}

// --- D13 ---

// All clocks jump together, as if the cluster had been idle. The log's time follows the leader's.
void Liveness::lets_hours_pass() {
  using std::chrono::hours;
  using std::chrono::minutes;
  const NodeId leader = has_failed() ? NodeId{} : world_.leader();
  if (!leader) return;
  Inquiries& inquiries = clients_.front().inquiries();
  world_.happened(leader, "hours pass");
  const Term term = world_.checkers().newest_term();
  std::uint64_t sequence = 0;
  for (const minutes silence : {minutes(0), minutes(59), minutes(59), minutes(61)}) {
    for (const NodeId id : world_.ids()) world_.jump_clock(id, silence);
    world_.run_for(2 * timeout_);
    Command command = inquiries.fresh_command();
    command.client = "idler";
    command.sequence = ++sequence;
    const auto told = std::make_shared<std::optional<Result<Applied>>>();
    inquiries.propose(leader, {command}, [told](const Result<Applied>& result) { *told = result; });
    world_.run_until([&] { return told->has_value(); }, seconds(4));
    const Result<Applied> answer = told->value_or(Errc::unknown_outcome);
    const bool has_expired = !answer && answer.code() == Errc::session_expired;
    // An election may lose time.
    if (world_.checkers().newest_term() != term || (!answer && !has_expired)) return;
    require(has_expired == (silence > hours(1)), "D13",
            std::string("a session ") + (has_expired ? "has expired" : "lives on") + " after " +
                std::to_string(silence.count()) + " minutes");
    require(has_expired != world_.executed_at(command.bytes, {}).has_value(), "D13",
            "a command of an expired session is executed");
  }
  world_.effects().hit(Fault::idle_hours);
  commits();
}

}  // namespace raft::sim
