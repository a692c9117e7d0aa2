// Checks that damaged replicas heal, and that copies are confirmed (H2, H5, H10).
#include <algorithm>

#include "protocol/features.hpp"
#include "sim/faults/damage.hpp"
#include "sim/run/liveness.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

}  // namespace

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

}  // namespace raft::sim
