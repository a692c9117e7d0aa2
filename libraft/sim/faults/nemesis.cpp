#include "sim/faults/nemesis.hpp"

#include <algorithm>
#include <utility>

#include "protocol/features.hpp"
#include "sim/faults/damage.hpp"
#include "sim/faults/slowness.hpp"

namespace raft::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// Less than what the library keeps free for the log.
constexpr std::uint64_t little_space_bytes = 1 << 20;

bool strikes_all(ActionKind kind) {
  using enum ActionKind;
  return kind == partition || kind == heal || kind == power_cut || kind == outage || kind == join;
}

}  // namespace

void Nemesis::follow(const Schedule& schedule) {
  NetworkWeather weather = world_.network().weather();
  weather.latency_max = world_.profile().latency_max;
  world_.network().set_weather(weather);
  world_.on_entry([this](NodeId node, GroupId group, Phase phase) { entered(node, group, phase); });
  for (const Action& action : schedule) {
    world_.events().from_outside(action.at, [this, action] {
      if (action.when) return aimed_.push_back(action);
      // The groups take turns, without a draw.
      const auto turn = static_cast<std::uint64_t>(action.at / std::chrono::microseconds(1));
      perform(action, GroupId{turn % world_.groups().size()});
    });
  }
}

/// An aimed action strikes at once or within two milliseconds, as the digits of its instant say.
void Nemesis::entered(NodeId node, GroupId group, Phase phase) {
  const auto found = std::ranges::find(aimed_, phase, &Action::when);
  if (found == aimed_.end() || has_stopped_) return;
  Action action = *found;
  aimed_.erase(found);
  action.node = node;
  const Duration delay = std::max<Duration>(action.at % milliseconds(4) - milliseconds(2), {});
  world_.events().from_outside(delay, [this, action, group] { perform(action, group); });
}

bool Nemesis::may_strike() const { return !has_stopped_ && world_.now() >= truce_until_; }

void Nemesis::perform(const Action& action, GroupId group) {
  if (!may_strike()) return;
  if (action.when) world_.effects().hit(Fault::aimed);
  operator_.turn_to(group);
  const NodeId node = action.node ? action.node : world_.leader(group);
  const bool exists = node && node.value <= world_.ids().size();
  world_.trace().event(node, "nemesis", {static_cast<std::uint64_t>(action.kind)},
                       [&] { return to_string(action); });
  const bool is_of_all = strikes_all(action.kind);
  if (action.kind != ActionKind::set_rate && (exists || is_of_all)) {
    world_.mark(is_of_all ? NodeId{} : node, to_string(action.kind));
  }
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
    case ActionKind::outage:
      return begin_outage(action, node);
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
      if (action.other.value % 3 == 0) return operator_.prepare_stop(node, milliseconds(200));
      return operator_.take_snapshot(node);
    case ActionKind::move:
      return move(action, node);
    case ActionKind::upgrade:
    case ActionKind::downgrade:
      return change_release(node, action.kind == ActionKind::downgrade, millis);
    case ActionKind::rot:
    case ActionKind::wipe:
    case ActionKind::roll_back:
      return lose(action, node);
    case ActionKind::put_back:
      return put_back(action, node);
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
    case ActionKind::step_date:
    case ActionKind::unset_date:
      return strike_clock(action, node);
    case ActionKind::fill_machine:
    case ActionKind::fail_machine:
    case ActionKind::hang_machine:
      return strike_machine(action, node);
    case ActionKind::squeeze_disk:
      for (const NodeId id : world_.ids()) {
        if (id == node || action.other.value % 2 == 1) squeeze_disk(id, millis);
      }
      return;
    case ActionKind::isolate:
      return isolate(node, millis);
    case ActionKind::slow_down:
      return slow_down(action, node);
    default:
      break;
  }
  if (world_.is_up(node)) strike_process(action, node, group);
}

