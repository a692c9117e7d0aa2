// Chooses the core, a majority that has to work alone, and keeps the other nodes away.
#include <algorithm>
#include <iterator>
#include <utility>

#include "core/quorum.hpp"
#include "sim/run/liveness.hpp"
#include "storage/disk_space.hpp"

namespace raft::sim {
namespace {

using std::chrono::seconds;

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

}  // namespace raft::sim
