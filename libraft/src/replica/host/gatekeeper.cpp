#include "replica/host/gatekeeper.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "protocol/phrases.hpp"
#include "replica/error_texts.hpp"
#include "replica/replica.hpp"

namespace raft::replica {
namespace {

/// The peer's state of the group. Null: it does not run the group, or not yet.
const Standing* standing_in(const Hello& hello, GroupId group) {
  const auto found =
      std::find_if(hello.standings.begin(), hello.standings.end(),
                   [&](const Standing& standing) { return standing.group == group; });
  return found == hello.standings.end() ? nullptr : &*found;
}

/// A replica that is catching up does not say which entry names it, but it may campaign already.
Index named_at_most(const Standing& standing) {
  return standing.named_at > Index{} ? standing.named_at : standing.durable;
}

/// Whether the group needs the connection: the peer is a member, or runs the group because it is
/// about to become one.
bool shares(const Hello& hello, const Replica& group) {
  return standing_in(hello, group.group()) != nullptr ||
         group.core().membership().membership->names(hello.node, hello.instance);
}

/// Whether the peer was just added as a member, and has neither log nor cluster: it learns the
/// cluster from this node's hello.
bool is_being_taken_in(const Hello& hello, const std::vector<const Replica*>& groups) {
  const auto has_log = [](const Standing& standing) { return standing.durable.value > 0; };
  const auto names_it = [&](const Replica* group) {
    return group->core().membership().membership->names(hello.node, hello.instance);
  };
  return !hello.cluster && std::any_of(groups.begin(), groups.end(), names_it) &&
         std::none_of(hello.standings.begin(), hello.standings.end(), has_log);
}

/// Whether the peer's disk lacks entries that it has acknowledged to this leader. Only a leader of
/// a later term may have truncated them; then this one is deposed and cannot judge.
bool has_forgotten(const Standing& standing, const core::Core& core, Index acknowledged) {
  return standing.term <= core.term() && standing.durable < acknowledged;
}

/// The membership by which peers are judged. What a follower holds after its committed entries may
/// never have been true.
const LoggedMembership& reliable_membership(const core::Core& core) {
  return core.is_leader() ? core.membership() : core.log().membership_at(core.commit());
}

/// Refuses a member that could not decode the group's entries. One whose state machine is too old
/// decodes them, and stops by itself.
std::optional<Refused> judge_version(const Hello& hello, const Replica& group) {
  const LoggedMembership& current = reliable_membership(group.core());
  const Result<void> fits = check_version(hello, current.membership->version);
  if (fits || !current.membership->names(hello.node, hello.instance)) return std::nullopt;
  return Refused{Refusal::version, group.group(), current.index, fits.error().detail};
}

/// A hello has no room for all groups of a large node. What it leaves out, only a leader can judge,
/// whose membership is the newest.
bool cannot_judge(const Hello& hello, const Replica& group) {
  return !group.core().is_leader() && hello.standings.size() == standings_max &&
         standing_in(hello, group.group()) == nullptr;
}

/// `is_new_life`: this is the peer's first hello since its restart. Later ones may be older than
/// its acknowledgements, which come over another connection.
std::optional<Refused> judge_member(const Hello& hello, bool is_new_life, const Replica& group) {
  const core::Core& core = group.core();
  const LoggedMembership& current = reliable_membership(core);
  const Standing* standing = standing_in(hello, group.group());
  const Index named_at = standing == nullptr ? Index{} : standing->named_at;
  const Member* member = current.membership->find(hello.node);
  if (cannot_judge(hello, group)) return std::nullopt;
  if (member != nullptr && member->instance != hello.instance) {
    return Refused{Refusal::id_taken, group.group(), current.index, id_is_taken(*member)};
  }
  // The peer was a member and is none any more. No leader replicates to it, so it learns of its
  // removal here.
  const bool was_removed = member == nullptr && current.index <= core.commit() &&
                           named_at.value > 0 && named_at < current.index;
  if (was_removed) {
    return Refused{Refusal::removed, group.group(), current.index,
                   replica::was_removed("node " + to_string(hello.node), group.group())};
  }
  const core::Leader* leader = core.leader_state();
  if (leader == nullptr || standing == nullptr || !is_new_life) return std::nullopt;
  const auto peer = leader->peers.find(hello.node);
  if (member != nullptr && peer != leader->peers.end() &&
      has_forgotten(*standing, core, peer->second.match)) {
    return Refused{Refusal::rolled_back,
                   {},
                   {},
                   "node " + to_string(hello.node) + " once held the log up to " +
                       to_string(peer->second.match) + " and now ends at " +
                       to_string(standing->durable) +
                       ": its data directory is an old copy; remove it and let it join anew"};
  }
  return std::nullopt;
}

}  // namespace

bool may_be_member(const Hello& hello, const Replica& group) {
  const core::Core& core = group.core();
  const LoggedMembership& reliable = reliable_membership(core);
  const Standing* standing = standing_in(hello, group.group());
  // Unless this node leads, its membership may be older than the entry that named the peer.
  const bool is_named_later =
      !core.is_leader() && standing != nullptr && named_at_most(*standing) > reliable.index;
  return reliable.membership->names(hello.node, hello.instance) ||
         core.membership().membership->names(hello.node, hello.instance) || is_named_later ||
         cannot_judge(hello, group);
}

std::optional<Refused> Gatekeeper::judge(const Hello& hello, const storage::Identity& own,
                                         const std::vector<const Replica*>& groups,
                                         bool is_proven) {
  if (hello.node == own.node) {
    if (hello.instance == own.instance)
      return Refused{Refusal::self, {}, {}, "this is the same node"};
    return Refused{Refusal::id_taken,
                   {},
                   {},
                   "node " + to_string(own.node) + " runs here too, with another data directory"};
  }
  if (hello.purpose == Purpose::introduce) return std::nullopt;
  // A node without a cluster accepts peers of any; all others accept only those of their own.
  if (own.cluster && hello.cluster != own.cluster && !is_being_taken_in(hello, groups)) {
    return Refused{Refusal::wrong_cluster,
                   {},
                   {},
                   phrase::this_is_cluster + to_string(own.cluster) + ", not " +
                       (hello.cluster ? to_string(hello.cluster) : phrase::no_cluster),
                   hello.cluster ? Cause::cluster_exists : Cause::none};
  }
  const auto found = seen_.find({hello.node, hello.instance});
  const Seen seen = found == seen_.end() ? Seen{} : found->second;
  if (hello.boot < seen.boot) {
    return Refused{Refusal::rolled_back,
                   {},
                   {},
                   "node " + to_string(hello.node) +
                       " comes back with an older data directory; remove it and let it join anew"};
  }
  const bool was_claimed = is_proven ? hello.boot == seen.unproven : hello.boot <= seen.unproven;
  const bool is_new_life = hello.boot > seen.boot && !was_claimed;
  // A removal and a taken id concern one group, so a connection that another group needs stays. The
  // core then tells the peer of the removal (Core::peer_connected()), and a leader ignores the
  // wrong directory (Context::ignores()). All other refusals concern the whole directory.
  const bool is_member_somewhere = std::ranges::any_of(
      groups, [&](const Replica* group) { return may_be_member(hello, *group); });
  std::optional<Refused> removed;
  bool is_needed = false;
  for (const Replica* group : groups) {
    auto refused = judge_member(hello, is_new_life, *group);
    if (refused && refused->reason == Refusal::id_taken && is_member_somewhere) refused.reset();
    if (!refused) refused = judge_version(hello, *group);
    if (refused && refused->reason != Refusal::removed) return refused;
    if (!refused) {
      is_needed = is_needed || shares(hello, *group);
    } else if (!removed) {
      removed = std::move(refused);
    }
  }
  if (removed && !is_needed) return removed;
  remember(hello, groups, is_proven);
  return std::nullopt;
}

void Gatekeeper::remember(const Hello& hello, const std::vector<const Replica*>& groups,
                          bool is_proven) {
  Seen& seen = seen_[{hello.node, hello.instance}];
  BootNumber& highest = is_proven ? seen.boot : seen.unproven;
  highest = std::max(highest, hello.boot);
  if (seen_.size() <= strangers_max) return;
  std::erase_if(seen_, [&](const auto& item) {
    const auto& [node, instance] = item.first;
    return std::none_of(groups.begin(), groups.end(), [&, id = node, of = instance](auto* group) {
      return group->core().membership().membership->names(id, of);
    });
  });
}

void Gatekeeper::forget(NodeId node) {
  std::erase_if(seen_, [node](const auto& item) { return item.first.first == node; });
}

}  // namespace raft::replica
