#include "sim/clients/operator.hpp"

#include <algorithm>
#include <utility>

#include "core/quorum.hpp"
#include "sim/faults/damage.hpp"

namespace raft::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::uint64_t nodes_max = 9;
constexpr std::size_t voters_min = 3;

bool is_carried_out(const MembershipChange& change, const Membership& members) {
  const auto votes = [&](NodeId id) { return members.is_voter(id); };
  const auto is_added = [&](const Member& member) { return members.is_voter(member.id); };
  const auto is_absent = [&](NodeId id) { return members.find(id) == nullptr; };
  const auto is_updated = [&](const MemberUpdate& update) {
    const Member* const member = members.find(update.id);
    return member != nullptr &&
           member->attributes == update.attributes.value_or(member->attributes);
  };
  return !members.is_joint() && std::ranges::all_of(change.add_voters, is_added) &&
         std::ranges::all_of(change.promote, votes) && std::ranges::none_of(change.demote, votes) &&
         std::ranges::all_of(change.remove, is_absent) &&
         std::ranges::all_of(change.update, is_updated);
}

/// Whether the answer to trust_state() fits the comparison that has ended last.
bool fits_ruling(const Result<void>& answer, const StateComparison& last, NodeId trusted,
                 Index asked_at) {
  const bool is_settled = last.index > asked_at && last.verdict != StateComparison::Verdict::split;
  const bool has_digest = std::ranges::count(last.absent, trusted) == 0;
  if (answer) return is_settled && has_digest && std::ranges::count(last.differing, trusted) == 0;
  if (answer.code() == Errc::unknown_outcome)
    return last.verdict != StateComparison::Verdict::outvoted;
  return answer.error().cause != raft::Cause::no_digest || !has_digest;
}

}  // namespace

// --- founding ---

Founding Operator::to_join(NodeId id) const {
  Founding founding;
  for (const NodeId other : world_.ids()) {
    if (other != id) founding.join.push_back(world_.node(other).address);
  }
  founding.wait_to_be_added = founding.join.empty();  // The only node has nobody to ask.
  return founding;
}

bool Operator::set_up() {
  const std::uint64_t nodes = world_.profile().nodes;
  for (std::uint64_t i = 0; i < nodes; ++i) world_.add();
  for (const NodeId id : world_.ids()) {
    Founding founding;
    if (world_.profile().has_initial_members) {
      for (const NodeId each : world_.ids()) {
        founding.initial_members.push_back({each, world_.node(each).address, {}});
      }
    } else if (id == NodeId{1}) {
      founding.bootstrap = true;
    } else {
      founding = to_join(id);
    }
    if (id == NodeId{1}) {
      founding.from_store = world_.profile().origin == Profile::Origin::store;
      if (world_.profile().origin == Profile::Origin::backup) founding.backup = "backup";
    }
    world_.start(id, founding);
  }
  const bool awaits_all = world_.profile().has_initial_members || !world_.profile().joins_late;
  return world_.run_until(
      [&] {
        const std::vector<GroupId> groups = world_.groups();
        return std::all_of(groups.begin(), groups.end(), [&](GroupId group) {
          const MembershipPtr members = committed(group);
          return is_settled(members) && (!awaits_all || members->voters().size() == nodes);
        });
      },
      seconds(60));
}

void Operator::start(NodeId id) {
  waiting_.erase(id);
  if (world_.is_too_old(world_.node(id))) world_.install_release(id, false);
  // A member needs the others' addresses only if all of them may have moved.
  const bool is_told = !was_member(id) || world_.profile().has(Fault::move) || erases();
  world_.start(id, is_told ? to_join(id) : Founding{});
}

// --- changes ---

MembershipPtr Operator::committed(GroupId group) const {
  if (!world_.leader(group)) return nullptr;
  return world_.checkers(group).membership().membership;
}

/// A random node, but often the leader, where most changes are made.
NodeId Operator::anyone() {
  const NodeId leader = world_.leader(group_);
  if (leader && random_.between(0, 100) < 70) return leader;
  std::vector<NodeId> up;
  for (const NodeId id : world_.up()) {
    if (world_.works(id, group_)) up.push_back(id);
  }
  if (up.empty()) return {};
  return up[random_.between(0, up.size())];
}

