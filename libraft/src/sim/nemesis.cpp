#include "sim/nemesis.hpp"

#include <algorithm>
#include <utility>

#include "sim/damage.hpp"
#include "sim/releases.hpp"

namespace raft::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

/// About how long clients need for an operation.
constexpr Duration time_per_operation = milliseconds(20);
constexpr Duration time_between_actions = milliseconds(120);
/// In slow runs faults last longer: the next action does not end them, and a leader may be cut off
/// for many election timeouts.
constexpr std::uint64_t slow_pace = 6;

/// A kind of action, the fault that it brings, how often it is drawn, and its amount.
struct Choice {
  ActionKind kind;
  Fault fault;
  std::uint64_t weight;
  std::uint64_t amount_min = 0;
  std::uint64_t amount_end = 0;
};

constexpr auto regroups = static_cast<std::uint64_t>(Operator::Regroup::count_);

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
    {ActionKind::back_up, Fault::rollback, 6},
    {ActionKind::roll_back, Fault::rollback, 3},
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
    {ActionKind::damage, Fault::damage, 20},
    {ActionKind::compare, Fault::damage, 20},
};

std::uint64_t draw_rate(Fault fault, core::Random& random) {
  // Often switched off again: without calm phases the cluster does not get far enough to break.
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
  // Often so short that the other nodes do not notice.
  const bool is_down = kind == ActionKind::crash || kind == ActionKind::stop;
  if (is_down && random.between(0, 2) == 0) return random.between(0, 150);
  return random.between(choice.amount_min, choice.amount_end);
}

Action draw_action(const Choice& choice, std::uint64_t nodes, core::Random& random) {
  Action action;
  action.kind = choice.kind;
  // 0 stands for the leader, whose loss matters most.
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

/// With random numbers of their own, so that they do not change the other actions of a seed.
void add_group_stops(const Profile& profile, Duration end, Schedule& schedule) {
  core::Random random(profile.seed * 16 + 15);
  for (const Choice& choice : {Choice{ActionKind::stop_group, Fault::group_stop, 1, 0, 1000},
                               Choice{ActionKind::erase_group, Fault::group_erase, 1, 0, 300}}) {
    if (!profile.has(choice.fault)) continue;
    const auto pause = [&] { return microseconds(random.between(0, 2'000'000)); };
    for (Duration at = pause(); at < end; at += pause()) {
      schedule.push_back(draw_action(choice, profile.nodes, random));
      schedule.back().at = at;
    }
  }
}

bool is_of_the_network(ActionKind kind) { return kind <= ActionKind::slow_link; }

}  // namespace

Schedule draw_schedule(const Profile& profile) {
  core::Random random(profile.seed * 16 + 7);
  std::vector<Choice> allowed;
  std::uint64_t weight = 0;
  for (const Choice& choice : choices) {
    if (!profile.has(choice.fault)) continue;
    allowed.push_back(choice);
    weight += choice.weight;
  }
  const Duration end = time_per_operation * static_cast<std::int64_t>(profile.operations);
  Schedule schedule = profile.has(Fault::upgrade) ? draw_upgrades(profile, end) : Schedule();
  std::uint64_t gap = 2 * std::chrono::duration_cast<microseconds>(time_between_actions).count();
  if (random.between(0, 3) == 0) gap *= slow_pace;
  Duration at = microseconds(random.between(0, gap));
  while (at < end && !allowed.empty()) {
    std::uint64_t drawn = random.between(0, weight);
    const auto choice = std::find_if(allowed.begin(), allowed.end(), [&](const Choice& one) {
      if (drawn < one.weight) return true;
      drawn -= one.weight;
      return false;
    });
    Action action = draw_action(*choice, profile.nodes, random);
    action.at = at;
    schedule.push_back(action);
    if (is_of_the_network(action.kind) && action.kind != ActionKind::set_rate) {
      // The network heals after a while.
      Action heal;
      heal.at = at + milliseconds(random.between(50, 3500));
      schedule.push_back(heal);
    }
    at += microseconds(random.between(0, gap));
  }
  add_group_stops(profile, end, schedule);
  std::stable_sort(schedule.begin(), schedule.end(),
                   [](const Action& a, const Action& b) { return a.at < b.at; });
  return schedule;
}

void Nemesis::follow(const Schedule& schedule) {
  for (const Action& action : schedule) {
    world_.events().from_outside(action.at, [this, action] {
      if (!has_stopped_ && world_.now() >= truce_until_) perform(action);
    });
  }
}