void Nemesis::strike_process(const Action& action, NodeId node, GroupId group) {
  const auto millis = milliseconds(action.amount);
  switch (action.kind) {
    case ActionKind::crash:
    case ActionKind::restart:
      world_.crash(node);
      return start_later(node, millis);
    case ActionKind::crash_at:
      world_.node(node).disk->faults().power_off_after(action.amount);
      return start_later(node, milliseconds(1500));
    case ActionKind::stop:
      if (action.other.value % 2 == 0) operator_.prepare_stop(node, seconds(1));
      action.other.value % 2 == 0 ? world_.wind_down(node, seconds(2)) : world_.stop(node);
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
    case ActionKind::fail_file:
      return world_.node(node).disk->faults().fail_operation_after(action.amount, true);
    case ActionKind::fail_start:
      world_.crash(node);
      world_.node(node).disk->faults().fail_operation_after(action.amount, false);
      start_later(node, Duration{0});
      return start_later(node, milliseconds(200));
    case ActionKind::back_up:
      return world_.back_up(node);
    case ActionKind::damage:
      return damage(node, group, action.other.value % 3 == 1);
    case ActionKind::compare:
      return clients_.at(group.value).inquiries().compare(node);
    case ActionKind::burst:
      return clients_.at(group.value).flood(node, action.amount);
    case ActionKind::rot_running:
      if (!world_.node(node).is_lost && operator_.can_lose_while_running(node)) {
        world_.rot_running(node);
      }
      return;
    case ActionKind::fail_allocation:
      return world_.node(node).process->fail_allocation_after(action.amount);
    case ActionKind::large_command: {
      const std::size_t limit = world_.profile().group.limits.command_bytes_max;
      const std::size_t bytes = limit >> std::min<std::uint64_t>(action.amount, 32);
      world_.effects().hit(Fault::large_commands);
      return clients_.at(group.value)
          .inquiries()
          .propose_sized(node, action.other == NodeId{1} ? limit + 1 : bytes);
    }
    default:
      return;
  }
}

/// The pauses let the remaining nodes begin terms that the stopped ones miss.
void Nemesis::begin_outage(const Action& action, NodeId first) {
  std::vector<NodeId> order = world_.ids();
  std::rotate(order.begin(), std::ranges::find(order, first), order.end());
  const Duration pause = milliseconds(action.amount * 7 % 400);
  Duration delay{0};
  for (const NodeId id : order) {
    const bool stops = (action.other.value >> (id.value - 1) % 64 & 1) != 0;
    world_.later(delay, [this, id, stops, pause] {
      if (may_strike() && world_.is_up(id)) stops ? world_.wind_down(id, pause) : world_.crash(id);
    });
    delay += pause;
  }
  const auto first_back = order.begin() + static_cast<long>(action.amount % order.size());
  std::rotate(order.begin(), first_back, order.end());
  world_.later(delay + milliseconds(50), [this, order, pause, minutes = action.amount] {
    if (may_strike()) pass_outage(std::chrono::minutes(minutes));
    for (int place = 0; const NodeId id : order) start_later(id, 2 * pause * place++);
  });
}

void Nemesis::pass_outage(Duration length) {
  for (const NodeId id : world_.up()) world_.crash(id);
  // Below that version, the clients' sessions would expire.
  const auto keeps_sessions = [&](GroupId group) {
    return has(world_.checkers(group).membership().membership->version, Feature::lasting_sessions);
  };
  if (std::ranges::all_of(world_.groups(), keeps_sessions)) world_.pass_outage(length);
}

void Nemesis::strike_clock(const Action& action, NodeId id) {
  const auto millis = milliseconds(action.amount);
  if (action.kind == ActionKind::jump_clock) return world_.jump_clock(id, millis);
  if (action.kind == ActionKind::step_date) {
    return world_.step_date(id, action.other.value % 2 == 1 ? -millis : millis);
  }
  world_.node(id).wall.unset_until = world_.now() + millis;
  world_.effects().hit(Fault::dates);
}