void Operator::change(MembershipChange change, NodeId node) {
  if (!node) return;
  const GroupId group = group_;
  // A request that arrives late must not bring back nodes that were added and removed since: they
  // would count in each majority, and never come. A forced change is safe only for the membership
  // in which the operator has counted the sound voters.
  if (!change.add_voters.empty() || change.force) {
    change.expected_index = world_.checkers(group).membership().index;
  }
  changing_.insert(group);
  const std::uint64_t call =
      calls_.begin(node, "change", [this, group] { changing_.erase(group); });
  outstanding_[group].asked(call, change, world_.now());
  world_.on_node(node, Duration{0}, [this, node, group, change, call] {
    const Index since = world_.checkers(group).membership().index;
    const auto done = [this, group, call, change, since](const Result<void>& result) {
      if (!calls_.answered(call, result)) return;
      outstanding_[group].answered(call, result);
      changing_.erase(group);
      if (!result) return;
      check_change(group, change, since);
      ++changes_done_;
      world_.effects().hit(Fault::membership);
    };
    replica::Replica* replica = world_.replica(node, group);
    if (replica == nullptr) return done(Errc::no_leader);
    const std::uint64_t ticket = replica->change_membership(change, done);
    // A change has no deadline of its own.
    world_.node(node).process->group(group)->cancel_later(seconds(3), ticket);
  });
}

/// A8, A9: after a change has succeeded, some committed membership since its call is as it asked.
void Operator::check_change(GroupId group, const MembershipChange& change, Index since) {
  const CommittedLog& log = world_.checkers(group).log();
  for (LoggedMembership logged = log.membership(); logged.membership;
       logged = log.membership_at(logged.index.prev())) {
    if (!is_carried_out(change, *logged.membership)) continue;
    if (logged.index >= since) return;
    return world_.violated(group, "A9",
                           "a change of the membership succeeds because that of " +
                               to_string(logged.index) + " was as it asks");
  }
  world_.violated(group, "A8", "a change of the membership succeeds without its effect");
}

/// Whether the cluster can lose this voter, as far as an operator knows: a majority of the
/// remaining ones must have their data.
bool Operator::can_spare(const Membership& members, NodeId id) const {
  const std::vector<NodeId> voters = members.voters();
  const auto stays = [&](NodeId voter) { return voter != id && has_data(members, voter); };
  const auto left = static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), stays));
  return left * 2 > voters.size();
}

bool Operator::has_data(const Membership& members, NodeId member, GroupId group) const {
  const Node& node = world_.node(member);
  if (node.ledger.view(group).hard_state().erased) return false;
  // Without healing, damage in any group costs the whole directory.
  const auto is_unfit = [&](const auto& item) {
    return !item.second.is_sound() &&
           (item.first == group || !world_.profile().group.integrity.heal);
  };
  if (std::ranges::any_of(node.damage, is_unfit)) return false;
  const auto damaged = damaged_.find(member);
  const bool is_to_be_replaced = damaged != damaged_.end() &&
                                 damaged->second.first == node.instance &&
                                 damaged->second.second > 0;
  if (is_to_be_replaced) return false;
  return !node.is_lost && !node.is_old_copy && members.names(member, node.instance);
}

bool Operator::can_lose(NodeId id) {
  const std::vector<GroupId> groups = world_.groups();
  return std::all_of(groups.begin(), groups.end(),
                     [&](GroupId group) { return can_lose(id, group); });
}

/// The memberships that the group has or may get. Empty while it has no established leader.
std::vector<Membership> Operator::futures(GroupId group) {
  const NodeId leader = world_.leader(group);
  if (!leader) return {};
  const core::Core& core = world_.replica(leader, group)->core();
  if (core.commit() < core.leader_state()->term_start) return {};
  return outstanding_[group].futures_of(
      {*core.log().membership_at(core.commit()).membership, *core.membership().membership},
      world_.now());
}

bool Operator::can_lose(NodeId id, GroupId group) {
  const std::vector<Membership> all = futures(group);
  return !all.empty() && std::all_of(all.begin(), all.end(), [&](const Membership& members) {
    return core::has_quorum(
        members, [&](NodeId other) { return other != id && has_data(members, other, group); });
  });
}

/// A group can spare a node that is no member, even if it could not lose any member.
bool Operator::can_erase(NodeId id, GroupId group) {
  const std::vector<Membership> all = futures(group);
  const auto lists_it = [&](const Membership& members) { return members.find(id) != nullptr; };
  return (!all.empty() && std::ranges::none_of(all, lists_it)) || can_lose(id, group);
}

