#include "sim/profile.hpp"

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

void draw_limits(Dice& dice, GroupOptions& options) {
  Limits& limits = options.limits;
  if (dice.chance(40)) limits.append_bytes_max = dice.between(1, 2000);
  if (dice.chance(30)) limits.inflight_bytes_max = dice.between(1, 5000);
  if (dice.chance(30)) limits.inflight_appends_max = dice.between(1, 5);
  if (dice.chance(30)) limits.uncommitted_bytes_max = dice.between(1, 5000);
  if (dice.chance(30)) limits.apply_bytes_max = dice.between(1, 2000);
  if (dice.chance(60)) limits.log_cache_bytes = dice.between(0, 2000);
  if (dice.chance(20)) limits.pending_proposals_max = dice.between(1, 10);
  if (dice.chance(20)) limits.pending_reads_max = dice.between(1, 4);
  if (dice.chance(20)) limits.command_bytes_max = dice.between(100, 4000);
  if (dice.chance(20)) options.retention.log_hold_bytes_max = dice.between(1000, 20'000);
  // Mostly so small that one transfer takes many chunks, windows and turns.
  if (dice.chance(80)) limits.snapshot_chunk_bytes = dice.between(30, 1500);
  if (dice.chance(80)) limits.snapshot_window_bytes = dice.between(1, 3000);
  if (dice.chance(50)) limits.gathered_bytes_max = dice.between(0, 2000);
}

void draw_timing(Dice& dice, GroupOptions& options) {
  if (!dice.chance(40)) return;
  Timing& timing = options.timing;
  timing.tick = milliseconds(dice.between(5, 30));
  timing.heartbeat = milliseconds(dice.between(30, 120));
  timing.election_timeout = timing.heartbeat * static_cast<int>(dice.between(4, 12));
  timing.snapshot_retry = milliseconds(dice.between(20, 1000));
  timing.snapshot_patience = timing.snapshot_retry * static_cast<int>(dice.between(3, 30));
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
  profile.hands_over = dice.chance(25);
  profile.isolates_one = dice.chance(40);
  profile.cuts_leader = dice.chance(30);
  profile.takes_snapshots = dice.chance(30);
  profile.stalls_disks = dice.chance(25);
  profile.fills_leader = dice.chance(20);
}

/// Every tenth seed has damaged states. No directory is lost beside them, which could leave no
/// sound state; and since changes of members can do the same, only runs without them must recover.
void draw_damage(Profile& profile, bool is_allowed) {
  profile.faults.erase(Fault::damage);
  if (!is_allowed || profile.seed % 10 != 4 || profile.nodes < 3) return;
  profile.faults.insert(Fault::damage);
  for (const Fault loss : {Fault::rot, Fault::wipe, Fault::rollback}) profile.faults.erase(loss);
  if (profile.seed % 40 != 4) profile.faults.erase(Fault::membership);
  profile.is_over_limit = profile.has(Fault::membership);
  profile.only_core_recovers = false;
  Dice dice(profile.seed * 8 + 5);
  Integrity& integrity = profile.group.integrity;
  integrity.compare = integrity.heal = true;
  integrity.compare_every = {};
  if (dice.chance(50)) integrity.compare_bytes_per_second = dice.between(5'000, 100'000);
}

/// Every twentieth seed has priorities. Its leader is not to be moved by the checks at the end.
void draw_priorities(Profile& profile, bool is_allowed) {
  profile.faults.erase(Fault::priorities);
  if (!is_allowed || profile.seed % 20 != 13) return;
  profile.faults.insert(Fault::priorities);
  profile.group.spread_leaders = profile.seed % 40 == 13;
  profile.only_core_recovers = profile.hands_over = profile.cuts_leader = false;
  profile.fills_leader = false;
}

/// Every thirteenth seed stops and erases groups; but no replica is erased beside a damaged one.
void draw_group_stops(Profile& profile, const std::set<Fault>& allowed) {
  for (const Fault fault : {Fault::group_stop, Fault::group_erase}) {
    profile.faults.erase(fault);
    if (profile.seed % 13 == 8 && allowed.contains(fault)) profile.faults.insert(fault);
  }
  if (profile.has(Fault::damage)) profile.faults.erase(Fault::group_erase);
}

}  // namespace

std::set<Fault> Options::every_fault() {
  std::set<Fault> all;
  for (auto fault = 0; fault < static_cast<int>(Fault::count_); ++fault) {
    all.insert(static_cast<Fault>(fault));
  }
  return all;
}

Profile draw_profile(std::uint64_t seed, const Options& options) {
  Profile profile;
  profile.seed = seed;
  profile.nodes = options.nodes;
  profile.groups = seed % 11 == 0 ? 2 + seed / 11 % 3 : 1;
  profile.operations = options.operations;
  // Each choice has its own random numbers, so that one more or less does not change the others.
  Dice which(seed * 8 + 1);
  const std::uint64_t share = which.between(20, 90);
  // Faults that are not allowed are drawn, too, so that leaving one out does not change the others.
  for (const Fault fault : Options::every_fault()) {
    const bool is_drawn = which.chance(share);
    if (is_drawn && options.faults.contains(fault)) profile.faults.insert(fault);
  }

  Dice dice(seed * 8 + 2);
  GroupOptions& group = profile.group;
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
  draw_end(profile);
  draw_damage(profile, options.faults.contains(Fault::damage));
  draw_priorities(profile, options.faults.contains(Fault::priorities));
  draw_group_stops(profile, options.faults);
  return profile;
}

}  // namespace raft::sim
