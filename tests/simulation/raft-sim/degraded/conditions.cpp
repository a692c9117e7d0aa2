#include "degraded/conditions.hpp"

#include <algorithm>
#include <array>

namespace raft::sim::degraded {
namespace {

using Kind = Slowness::Kind;

/// Returns a profile with the default limits and timeouts, and randomly chosen features.
Profile draw_plain_profile(std::uint64_t seed, core::Random& random) {
  Options options;
  options.nodes = random.between(0, 3) == 0 ? 5 : 3;
  options.operations = 20;
  options.faults = {};
  Profile profile = draw_profile(seed, options);
  profile.groups = random.between(1, 3);
  profile.machine_blocks = profile.group.pre_vote = profile.group.check_quorum = true;
  profile.joins_late = false;
  profile.group.integrity = {};
  profile.group.retention.snapshot_log_entries = random.between(200, 1000);
  profile.group.retention.snapshot_log_bytes = Retention{}.snapshot_log_bytes;
  profile.group.retention.snapshot_bytes_per_entry.reset();
  profile.group.retention.snapshot_log_percent = Retention{}.snapshot_log_percent;
  return profile;
}

bool is_loss(Incident incident) { return incident >= Incident::stop; }

}  // namespace

bool Conditions::has(Incident incident) const {
  return std::ranges::count(incidents, incident) > 0;
}

bool Conditions::loses_replica() const { return std::ranges::any_of(incidents, is_loss); }

std::string Conditions::name() const {
  return where == Where::nowhere ? "none" : to_string(slowness.kind);
}

std::string Conditions::describe() const {
  constexpr std::array places = {"", " on the leader", " on a follower", " everywhere"};
  constexpr std::array demands = {"rare writes", "steady writes", "a flood"};
  constexpr std::array names = {"join", "transfer", "burst",   "raised priority", "drain",
                                "stop", "crash",    "failure", "restart"};
  std::string text = "slowness: " + name() + places.at(static_cast<std::size_t>(where)) + "; " +
                     demands.at(static_cast<std::size_t>(demand));
  if (has_slow_followers) text += "; slow followers";
  if (has_outcast) text += "; an outcast";
  if (is_far) text += "; far";
  for (const Incident incident : incidents) {
    text += std::string("; ") + names.at(static_cast<std::size_t>(incident));
  }
  return text;
}

Conditions draw_conditions(std::uint64_t seed) {
  core::Random random(seed * 16 + 14);
  const auto chance = [&](std::uint64_t percent) { return random.between(0, 100) < percent; };
  Conditions drawn;
  Profile& profile = drawn.profile = draw_plain_profile(seed, random);
  const Duration timeout = profile.group.timing.election_timeout;
  const auto kind = static_cast<Kind>(random.between(0, static_cast<std::uint64_t>(Kind::count_)));
  drawn.slowness = draw_slowness(kind, timeout, random);
  constexpr std::array places = {Where::nowhere, Where::follower,   Where::leader,
                                 Where::leader,  Where::everywhere, Where::everywhere};
  drawn.where = places.at(random.between(0, places.size()));
  // A durable state machine captures a snapshot rarely (only when a peer needs one), but may copy
  // its whole database to do so. Model that with a longer delay per capture.
  if (kind == Kind::captures && profile.is_durable) drawn.slowness.each *= 4;
  // Make a volatile state machine capture snapshots more often. With a lower `snapshot_log_bytes`,
  // a leader is quicker to capture a new snapshot for a peer instead of reusing the last one.
  if (kind == Kind::captures && !profile.is_durable) {
    profile.group.retention.snapshot_log_bytes = std::size_t{64} << 10;
  }
  if (drawn.is_slow(Kind::links)) profile.groups = 2;
  if (chance(25)) drawn.demand = Demand::rare;
  if (drawn.is_slow(Kind::commands) && chance(70)) drawn.demand = Demand::flood;
  drawn.has_slow_followers = chance(15);
  drawn.is_far = chance(25);
  for (std::uint64_t left = chance(40) ? 0 : random.between(1, 3); left > 0; --left) {
    const auto incident =
        static_cast<Incident>(random.between(0, static_cast<std::uint64_t>(Incident::count_)));
    const bool fits = !drawn.has(incident) && !(is_loss(incident) && drawn.loses_replica());
    if (fits) drawn.incidents.push_back(incident);
  }
  if (kind == Kind::captures && !drawn.has(Incident::join) && chance(50)) {
    drawn.incidents.push_back(Incident::join);
  }
  drawn.has_outcast = profile.nodes == 5 && !drawn.loses_replica() && chance(50);
  return drawn;
}

}  // namespace raft::sim::degraded
