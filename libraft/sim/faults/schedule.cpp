#include "sim/faults/schedule.hpp"

#include <algorithm>
#include <utility>

#include "core/random.hpp"
#include "sim/clients/operator.hpp"
#include "sim/faults/releases.hpp"
#include "sim/faults/slowness.hpp"
#include "sim/machine/machine_faults.hpp"

namespace raft::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr Duration time_between_actions = milliseconds(120);
/// Slow runs stretch the time between actions by this factor, so that faults last longer. A leader
/// may then be cut off for many election timeouts.
constexpr std::uint64_t slow_pace = 6;

/// One option for a random action: its kind, the fault it injects, its relative probability, and
/// the range of its amount.
struct Choice {
  ActionKind kind;
  Fault fault;
  std::uint64_t weight;
  std::uint64_t amount_min = 0;
  std::uint64_t amount_end = 0;
};

constexpr auto regroups = static_cast<std::uint64_t>(Operator::Regroup::count_);
constexpr auto machine_calls = static_cast<std::uint64_t>(MachineCall::count_);

constexpr Choice choices[] = {
    {ActionKind::set_rate, Fault::delay, 3},
    {ActionKind::set_rate, Fault::drop, 3},
    {ActionKind::set_rate, Fault::duplicate, 3},
    {ActionKind::set_rate, Fault::late_replay, 3},
    {ActionKind::set_rate, Fault::reorder, 3},
    {ActionKind::set_rate, Fault::reset, 2},
    {ActionKind::set_rate, Fault::half_open, 2},
    {ActionKind::set_rate, Fault::bit_flip, 1},
    {ActionKind::reset, Fault::reset, 4},
    {ActionKind::cut, Fault::partition, 2},
    {ActionKind::partition, Fault::partition, 6, 1, 1 << 9},
    {ActionKind::one_way, Fault::one_way, 5},
    {ActionKind::bridge, Fault::bridge, 3, 1, 1 << 9},
    {ActionKind::slow_link, Fault::slow_link, 3, 500, 200'000},
    {ActionKind::crash, Fault::crash, 12, 0, 4000},
    {ActionKind::crash_at, Fault::crash_loop, 8, 0, 25},
    {ActionKind::power_cut, Fault::power_cut, 2, 10, 1500},
    {ActionKind::stop, Fault::stop, 3, 0, 4000},
    {ActionKind::restart, Fault::quick_restart, 6, 0, 30},
    {ActionKind::pause, Fault::pause, 6, 10, 3000},
    {ActionKind::slow_disk, Fault::slow_disk, 3, 10, 300},
    {ActionKind::stall_disk, Fault::stalled_disk, 2, 1000, 6000},
    {ActionKind::fail_write, Fault::write_error, 2, 0, 20},
    {ActionKind::fail_sync, Fault::sync_error, 3, 0, 20},
    {ActionKind::fail_reads, Fault::read_error, 3, 50, 1500},
    {ActionKind::fill_disk, Fault::no_space, 3, 100, 2500},
    {ActionKind::rot, Fault::rot, 3},
    {ActionKind::wipe, Fault::wipe, 2},
    {ActionKind::back_up, Fault::rollback, 2},
    {ActionKind::roll_back, Fault::rollback, 1},
    {ActionKind::jump_clock, Fault::clock_jump, 3, 10, 2000},
    {ActionKind::join, Fault::membership, 3},
    {ActionKind::remove, Fault::membership, 3},
    {ActionKind::replace, Fault::membership, 4},
    {ActionKind::regroup, Fault::membership, 3, 0, regroups},
    {ActionKind::demote, Fault::membership, 3},
    {ActionKind::promote, Fault::membership, 3},
    {ActionKind::update, Fault::membership, 1},
    {ActionKind::transfer, Fault::transfer, 5},
    {ActionKind::snapshot, Fault::membership, 2},
    {ActionKind::burst, Fault::overload, 3, 10, 80},
    {ActionKind::move, Fault::move, 4, 1, 1 << 9},
    {ActionKind::damage, Fault::damage, 12},
    {ActionKind::compare, Fault::damage, 12},
    {ActionKind::stop_group, Fault::group_stop, 8, 0, 1000},
    {ActionKind::erase_group, Fault::group_erase, 8, 0, 300},
    {ActionKind::fill_machine, Fault::machine_full, 5, 20, 3000},
    {ActionKind::fail_machine, Fault::machine_error, 4, 0, machine_calls},
    {ActionKind::hang_machine, Fault::machine_hang, 4, 50, 5000},
    {ActionKind::squeeze_disk, Fault::low_space, 3, 100, 2500},
    {ActionKind::rot_running, Fault::running_rot, 2},
    {ActionKind::fail_allocation, Fault::no_memory, 3, 0, 40},
    {ActionKind::large_command, Fault::large_commands, 2, 0, 10},
    {ActionKind::isolate, Fault::partition, 3, 50, 3000},
    {ActionKind::fail_file, Fault::write_error, 5, 0, 30},
    {ActionKind::fail_start, Fault::read_error, 3, 0, 40},
};

/// Whether this kind of action can be applied to a node at the moment the node enters a Phase.
bool can_be_aimed(ActionKind kind) {
  switch (kind) {
    case ActionKind::set_rate:
    case ActionKind::partition:
    case ActionKind::bridge:
    case ActionKind::one_way:
    case ActionKind::cut:
    case ActionKind::slow_link:
    case ActionKind::join:
    case ActionKind::back_up:
    case ActionKind::roll_back:
      return false;
    default:
      return true;
  }
}

/// Draws kinds of actions, with weights that are randomised for each run.
class WeightedChoices {
 public:
  WeightedChoices(const Profile& profile, core::Random& random, bool is_aimed) {
    for (Choice choice : choices) {
      choice.weight <<= random.between(0, 4);
      if (!profile.has(choice.fault) || (is_aimed && !can_be_aimed(choice.kind))) continue;
      choices_.push_back(choice);
      weight_ += choice.weight;
    }
  }

  bool empty() const { return choices_.empty(); }
  const Choice& draw(core::Random& random) const {
    std::uint64_t drawn = random.between(0, weight_);
    auto choice = choices_.begin();
    for (; drawn >= choice->weight; ++choice) drawn -= choice->weight;
    return *choice;
  }

 private:
  std::vector<Choice> choices_;
  std::uint64_t weight_ = 0;
};

std::uint64_t draw_rate(Fault fault, core::Random& random) {
  // Often switch the fault off: without calm periods, the cluster makes too little progress to
  // expose bugs.
  if (random.between(0, 2) == 0) return 0;
  switch (fault) {
    case Fault::reset:
    case Fault::bit_flip:
      return random.between(1, 15);
    case Fault::half_open:
      return random.between(100, 700);
    case Fault::delay:
      return random.between(1, 60);
    default:
      return random.between(5, 300);
  }
}

std::uint64_t draw_amount(const Choice& choice, core::Random& random) {
  const ActionKind kind = choice.kind;
  if (choice.amount_end == 0) return 0;
  if (kind == ActionKind::slow_disk && random.between(0, 2) == 0) return 0;
  if (kind == ActionKind::move && random.between(0, 3) == 0) return 0;
  // Often keep the downtime so short that the other nodes do not notice it.
  const bool is_down = kind == ActionKind::crash || kind == ActionKind::stop;
  if (is_down && random.between(0, 2) == 0) return random.between(0, 150);
  return random.between(choice.amount_min, choice.amount_end);
}

Action draw_action(const Choice& choice, std::uint64_t nodes, core::Random& random) {
  Action action;
  action.kind = choice.kind;
  // One time in three, leave `action.node` at 0, which targets the current leader.
  if (random.between(0, 3) != 0) action.node = NodeId{random.between(1, nodes + 3)};
  if (choice.kind == ActionKind::restart) action.node = NodeId{};
  action.other = NodeId{random.between(1, nodes + 2)};
  if (choice.kind == ActionKind::one_way && random.between(0, 2) == 0) action.other = NodeId{};
  if (choice.kind == ActionKind::set_rate) {
    action.other = NodeId{static_cast<std::uint64_t>(choice.fault)};
    action.amount = draw_rate(choice.fault, random);
  } else {
    action.amount = draw_amount(choice, random);
  }
  return action;
}

/// Adds actions that fire when a replica enters a Phase. Uses a separate random generator, so that
/// the seed's other actions stay the same. Several actions may wait for the same phase, and one
/// action may cause the phase that triggers another.
void add_aimed(const Profile& profile, Schedule& schedule) {
  core::Random random(profile.seed * 16 + 15);
  const WeightedChoices weighted(profile, random, true);
  if (!profile.has(Fault::aimed) || weighted.empty()) return;
  const std::uint64_t gap = random.between(200'000, 1'500'000);
  const auto pause = [&] { return microseconds(random.between(0, gap)); };
  for (Duration at = pause() / 4; at < profile.length(); at += pause()) {
    Action action = draw_action(weighted.draw(random), profile.nodes, random);
    action.at = at;
    action.node = NodeId{};
    action.when = static_cast<Phase>(random.between(0, phase_count));
    schedule.push_back(action);
  }
}

/// In half of the runs, adds periods of slowness that overlap the other faults.
void add_slowness(const Profile& profile, Schedule& schedule) {
  constexpr auto slownesses = static_cast<std::uint64_t>(Slowness::Kind::count_);
  core::Random random(profile.seed * 16 + 14);
  if (random.between(0, 2) == 0) return;
  const auto pause = [&] { return microseconds(random.between(0, 4'000'000)); };
  for (Duration at = pause(); at < profile.length(); at += pause()) {
    const NodeId node{random.between(0, 2) == 0 ? 0 : random.between(1, profile.nodes + 1)};
    const NodeId kind{random.between(0, 2 * slownesses)};
    const std::uint64_t millis = random.between(500, 6000);
    if (!profile.has(fault_of(static_cast<Slowness::Kind>(kind.value % slownesses)))) continue;
    schedule.push_back({at, ActionKind::slow_down, node, kind, millis});
  }
}

/// Changes dates, often just after a power cut, since only then does an election go by dates.
void add_dates(const Profile& profile, Schedule& schedule) {
  if (!profile.has(Fault::dates)) return;
  core::Random random(~profile.seed * 16 + 3);
  std::vector<Duration> moments;
  for (const Action& action : schedule) {
    if (action.kind == ActionKind::power_cut) moments.insert(moments.end(), 2, action.at);
  }
  const auto pause = [&] { return microseconds(random.between(0, 3'000'000)); };
  for (Duration at = pause(); at < profile.length(); at += pause()) moments.push_back(at);
  constexpr std::uint64_t month_ms = std::uint64_t{30} * 24 * 3600 * 1000;
  for (const Duration at : moments) {
    const NodeId node{random.between(1, profile.nodes + 1)};
    const Action changes[] = {
        {at, ActionKind::step_date, node, {}, random.between(1, 120'000)},
        {at, ActionKind::step_date, node, {}, random.between(1, 5000)},
        {at, ActionKind::step_date, node, NodeId{1}, random.between(1, 5000)},
        {at, ActionKind::step_date, node, NodeId{1}, random.between(1, month_ms)},
        {at, ActionKind::unset_date, node, {}, random.between(100, 5000)}};
    schedule.push_back(changes[random.between(0, std::size(changes))]);
  }
}

/// Takes the whole cluster down for minutes or hours.
void add_outages(const Profile& profile, Schedule& schedule) {
  if (!profile.has(Fault::idle_hours) || !profile.allowed.contains(Fault::power_cut)) return;
  core::Random random(~profile.seed * 16 + 4);
  const std::uint64_t stoppers = profile.allowed.contains(Fault::stop) ? 1 << profile.nodes : 1;
  const auto pause = [&] { return microseconds(random.between(1'000'000, 20'000'000)); };
  for (Duration at = pause(); at < profile.length(); at += pause()) {
    schedule.push_back({at, ActionKind::outage, NodeId{random.between(0, profile.nodes + 1)},
                        NodeId{random.between(0, stoppers)}, random.between(10, 240)});
  }
}

/// Copies a node's directory, and later puts the copy back.
void add_copies(const Profile& profile, Schedule& schedule) {
  if (!profile.has(Fault::rollback)) return;
  core::Random random(~profile.seed * 16 + 5);
  const auto pause = [&] { return microseconds(random.between(0, 4'000'000)); };
  for (Duration at = pause(); at < profile.length(); at += 2 * pause()) {
    const NodeId node{random.between(1, profile.nodes + 1)};
    schedule.push_back({at, ActionKind::back_up, node, {}, 0});
    at += pause();
    const NodeId others{random.between(1, 7)};
    schedule.push_back({at, ActionKind::put_back, node, others, random.between(0, 1500)});
  }
}

/// Schedules two restarts after the backup `action`, and then a rollback of the node's data
/// directory to that backup. World::roll_back() requires the restarts, so that peers see the node's
/// boot counter decrease. Example: backup at boot 5, restarts as 6 and 7, and after the rollback a
/// start as 6 again.
void add_rollback(Action action, Schedule& schedule) {
  for (const ActionKind kind : {ActionKind::restart, ActionKind::restart, ActionKind::roll_back}) {
    action.kind = kind;
    action.at += milliseconds(400);
    schedule.push_back(action);
  }
}

bool is_of_the_network(ActionKind kind) { return kind <= ActionKind::slow_link; }

}  // namespace

Schedule draw_schedule(const Profile& profile) {
  core::Random random(profile.seed * 16 + 7);
  const WeightedChoices weighted(profile, random, false);
  const Duration end = profile.length();
  Schedule schedule = profile.has(Fault::upgrade) ? draw_upgrades(profile, end) : Schedule();
  std::uint64_t gap = 2 * std::chrono::duration_cast<microseconds>(time_between_actions).count();
  if (random.between(0, 3) == 0) gap *= slow_pace;
  Duration at = microseconds(random.between(0, gap));
  while (at < end && !weighted.empty()) {
    Action action = draw_action(weighted.draw(random), profile.nodes, random);
    action.at = at;
    schedule.push_back(action);
    if (is_of_the_network(action.kind) && action.kind != ActionKind::set_rate) {
      // The network heals after a while.
      Action heal;
      heal.at = at + milliseconds(random.between(50, 3500));
      schedule.push_back(heal);
    }
    if (action.kind == ActionKind::back_up && action.node) add_rollback(action, schedule);
    at += microseconds(random.between(0, gap));
  }
  add_aimed(profile, schedule);
  add_slowness(profile, schedule);
  add_dates(profile, schedule);
  add_outages(profile, schedule);
  add_copies(profile, schedule);
  std::stable_sort(schedule.begin(), schedule.end(),
                   [](const Action& a, const Action& b) { return a.at < b.at; });
  return schedule;
}

}  // namespace raft::sim