bool Operator::can_lose_while_running(NodeId id) {
  const auto bears_promotion = [&](GroupId group) {
    const MembershipPtr members = committed(group);
    const std::vector<NodeId> voters = members->voters();
    const auto stays = [&](NodeId voter) { return has_data(*members, voter, group); };
    return members->is_voter(id) ||
           std::ranges::count_if(voters, stays) * 2 > std::ssize(voters) + 1;
  };
  return can_lose(id) && std::ranges::all_of(world_.groups(), bears_promotion);
}

void Operator::join_new() {
  if (world_.ids().size() >= nodes_max) return;
  const NodeId id = world_.add();
  world_.start(id, to_join(id));
}

void Operator::remove(NodeId id) {
  const MembershipPtr members = committed();
  if (members == nullptr) return;
  if (members->find(id) == nullptr) return;
  const bool is_few = members->voters().size() <= voters_min;
  if (members->is_voter(id) && (is_few || !can_spare(*members, id))) return;
  MembershipChange removal;
  removal.remove.push_back(id);
  change(std::move(removal));
}

void Operator::remove_through_leader(GroupId group, const std::set<NodeId>& ids) {
  turn_to(group);
  MembershipChange removal;
  removal.remove.assign(ids.begin(), ids.end());
  change(std::move(removal), world_.leader(group));
  turn_to(GroupId{});
}

/// Replaces `id` in one joint change by a node that is up and no member.
void Operator::replace(NodeId id) {
  const MembershipPtr members = committed();
  if (members == nullptr || !members->is_voter(id) || !can_spare(*members, id)) return;
  MembershipChange swap;
  swap.add_voters = newcomers(*members, 0);
  if (swap.add_voters.empty()) return join_new();
  swap.add_voters.resize(1);
  swap.remove.push_back(id);
  change(std::move(swap));
}

std::vector<Member> Operator::newcomers(const Membership& members, std::size_t wanted) {
  std::vector<Member> found;
  const auto take = [&](NodeId id) {
    Member member;
    member.id = id;
    member.instance = world_.node(id).instance;
    member.address = world_.node(id).address;
    found.push_back(std::move(member));
  };
  for (const NodeId id : world_.up()) {
    const Node& node = world_.node(id);
    if (members.find(id) != nullptr || !world_.works(id, group_) || node.is_lost) continue;
    if (!world_.checkers(group_).was_member(id, node.instance)) take(id);
  }
  while (found.size() < wanted && world_.ids().size() < nodes_max) {
    const NodeId id = world_.add();
    Founding founding;
    founding.wait_to_be_added = true;
    world_.start(id, founding);
    waiting_.insert(id);
    take(id);
  }
  return found;
}

/// Changes as many members as possible: a majority of the new voters must have its data, or get it
/// before the change is complete.
void Operator::regroup(NodeId id, Regroup how) {
  const MembershipPtr members = committed();
  if (members == nullptr || members->is_joint()) return;
  const std::vector<NodeId> voters = members->voters();
  MembershipChange change;
  change.force = random_.between(0, 2) == 0;
  const std::size_t few = random_.between(2, 4);
  if (how == Regroup::add) change.add_voters = newcomers(*members, few);
  if (how == Regroup::exchange) change.add_voters = newcomers(*members, voters.size());
  std::size_t with_data = change.add_voters.size();
  for (const NodeId voter : voters) {
    const bool goes = how == Regroup::exchange || (how == Regroup::shrink && voter != id) ||
                      (how == Regroup::remove && voter != id && change.remove.size() < 2);
    if (goes) change.remove.push_back(voter);
    if (!goes && has_data(*members, voter)) ++with_data;
  }
  const std::size_t left = voters.size() - change.remove.size() + change.add_voters.size();
  if (with_data * 2 <= left) return;
  if (change.add_voters.empty() && change.remove.empty()) return;
  this->change(std::move(change));
}

void Operator::demote(NodeId id) {
  const MembershipPtr members = committed();
  if (members == nullptr || members->voters().size() <= voters_min) return;
  if (!can_spare(*members, id)) return;
  MembershipChange demotion;
  demotion.demote.push_back(id);
  change(std::move(demotion));
}

void Operator::promote(NodeId id) {
  const MembershipPtr members = committed();
  if (members == nullptr || !has_data(*members, id)) return;
  MembershipChange promotion;
  promotion.promote.push_back(id);
  change(std::move(promotion));
}

