#include "sim/run/liveness.hpp"

#include <algorithm>

#include "sim/faults/damage.hpp"
#include "sim/faults/priorities.hpp"

namespace raft::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// A pause ends within 3 s, a process restarts after 4 s, and a silent connection is closed after 5
/// s. Before that, no node can know that the faults are over.
constexpr Duration settling = seconds(6);
/// A sync that stalls ends by itself within 6 s.
constexpr Duration settling_after_stalls = seconds(7);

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

}  // namespace raft::sim
