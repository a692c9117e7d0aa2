#include "maintenance/maintenance.hpp"

#include <algorithm>
#include <memory>
#include <sstream>
#include <string>

#include "sim/report/trace_text.hpp"

namespace raft::sim::maintenance {
namespace {

const std::string note_prefix = "maintenance: ";

/// Returns a fault-free profile. Its limits, timeouts and state machine type are copied from
/// `drawn`, the main simulation's random profile.
Profile calm_profile(const Profile& drawn, core::Random& random) {
  Profile profile;
  profile.seed = drawn.seed;
  profile.allowed = drawn.allowed;
  profile.nodes = one_of<std::uint64_t>(random, {1, 2, 3, 3, 3, 3, 4, 5});
  profile.group = drawn.group;
  profile.group.spread_leaders = false;
  profile.group.integrity.compare = profile.group.integrity.heal = true;
  profile.is_durable = drawn.is_durable;
  profile.machine_blocks = drawn.machine_blocks;
  profile.has_initial_members = drawn.has_initial_members;
  profile.late_turns = drawn.late_turns;
  return profile;
}

Profile large_profile(const Profile& drawn, core::Random& random) {
  Profile profile = calm_profile(drawn, random);
  profile.ballast_bytes = std::uint64_t{1} << 30;
  profile.is_durable = chance(random, 70);
  profile.machine_blocks = true;
  // Let the log that is retained for a snapshot transfer grow as large as the state.
  profile.group.retention.log_hold_bytes_max = profile.ballast_bytes;
  return profile;
}

/// Runs `maintain` on a separate, new cluster. Passes that cluster's trace, its maintenance
/// coverage points and any invariant violation on to `outer`, the main simulation.
template <class Maintain>
void run_apart(World& outer, const Profile& profile, Maintain maintain) {
  const World* inner = nullptr;
  Trace::Sink printer;
  if (outer.trace().prints()) {
    printer = [&](NodeId node, const std::string& text) {
      std::ostringstream line;
      print_event(line, *inner, node, text, true);
      outer.trace().remark({}, line.str().substr(0, line.str().size() - 1));
    };
  }
  const auto cluster = std::make_unique<Cluster>(profile, outer.subject(), std::move(printer));
  inner = &cluster->world;
  cluster->world.jobs().are_prompt = true;
  maintain(*cluster);
  outer.trace().event({}, "maintenance ends", {cluster->trace.hash()});
  for (const std::string& situation : cluster->effects.reached()) {
    if (situation.starts_with(note_prefix)) outer.effects().reach(situation);
  }
  if (const auto& violation = cluster->world.checkers().violation()) {
    outer.violated({}, violation->invariant.c_str(), note_prefix + violation->what);
  }
}

}  // namespace

void note(World& world, NodeId node, const std::string& what) {
  world.happened(node, note_prefix + what);
}

void run_some(World& world) {
  using enum Fault;
  const Profile& drawn = world.profile();
  const auto may_run = [&](std::initializer_list<Fault> faults) {
    const auto is_allowed = [&](Fault fault) { return drawn.allowed.contains(fault); };
    return !world.checkers().violation() && std::ranges::all_of(faults, is_allowed);
  };
  core::Random random(~drawn.seed * 16);
  const Profile profile = calm_profile(drawn, random);
  if (chance(random, 50)) {
    if (!may_run({membership, crash, wipe})) return;
    run_apart(world, profile, [&](Cluster& cluster) { change_members(cluster, random); });
  } else if (may_run({membership, crash, wipe, move, partition, group_erase})) {
    run_apart(world, profile,
              [&](Cluster& cluster) { replace_directories(cluster.world, random); });
  }
  core::Random large(~drawn.seed * 16 + 1);
  if (chance(large, 15) && may_run({membership, crash})) {
    run_apart(world, large_profile(drawn, large),
              [&](Cluster& cluster) { copy_large_states(cluster, large); });
  }
}

}  // namespace raft::sim::maintenance
