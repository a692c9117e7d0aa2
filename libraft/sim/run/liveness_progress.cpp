// Checks that a cluster elects a leader, converges, commits and answers (V1 to V5).
#include <algorithm>
#include <utility>

#include "core/quorum.hpp"
#include "replica/snapshots/snapshots.hpp"
#include "sim/faults/releases.hpp"
#include "sim/run/liveness.hpp"

namespace raft::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

}  // namespace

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
    // A copy may have started too late for the operator's last round.
    const auto is_elected = [&] {
      if (has_leader()) return true;
      for (const NodeId id : judged()) operator_.vouch_for_copy(id);
      return false;
    };
    return world_.run_until(is_elected, 20 * timeout_ + some_steps);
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

}  // namespace raft::sim