void Nemesis::perform(const Action& action) {
  // The groups take turns, without a draw.
  const GroupId group{static_cast<std::uint64_t>(action.at.count()) % world_.groups().size()};
  operator_.turn_to(group);
  const NodeId node = action.node ? action.node : world_.leader(group);
  const bool exists = node && node.value <= world_.ids().size();
  world_.trace().event(node, "nemesis", {static_cast<std::uint64_t>(action.kind)},
                       [&] { return to_string(action); });
  const auto millis = milliseconds(action.amount);
  Network& network = world_.network();
  switch (action.kind) {
    case ActionKind::set_rate:
      return set_rate(static_cast<Fault>(action.other.value), action.amount);
    case ActionKind::partition:
      return block_between(action.amount, NodeId{});
    case ActionKind::heal:
      return network.heal_all();
    case ActionKind::power_cut:
      if (!world_.up().empty()) world_.effects().hit(Fault::power_cut);
      for (const NodeId id : world_.up()) {
        world_.crash(id);
        start_later(id, millis * static_cast<int>(id.value) / 4);
      }
      return;
    case ActionKind::join:
      return operator_.join_new();
    case ActionKind::transfer:
      return operator_.transfer(action.node);
    default:
      break;
  }
  if (!exists) return;
  switch (action.kind) {
    case ActionKind::bridge:
      return block_between(action.amount, node);
    case ActionKind::one_way:
      for (const NodeId id : world_.ids()) {
        if (id != node && (!action.other || id == action.other)) network.block(node, id);
      }
      return;
    case ActionKind::reset:
      if (action.other != node) network.reset(node, action.other);
      return;
    case ActionKind::cut:
      if (action.other != node) network.cut(node, action.other);
      return;
    case ActionKind::slow_link:
      if (action.other != node) network.limit(node, action.other, action.amount);
      return;
    case ActionKind::remove:
      return operator_.remove(node);
    case ActionKind::replace:
      return operator_.replace(node);
    case ActionKind::regroup:
      return operator_.regroup(node, static_cast<Operator::Regroup>(action.amount));
    case ActionKind::demote:
      return operator_.demote(node);
    case ActionKind::promote:
      return operator_.promote(node);
    case ActionKind::update:
      return operator_.update(node);
    case ActionKind::snapshot:
      return operator_.take_snapshot(node);
    case ActionKind::move:
      return move(action, node);
    case ActionKind::upgrade:
    case ActionKind::downgrade:
      world_.install_release(node, action.kind == ActionKind::downgrade);
      return start_later(node, millis);
    case ActionKind::rot:
    case ActionKind::wipe:
    case ActionKind::roll_back:
      return lose(action, node);
    case ActionKind::fail_reads:
      return fail_reads(node, millis);
    case ActionKind::fill_disk:
      return fill_disk(node, millis);
    case ActionKind::slow_disk:
      world_.node(node).disk_weather->slow = action.amount;
      return;
    case ActionKind::stall_disk:
      world_.node(node).disk_weather->stalled_until = world_.now() + millis;
      return;
    case ActionKind::jump_clock:
      world_.node(node).clock.jump(world_.now(), millis);
      world_.node(node).ticks_after_jump = world_.is_up(node) ? 2 : 0;
      return;
    default:
      break;
  }
  if (!world_.is_up(node)) return;
  switch (action.kind) {
    case ActionKind::crash:
    case ActionKind::restart:
      world_.crash(node);
      return start_later(node, millis);
    case ActionKind::crash_at:
      world_.node(node).disk->faults().power_off_after(action.amount);
      return start_later(node, milliseconds(1500));
    case ActionKind::stop:
      world_.groups().size() > 1 ? world_.wind_down(node, seconds(2)) : world_.stop(node);
      return start_later(node, millis);
    case ActionKind::stop_group:
    case ActionKind::erase_group:
      return operator_.stop_group(node, action.other.value % 2 == 1 ? Duration{0} : seconds(1),
                                  millis, action.kind == ActionKind::erase_group);
    case ActionKind::pause:
      return world_.pause(node, millis);
    case ActionKind::fail_write:
      return world_.node(node).disk->faults().fail_write_after(action.amount);
    case ActionKind::fail_sync:
      return world_.node(node).disk->faults().fail_sync_after(action.amount,
                                                              action.other.value % 2 == 0);
    case ActionKind::back_up:
      return world_.back_up(node);
    case ActionKind::damage:
      return damage_state(world_, node, group, action.other.value % 2 == 1);
    case ActionKind::compare:
      return ask_for_comparison(world_, node, group);
    case ActionKind::burst:
      return clients_.flood(node, action.amount);
    default:
      return;
  }
}

void Nemesis::set_rate(Fault fault, std::uint64_t permille) {
  static constexpr std::pair<Fault, std::uint64_t NetworkWeather::*> rates[] = {
      {Fault::delay, &NetworkWeather::delay},
      {Fault::drop, &NetworkWeather::drop},
      {Fault::duplicate, &NetworkWeather::duplicate},
      {Fault::late_replay, &NetworkWeather::late_replay},
      {Fault::reorder, &NetworkWeather::reorder},
      {Fault::reset, &NetworkWeather::reset},
      {Fault::half_open, &NetworkWeather::half_open},
      {Fault::bit_flip, &NetworkWeather::bit_flip}};
  NetworkWeather weather = world_.network().weather();
  for (const auto& [kind, rate] : rates) {
    if (kind == fault) weather.*rate = permille;
  }
  world_.network().set_weather(weather);
}