void Operator::update(NodeId id) {
  MemberUpdate news;
  news.id = id;
  news.attributes = "a" + std::to_string(random_.between(0, 1000));
  MembershipChange update;
  update.update.push_back(std::move(news));
  change(std::move(update));
}

void Operator::transfer(NodeId target) {
  const NodeId node = anyone();
  if (!node) return;
  const std::uint64_t call = calls_.begin(node, "transfer");
  world_.on_node(node, Duration{0}, [this, node, group = group_, target, call] {
    replica::Replica* replica = world_.replica(node, group);
    if (replica == nullptr) return static_cast<void>(calls_.answered(call));
    const Term since = replica->core().term();
    const auto done = [this, call, group, target, since](const Result<void>& result) {
      if (!calls_.answered(call, result) || !result) return;
      world_.effects().hit(Fault::transfer);
      const Checkers& checkers = world_.checkers(group);
      for (Term term = since; term <= checkers.newest_term(); term = term.next()) {
        if (!target || checkers.leader_of(term) == target) return;
      }
      world_.violated(group, "A8",
                      "a transfer succeeds, but " + node_name(target) + " has not led");
    };
    const std::uint64_t ticket = replica->transfer_leadership(target, done);
    world_.node(node).process->group(group)->cancel_later(seconds(3), ticket);
  });
}

void Operator::take_snapshot(NodeId id) {
  if (!world_.works(id, group_)) return;
  const std::uint64_t call = calls_.begin(id, "snapshot");
  world_.on_node(id, Duration{0}, [this, id, group = group_, call] {
    replica::Replica* const replica = world_.replica(id, group);
    if (replica == nullptr) return static_cast<void>(calls_.answered(call));
    const Index applied = replica->status().applied;
    const GroupLife& life = *world_.node(id).process->group(group);
    replica->take_snapshot([this, id, group, call, applied, &life](const Result<void>& result) {
      if (!calls_.answered(call, result) || !result || life.restorable() >= applied) return;
      if (world_.node(id).damage_of(group).has_struck || world_.node(id).is_lost) return;
      world_.violated(group, "A8",
                      node_name(id) + " reports a snapshot that a power cut would take");
    });
  });
}

void Operator::prepare_stop(NodeId id, Duration budget) {
  if (!world_.works(id, group_)) return;
  const std::uint64_t call = calls_.begin(id, "preparation of a stop");
  world_.on_node(id, Duration{0}, [this, id, budget, group = group_, call] {
    replica::Replica* const replica = world_.replica(id, group);
    if (replica == nullptr) return static_cast<void>(calls_.answered(call));
    replica->prepare_stop(budget, [this, call](const Result<void>& result) {
      static_cast<void>(calls_.answered(call, result));
    });
  });
}

bool Operator::sees_split(GroupId group) const {
  return world_.has_had_flaw(group) && std::ranges::any_of(world_.up(), [&](NodeId id) {
           if (!world_.works(id, group)) return false;
           const std::optional<StateComparison> last =
               world_.replica(id, group)->status().comparison;
           return last && last->verdict == StateComparison::Verdict::split;
         });
}

void Operator::resolve_split(GroupId group, const std::set<NodeId>& absent) {
  const NodeId right = sees_split(group) ? sound_member(world_, group, absent) : NodeId{};
  if (!right) return;
  has_seen_split_ = true;
  world_.node(right).damage[group].is_trusted = true;
  world_.happened(right, "is trusted");
  world_.on_node(right, Duration{0}, [this, right, group] {
    if (!world_.works(right, group)) return;
    replica::Replica& replica = *world_.replica(right, group);
    const Index asked_at = replica.core().commit();
    replica.trust_state(right, [=, this, &replica](const Result<void>& result) {
      if (fits_ruling(result, replica.status().comparison.value_or(StateComparison{}), right,
                      asked_at))
        return;
      world_.violated(group, "A4", node_name(right) + " misreports whether it was trusted");
    });
  });
}

void Operator::stop_group(NodeId id, Duration grace, Duration pause, bool erases) {
  if (world_.node(id).old_since || world_.node(id).is_lost || waiting_.contains(id)) return;
  Process::Interruption how{grace, world_.now() + pause, {}, to_join(id)};
  if (erases) how.may_erase = [this, id, group = group_] { return can_erase(id, group); };
  world_.on_node(id, Duration{0}, [this, id, group = group_, how] {
    world_.node(id).process->interrupt(group, how);
  });
}

