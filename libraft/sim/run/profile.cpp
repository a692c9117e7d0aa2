#include "sim/run/profile.hpp"

#include <array>

#include "core/random.hpp"

namespace raft::sim {
namespace {

using std::chrono::milliseconds;

class Dice {
 public:
  explicit Dice(std::uint64_t seed) : random_(seed) {}
  bool chance(std::uint64_t percent) { return random_.between(0, 100) < percent; }
  std::uint64_t between(std::uint64_t low, std::uint64_t high) {
    return random_.between(low, high);
  }

 private:
  core::Random random_;
};

void draw_limits(Dice& dice, TunedOptions& options) {
  Limits& limits = options.limits;
  core::Tuning& tuning = options.tuning;
  if (dice.chance(40)) tuning.append_bytes_max = dice.between(1, 2000);
  if (dice.chance(30)) tuning.inflight_bytes_max = dice.between(1, 5000);
  if (dice.chance(30)) tuning.inflight_appends_max = dice.between(1, 5);
  if (dice.chance(30)) limits.uncommitted_bytes_max = dice.between(1, 5000);
  if (dice.chance(30)) tuning.apply_bytes_max = dice.between(1, 2000);
  if (dice.chance(60)) limits.log_cache_bytes = dice.between(0, 2000);
  if (dice.chance(20)) limits.pending_proposals_max = dice.between(1, 10);
  if (dice.chance(20)) tuning.pending_reads_max = dice.between(1, 4);
  if (dice.chance(20)) limits.command_bytes_max = dice.between(100, 4000);
  if (dice.chance(20)) options.retention.log_hold_bytes_max = dice.between(1000, 20'000);
  // Mostly so small that one transfer takes many chunks, windows and turns.
  if (dice.chance(80)) tuning.snapshot_chunk_bytes = dice.between(30, 1500);
  if (dice.chance(80)) tuning.snapshot_window_bytes = dice.between(1, 3000);
  if (dice.chance(50)) tuning.gathered_bytes_max = dice.between(0, 2000);
  tuning.start_saving_min = -std::chrono::seconds(1);  // No log of a run is long enough to pay.
}

void draw_timing(Dice& dice, TunedOptions& options) {
  if (!dice.chance(40)) return;
  Timing& timing = options.timing;
  core::Tuning& tuning = options.tuning;
  timing.tick = milliseconds(dice.between(5, 30));
  timing.heartbeat = milliseconds(dice.between(30, 120));
  timing.election_timeout = timing.heartbeat * static_cast<int>(dice.between(4, 12));
  tuning.snapshot_retry = milliseconds(dice.between(20, 1000));
  tuning.snapshot_patience = tuning.snapshot_retry * static_cast<int>(dice.between(3, 30));
}

/// Draws how the run ends. Few runs lose more directories than the cluster can bear, since they
/// cannot show that it recovers; the checks at the end take time, so each run draws some of them.
void draw_end(Profile& profile) {
  Dice dice(profile.seed * 8 + 7);
  const bool loses = profile.has(Fault::rot) || profile.has(Fault::wipe);
  profile.is_over_limit = profile.has(Fault::over_limit) && loses && dice.chance(12);
  profile.only_core_recovers = dice.chance(40);
  profile.core_restarts = dice.chance(30);
  if (dice.chance(6)) profile.calm = 50;
  profile.takes_snapshots = dice.chance(30);
  profile.lets_hours_pass = dice.chance(25) && profile.has(Fault::idle_hours);
  const Integrity& integrity = profile.group.integrity;
  profile.core_is_damaged = dice.chance(80) && profile.allowed.contains(Fault::damage) &&
                            integrity.compare && integrity.heal;
  profile.rest_is_removed = dice.chance(40) && profile.allowed.contains(Fault::membership);
  // Without pre-votes a node that lags may unseat the leader.
  profile.rest_is_cramped = dice.chance(60) && profile.allowed.contains(Fault::low_space) &&
                            profile.group.pre_vote && profile.group.check_quorum;
  // A preferred leader would be among the nodes that stay away.
  if (profile.has(Fault::priorities) || !profile.allowed.contains(Fault::crash))
    profile.only_core_recovers = false;
}

void draw_integrity(Dice& dice, Profile& profile) {
  Integrity& integrity = profile.group.integrity;
  integrity.compare = dice.chance(40) || profile.has(Fault::damage);
  integrity.heal = dice.chance(integrity.compare ? 80 : 20);
  // Comparisons that repeat by themselves keep a cluster from ever being idle.
  if (dice.chance(50)) integrity.compare_every = {};
  if (dice.chance(50)) integrity.compare_bytes_per_second = dice.between(5'000, 100'000);
  profile.quarantines = dice.chance(60);
}

void draw_cluster(Dice& dice, Profile& profile) {
  if (dice.chance(25)) profile.groups = dice.chance(70) ? 2 : dice.between(3, 5);
  profile.group.spread_leaders = dice.chance(30) && profile.has(Fault::priorities);
  profile.group.probe_members = dice.chance(15);
  profile.joins_late = dice.chance(25);
  if (dice.chance(25)) {
    profile.origin =
        dice.chance(60) && profile.is_durable ? Profile::Origin::store : Profile::Origin::backup;
  }
  if (dice.chance(30)) {
    profile.latency_max =
        profile.group.timing.election_timeout / static_cast<int>(dice.between(8, 200));
  }
}

void draw_workload(Dice& dice, Profile& profile) {
  profile.clients = dice.between(1, 17);
  profile.read_percent = dice.between(5, 70);
  if (dice.chance(85)) profile.inquiry_pause = milliseconds(dice.between(50, 600));
}

/// Features that make a run much longer, or that rule other checks out, are drawn more rarely.
std::uint64_t percent_kept(Fault fault) {
  switch (fault) {
    case Fault::priorities:
      return 25;
    case Fault::large_commands:
    case Fault::upgrade:
    case Fault::group_stop:
    case Fault::group_erase:
      return 50;
    case Fault::damage:
      return 70;
    default:
      return 100;
  }
}

}  // namespace

std::set<Fault> Options::every_fault() {
  std::set<Fault> all;
  for (auto fault = 0; fault < static_cast<int>(Fault::count_); ++fault) {
    all.insert(static_cast<Fault>(fault));
  }
  return all;
}

std::uint64_t draw_nodes(std::uint64_t seed) {
  constexpr std::array<std::uint64_t, 20> sizes = {1, 2, 2, 3, 3, 3, 3, 3, 3, 3,
                                                   3, 4, 4, 4, 5, 5, 5, 5, 6, 7};
  return sizes.at(Dice(seed * 8).between(0, sizes.size()));
}

Profile draw_profile(std::uint64_t seed, const Options& options) {
  Profile profile;
  profile.seed = seed;
  profile.nodes = options.draws_nodes ? draw_nodes(seed) : options.nodes;
  profile.allowed = options.faults;
  profile.operations = options.operations;
  // Each choice has its own random numbers, so that one more or less does not change the others.
  Dice which(seed * 8 + 1);
  const std::uint64_t share = which.between(20, 90);
  // Faults that are not allowed are drawn, too, so that leaving one out does not change the others.
  for (const Fault fault : Options::every_fault()) {
    const bool is_drawn = which.chance(share * percent_kept(fault) / 100);
    if (is_drawn && options.faults.contains(fault)) profile.faults.insert(fault);
  }

  Dice dice(seed * 8 + 2);
  TunedOptions& group = profile.group;
  profile.is_durable = dice.chance(35);
  profile.machine_blocks = dice.chance(50);
  profile.has_initial_members = dice.chance(40);
  profile.late_turns = dice.chance(50) ? dice.between(20, 500) : 0;
  group.retention.snapshot_log_entries = dice.between(5, dice.chance(50) ? 40 : 300);
  group.retention.trailing_entries = dice.chance(60) ? 0 : dice.between(0, 30);
  if (dice.chance(20)) group.retention.snapshot_log_bytes = dice.between(1000, 20'000);
  group.pre_vote = !dice.chance(10);
  group.check_quorum = !dice.chance(5);
  group.lease_reads = group.check_quorum && dice.chance(35);
  group.thrifty = !dice.chance(25);
  profile.earlier_library =
      dice.chance(60) ? 1 : static_cast<std::uint32_t>(dice.between(2, newest_library_version + 1));
  // Both limits of the log then follow the size of a snapshot, as the default ones do.
  if (group.retention.snapshot_log_bytes < Retention{}.snapshot_log_bytes) {
    group.retention.snapshot_bytes_per_entry = dice.between(4, 40);
    if (dice.chance(50)) {
      group.retention.snapshot_log_percent = static_cast<std::uint32_t>(dice.between(10, 100));
    }
  }

  Dice limits(seed * 8 + 3);
  if (profile.has(Fault::small_limits)) draw_limits(limits, group);
  if (profile.has(Fault::small_limits)) draw_timing(limits, group);

  // Leases require that clocks drift less than 10 % from each other. Without leases, safety does
  // not depend on clocks.
  Dice clocks(seed * 8 + 4);
  if (profile.has(Fault::drift)) profile.drift_permille = group.lease_reads ? 45 : 450;
  if (group.lease_reads) profile.faults.erase(Fault::clock_jump);
  if (profile.drift_permille > 0) {
    profile.drift_permille = static_cast<std::int64_t>(
        clocks.between(10, static_cast<std::uint64_t>(profile.drift_permille) + 1));
  }
  Dice integrity(seed * 8 + 5);
  draw_integrity(integrity, profile);
  Dice rest(seed * 8 + 6);
  draw_workload(rest, profile);
  draw_cluster(rest, profile);
  draw_end(profile);
  return profile;
}

}  // namespace raft::sim
