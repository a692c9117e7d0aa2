#include "sim/faults/priorities.hpp"

#include <algorithm>
#include <vector>

#include "core/random.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {

std::uint32_t priority_of(const Profile& profile, NodeId id) {
  if (!profile.has(Fault::priorities)) return profile.group.priority;
  return static_cast<std::uint32_t>(core::Random(profile.seed * 100 + id.value).between(0, 3));
}

// Waits until each group has a leader of the highest priority that stays for one election timeout.
//
// With `spread_leaders`, the leader must stay for 150 election timeouts. That option also transfers
// leadership between nodes of equal priority, and backs off between attempts. A short wait could
// end during a backoff, while a transfer is still to come.
void check_priorities(World& world) {
  const Profile& profile = world.profile();
  if (!profile.has(Fault::priorities) || world.checkers().violation()) return;
  const Duration timeout = profile.group.timing.election_timeout;
  std::vector<NodeId> leaders;
  Duration moved_at = world.now();
  const auto is_preferred = [&](GroupId group) {
    const NodeId leader = world.leader(group);
    return leader && std::ranges::none_of(
                         world.checkers(group).membership().membership->voters(), [&](NodeId id) {
                           return priority_of(profile, id) > priority_of(profile, leader);
                         });
  };
  const auto has_settled = [&] {
    std::vector<NodeId> now;
    for (const GroupId group : world.groups()) now.push_back(world.leader(group));
    if (std::exchange(leaders, now) != now) moved_at = world.now();
    const Duration rest = (profile.group.spread_leaders ? 150 : 1) * timeout;
    return world.now() - moved_at > rest && std::ranges::all_of(world.groups(), is_preferred);
  };
  if (world.run_until(has_settled, 1000 * timeout))
    world.effects().hit(Fault::priorities);
  else
    world.checkers().violated("V13", "a voter has a higher priority than the leader");
}

}  // namespace raft::sim