void Operator::call_as_stranger(NodeId id) {
  if (!world_.works(id)) return;
  Process& process = *world_.node(id).process;
  if (!process.identity()->cluster) return;  // It waits to be added, by any cluster.
  Hello hello;
  hello.cluster = {process.identity()->cluster.low, ~process.identity()->cluster.high};
  hello.node = NodeId{1000};  // An unknown id, so there is no other reason for a refusal.
  hello.target = id;
  hello.instance = {~std::uint64_t{0}, hello.node.value};
  hello.boot = BootNumber{1};
  hello.address = address_of(hello.node);
  if (process.host().judge(hello, false)) return;
  world_.checkers().violated("P06", "node " + to_string(id) + " lets in a node of another cluster");
}

// --- repairs ---

bool Operator::was_member(NodeId id) const {
  const std::vector<GroupId> groups = world_.groups();
  return std::all_of(groups.begin(), groups.end(), [&](GroupId group) {
    return world_.checkers(group).was_member(id, world_.node(id).instance);
  });
}

/// All members of the group whose addresses the node got have moved, and as it is no member
/// itself, they do not look for it. Others that join cannot help.
bool Operator::is_misled(NodeId id, GroupId group) const {
  const auto has_joined = [&](NodeId node) {
    return world_.checkers(group).was_member(node, world_.node(node).instance);
  };
  const auto& told = world_.node(id).told_of;
  return !has_joined(id) && !told.empty() && std::ranges::none_of(world_.ids(), [&](NodeId other) {
    return has_joined(other) && std::ranges::count(told, world_.node(other).address) > 0;
  });
}

/// Whether the node needs a new directory: its own is lost, or a group has removed it and cannot be
/// erased, in this run or because the replica fails for its damage first.
bool Operator::must_begin_anew(NodeId id, const Memberships& committed) const {
  const Node& node = world_.node(id);
  if (node.is_lost) return true;
  return std::any_of(committed.begin(), committed.end(), [&](const auto& item) {
    const auto& [group, members] = item;
    const auto failure = node.failures.find(group);
    const bool is_damaged = failure != node.failures.end() && failure->second.code == Errc::corrupt;
    if ((!erases() || is_damaged) && is_removed(id, group, members)) return true;
    // The member of this id has no directory any more.
    return members != nullptr && members->find(id) != nullptr && !members->names(id, node.instance);
  });
}

bool Operator::is_removed(NodeId id, GroupId group, const MembershipPtr& members) const {
  const Node& node = world_.node(id);
  const auto failure = node.failures.find(group);
  if (failure != node.failures.end() && failure->second.code == Errc::removed) return true;
  return is_settled(members) && members->find(id) == nullptr &&
         world_.checkers(group).was_member(id, node.instance);
}

/// Erases the groups that have removed the node, and lets it join them again. That takes a while,
/// in which it still counts as removed.
void Operator::bring_back(NodeId id, const Memberships& committed) {
  for (const auto& [group, members] : committed) {
    if (!world_.is_up(id) || !is_settled(members) || !is_removed(id, group, members)) continue;
    Duration& next_try = returning_[{id, group}];
    if (world_.now() < next_try) continue;
    next_try = world_.now() + seconds(5);
    turn_to(group);
    stop_group(id, Duration{0}, Duration{0}, true);
  }
}

/// Gives the node a new directory, once no committed membership names it.
void Operator::bring_in_anew(NodeId id) {
  if (world_.is_up(id)) world_.crash(id);
  world_.wipe(id);
  world_.start(id, to_join(id));
}

/// Removes the node from all groups. One step per call: the next one depends on the committed
/// memberships.
void Operator::remove_from_all(NodeId id, const Memberships& committed) {
  bool is_out = true;
  for (const auto& [group, members] : committed) {
    turn_to(group);
    if (is_settled(members) && members->find(id) == nullptr) {
      // A change that is under way may make it a voter, whose data a majority then needs.
      const NodeId leader = world_.leader(group);
      const Node& node = world_.node(id);
      const bool may_be_needed =
          !leader ||
          world_.replica(leader, group)->core().membership().membership->names(id, node.instance);
      if (may_be_needed && !node.is_lost) is_out = false;
      continue;
    }
    is_out = false;
    if (!is_settled(members) || changing_.contains(group)) continue;
    // In a group where its data are intact, they may still be needed.
    const std::vector<NodeId> voters = members->voters();
    const Membership& current = *members;
    const auto stays = [&](NodeId voter) { return voter != id && has_data(current, voter); };
    const auto left = static_cast<std::size_t>(std::ranges::count_if(voters, stays));
    if (has_data(current, id) && current.is_voter(id) && left * 2 < voters.size()) continue;
    MembershipChange removal;
    removal.remove.push_back(id);
    change(std::move(removal));
  }
  if (is_out) bring_in_anew(id);
}