void Nemesis::strike_machine(const Action& action, NodeId id) {
  MachineFaults& faults = world_.node(id).machine_faults;
  const Duration duration = milliseconds(action.amount);
  const bool is_odd = action.other.value % 2 == 1;
  if (action.kind == ActionKind::fail_machine) {
    faults.failing =
        static_cast<MachineCall>(action.amount % static_cast<std::uint64_t>(MachineCall::count_));
    faults.throws = is_odd;
  } else if (action.kind == ActionKind::fill_machine) {
    faults.full_until = world_.now() + duration;
  } else if (is_odd) {
    faults.slow_until = world_.now() + duration;
    faults.costs = {.job = duration / 10};
  } else {
    faults.hung_until = world_.now() + duration;
  }
}

/// The digits of its instant say how slow.
void Nemesis::slow_down(const Action& action, NodeId id) {
  constexpr auto slownesses = static_cast<std::uint64_t>(Slowness::Kind::count_);
  core::Random random(static_cast<std::uint64_t>(action.at.count()));
  const Slowness slowness =
      draw_slowness(static_cast<Slowness::Kind>(action.other.value % slownesses),
                    world_.profile().group.timing.election_timeout, random);
  for (const NodeId each : world_.ids()) {
    if (each != id && action.other.value < slownesses) continue;
    sim::slow_down(world_, each, slowness, milliseconds(action.amount));
  }
}

/// One replica of a group at a time, and only one that the group can do without.
void Nemesis::damage(NodeId id, GroupId group, bool is_unreadable) {
  if (!can_be_damaged(world_, id, group) || !is_sound(world_, group)) return;
  if (operator_.can_lose(id)) damage_state(world_, id, group, is_unreadable);
}

void Nemesis::squeeze_disk(NodeId id, Duration duration) {
  world_.effects().hit(Fault::low_space);
  // Half of the disks fill up with the log itself, and the others with data that stays.
  const auto millis = static_cast<std::uint64_t>(duration / std::chrono::milliseconds(1));
  if (millis % 2 == 1) {
    world_.node(id).disk->leave_room(millis);
  } else {
    world_.node(id).disk->faults().set_free_bytes(little_space_bytes);
    world_.node(id).disk_weather->is_full = true;
  }
  world_.later(duration, [this, id] {
    world_.node(id).disk->faults().set_free_bytes(~std::uint64_t{0});
    if (!has_stopped_) world_.node(id).disk_weather->is_full = false;
  });
}

void Nemesis::isolate(NodeId id, Duration duration) {
  block_between(std::uint64_t{1} << (id.value - 1), NodeId{});
  world_.later(duration, [this, id] {
    for (const NodeId other : world_.ids()) {
      if (other != id && !has_stopped_) world_.network().heal(id, other);
    }
  });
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

void Nemesis::change_release(NodeId id, bool is_old, Duration downtime) {
  if (is_old && world_.subject().upgrades_one_way) return;
  world_.install_release(id, is_old);
  start_later(id, downtime);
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

// The nodes come back one after the other, so that some election lacks the node with the most.
void Nemesis::put_back(const Action& action, NodeId id) {
  if (world_.node(id).is_lost) return;
  const std::vector<NodeId> ids = world_.ids();
  const auto is_old_copy = [&](NodeId other) { return world_.node(other).is_old_copy; };
  const bool may_be_older = operator_.can_lose(id) && std::ranges::none_of(ids, is_old_copy);
  const bool restarts_all = action.other.value % 2 == 1;
  Duration delay = milliseconds(action.amount);
  for (std::size_t place = 0; place < ids.size(); ++place) {
    const NodeId each = ids[(id.value - 1 + place) % ids.size()];
    if (each != id && (!restarts_all || world_.node(each).is_lost)) continue;
    if (world_.is_up(each)) world_.crash(each);
    if (each == id || action.other.value % 3 == 0)
      world_.put_back(each, each == id && may_be_older);
    start_later(each, delay);
    delay += milliseconds(action.amount);
  }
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
    node.machine_faults.clear();
    if (node.process) node.process->fail_allocation_after(std::nullopt);
    node.disk->faults().set_full(false);
    node.disk->faults().set_free_bytes(~std::uint64_t{0});
    node.disk->faults().forget();
    node.clock.run_right(world_.now());
    world_.install_release(id, false);
  }
}

}  // namespace raft::sim