void Nemesis::block_between(std::uint64_t side, NodeId common) {
  const auto is_inside = [&](NodeId id) { return ((side >> (id.value - 1)) & 1) != 0; };
  for (const NodeId a : world_.ids()) {
    for (const NodeId b : world_.ids()) {
      if (a == common || b == common || is_inside(a) == is_inside(b)) continue;
      world_.network().block(a, b, static_cast<bool>(common));
    }
  }
}

void Nemesis::fail_reads(NodeId id, Duration duration) {
  world_.node(id).disk->faults().set_reads_fail(true);
  world_.later(duration, [this, id] { world_.node(id).disk->faults().set_reads_fail(false); });
}

void Nemesis::fill_disk(NodeId id, Duration duration) {
  Node& node = world_.node(id);
  node.disk->faults().set_full(true);
  node.disk_weather->is_full = true;
  world_.later(duration, [this, id] {
    Node& again = world_.node(id);
    again.disk->faults().set_full(false);
    again.disk_weather->is_full = false;
  });
}

void Nemesis::start_later(NodeId id, Duration delay) {
  world_.later(delay, [this, id] {
    if (abandoned_.contains(id)) return;
    if (!world_.is_up(id) && !world_.node(id).is_lost) operator_.start(id);
  });
}

void Nemesis::move(const Action& action, NodeId id) {
  std::vector<NodeId> movers;
  for (const NodeId other : world_.ids()) {
    if (other == id || (action.amount >> (other.value - 1) & 1) != 0) movers.push_back(other);
  }
  for (const NodeId mover : movers) {
    if (world_.is_up(mover)) world_.crash(mover);
  }
  world_.move(movers, action.other.value % 2 == 1);
  for (const NodeId mover : movers) start_later(mover, milliseconds(100 * mover.value));
}

void Nemesis::lose(const Action& action, NodeId id) {
  if (world_.node(id).is_lost) return;
  const bool is_borne = operator_.can_lose(id);
  if (action.kind == ActionKind::roll_back) return is_borne ? roll_back(id) : void();
  if (!is_borne && !world_.profile().is_over_limit) return;
  if (!is_borne) world_.effects().hit(Fault::over_limit);
  take_directory(action, id);
  if (!world_.profile().is_over_limit) return;
  // All at once: one by one they would be replaced in time.
  for (const NodeId other : world_.ids()) {
    const bool is_struck = other != id && other.value % 2 == id.value % 2;
    if (!is_struck || world_.node(other).is_lost) continue;
    if (!operator_.can_lose(other)) world_.effects().hit(Fault::over_limit);
    take_directory(action, other);
  }
}

void Nemesis::take_directory(const Action& action, NodeId id) {
  if (world_.is_up(id)) world_.crash(id);
  if (action.kind == ActionKind::rot) {
    world_.rot(id);
    return operator_.start(id);
  }
  // A node with an empty directory and its old id is refused until its old self is removed.
  world_.effects().hit(Fault::wipe);
  world_.wipe(id);
  operator_.start(id);
}

// Only nodes that have met the last life of this one since their own start can refuse an old copy.
// So all others are connected with it when it ends, and no other fault strikes until it was
// refused.
void Nemesis::roll_back(NodeId id) {
  const std::vector<NodeId> ids = world_.ids();
  const auto has_met = [&](NodeId other, NodeId peer) {
    return world_.works(other) &&
           world_.node(other).process->host().driver().transport().is_proven(peer);
  };
  const bool all_remember = std::all_of(ids.begin(), ids.end(), [&](NodeId other) {
    // A node of the earlier release may have to be restarted at any moment.
    if (world_.node(other).old_since) return false;
    return other == id || (has_met(other, id) && has_met(id, other) &&
                           world_.node(other).paused_until <= world_.now());
  });
  if (!all_remember || !world_.roll_back(id)) return;
  world_.network().heal_all();
  truce_until_ = world_.now() + seconds(3);
  operator_.start(id);
  world_.later(seconds(3), [this, id] {
    if (world_.is_up(id) && world_.node(id).is_lost) world_.crash(id);
  });
}

void Nemesis::stop(const std::set<NodeId>& abandoned) {
  has_stopped_ = true;
  abandoned_ = abandoned;
  world_.network().set_weather({});
  world_.network().heal_all();
  for (const NodeId id : world_.ids()) {
    Node& node = world_.node(id);
    if (node.process) node.process->resume_groups();
    if (abandoned.contains(id)) continue;
    node.disk_weather->clear();
    node.disk->faults().set_full(false);
    node.disk->faults().forget();
    node.clock.run_right(world_.now());
    world_.install_release(id, false);
  }
}

}  // namespace raft::sim