/// Without healing, a replica that has failed for its damage is restarted once, and replaced some
/// time later.
void Operator::replace_damaged(NodeId id) {
  constexpr int rounds_until_replaced = 3;
  Node& node = world_.node(id);
  if (world_.profile().group.integrity.heal) return;
  auto& [instance, rounds] = damaged_[id];
  if (std::exchange(instance, node.instance) != node.instance) rounds = 0;
  const auto is_corrupt = [](const auto& item) { return item.second.code == Errc::corrupt; };
  if (rounds == 0 && std::ranges::none_of(node.failures, is_corrupt)) return;
  if (++rounds >= rounds_until_replaced) node.is_lost = true;
}

void Operator::vouch_for_copy(NodeId id) {
  Node& node = world_.node(id);
  if (node.is_old_copy || world_.now() < node.last_start + seconds(1)) return;
  const auto waits = [&](GroupId group) {
    return world_.works(id, group) && world_.replica(id, group)->core().is_copied();
  };
  const bool is_marked = node.disk->root().look_at(replica::CopyMark::file_name) != nullptr;
  if (!is_marked || std::ranges::none_of(world_.groups(), waits)) return;
  world_.happened(id, "is vouched for");
  node.disk->root().erase(replica::CopyMark::file_name);
}

void Operator::tend() {
  Memberships committed;
  for (const GroupId group : world_.groups()) committed[group] = this->committed(group);
  for (const NodeId id : world_.ids()) {
    const Node& node = world_.node(id);
    if (world_.now() < node.unnoticed_until) continue;
    replace_damaged(id);
    // A node that knows no member yet ignores their refusals.
    const auto is_refused = [&](const auto& item) {
      return item.second != nullptr && !world_.release_of(node).covers(item.second->version);
    };
    if (std::ranges::any_of(committed, is_refused)) world_.install_release(id, false);
    const bool has_failed = std::any_of(node.failures.begin(), node.failures.end(), [](auto& item) {
      return item.second.code != Errc::removed;
    });
    if (must_begin_anew(id, committed)) {
      remove_from_all(id, committed);
      // Until all groups have removed it, some may need it for a majority.
      if (committed.size() == 1 || node.is_lost) continue;
      if (has_failed && world_.is_up(id)) world_.crash(id);
      if (!world_.is_up(id)) start(id);
      continue;
    }
    if (was_member(id)) waiting_.erase(id);
    if (has_failed && world_.is_up(id)) world_.crash(id);
    if (erases()) bring_back(id, committed);
    const auto asks_in_vain = [&](const auto& item) { return is_misled(id, item.first); };
    if (world_.is_up(id) && std::ranges::any_of(committed, asks_in_vain)) world_.stop(id);
    // The change that was to add the node has failed.
    if (waiting_.contains(id) && changing_.empty() && world_.is_up(id)) world_.stop(id);
    if (!world_.is_up(id)) start(id);
    call_as_stranger(id);
    vouch_for_copy(id);
  }
  // Each node may be the last voter of one group and removed from another. A new one takes over.
  const auto is_stuck = [&](NodeId id) {
    return !world_.node(id).is_lost && must_begin_anew(id, committed);
  };
  if (std::ranges::all_of(world_.ids(), is_stuck)) join_new();
  for (const GroupId group : world_.groups()) resolve_split(group);
  turn_to(GroupId{});
}

bool Operator::is_done() const {
  const std::vector<GroupId> groups = world_.groups();
  const std::vector<NodeId> ids = world_.ids();
  return std::all_of(groups.begin(), groups.end(), [&](GroupId group) {
    const MembershipPtr members = committed(group);
    return is_settled(members) && std::all_of(ids.begin(), ids.end(), [&](NodeId id) {
             const Node& node = world_.node(id);
             return !node.is_lost && world_.works(id, group) && !node.process->is_interrupted() &&
                    members->names(id, node.instance);
           });
  });
}

}  // namespace raft::sim
