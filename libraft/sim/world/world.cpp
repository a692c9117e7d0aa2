#include "sim/world/world.hpp"

#include <algorithm>
#include <new>
#include <utility>

#include "sim/faults/releases.hpp"
#include "sim/world/digest.hpp"
#include "storage/snapshot_format.hpp"
#include "util/assert.hpp"

namespace raft::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

}  // namespace

Node::Node(NodeId node, InstanceId fresh_instance, Clock own_clock)
    : id(node), instance(fresh_instance), address(address_of(node)), clock(own_clock) {}
Node::~Node() = default;

World::World(const Profile& profile, const Subject& subject, Trace& trace, Effects& effects,
             Comparison* comparison)
    : profile_(profile),
      subject_(subject),
      trace_(trace),
      effects_(effects),
      comparison_(comparison),
      events_(profile.seed * 16 + 1),
      network_(events_, trace, effects, profile.seed * 16 + 2),
      disk_random_(profile.seed * 16 + 3),
      jobs_{core::Random(profile.seed * 16 + 4)},
      node_random_(profile.seed * 16 + 5) {
  for (std::uint64_t group = 0; group < profile.groups; ++group) judged_[GroupId{group}];
  shared_disk_->is_shared = true;
  trace_.tell_time_by(events_);
}

World::~World() {
  is_ending_ = true;
  for (auto& [id, node] : nodes_) {
    node->disk->faults().power_off();
    node->process.reset();
    node->postponed.clear();
  }
  events_.clear();
}

// --- time ---

void World::on_node(NodeId id, Duration delay, Events::Function function) {
  on_node(id, nodes_.at(id)->lives, delay, std::move(function));
}

void World::on_node(NodeId id, std::uint64_t life, Duration delay, Events::Function function,
                    Thread thread) {
  if (is_ending_) return;
  events_.after(delay, [this, id, life, thread, function = std::move(function)]() mutable {
    run_on(id, life, function, thread);
  });
}

void World::run_on(NodeId id, std::uint64_t life, Events::Function& function, Thread thread) {
  Node& node = *nodes_.at(id);
  if (!node.process || node.lives != life) return;
  if (node.paused_until > now()) {
    effects_.hit(Fault::pause);
    if (node.paused_until == Duration::max()) {
      return node.postponed.push_back(
          [this, id, life, thread, function = std::move(function)]() mutable {
            run_on(id, life, function, thread);
          });
    }
    return on_node(id, life, node.paused_until - now(), std::move(function), thread);
  }
  if (thread == Thread::other) {
    function();
    if (node.process && node.lives == life) crash_if_powerless(node);
    return;
  }
  if (node.held_until > now()) {
    effects_.hit(Fault::blocking_sync);
    return on_node(id, life, node.held_until - now(), std::move(function));
  }
  charge(node, function);
  // The call may have ended the process.
  if (!node.process || node.lives != life) return;
  crash_if_powerless(node);
  if (!node.process) return;
  // The result of a write is an event of its own, before the turn.
  judge_failures(node);
  // The turn waits for the sync that blocks the loop.
  if (node.held_until > now()) return on_node(id, life, node.held_until - now(), [] {});
  take_turn(node);
}

/// Advances the time by what syncs and applies on this thread take. A failed allocation that the
/// library does not catch ends the process.
template <class Call>
void World::charge(Node& node, Call&& call) {
  const std::uint64_t life = node.lives;
  const std::uint64_t syncs_before = node.disk->faults().syncs();
  const std::uint64_t applies_before = node.process->applied();
  try {
    call();
  } catch (const std::bad_alloc&) {
    if (!node.process->has_lacked_memory()) throw;
    happened(node.id, "dies for lack of memory");
    return crash(node.id);
  }
  if (!profile_.has(Fault::blocking_sync) || !node.process || node.lives != life) return;
  for (std::uint64_t sync = syncs_before; sync < node.disk->faults().syncs(); ++sync) {
    const Duration begun = std::max(node.held_until, now());
    node.held_until = begun + node.disk_weather->latency(begun, disk_random_, effects_);
  }
  if (node.last_start == now()) node.starts_until = node.held_until;
  const std::uint64_t applies = node.process->applied() - applies_before;
  if (applies == 0) return;
  const Duration each = microseconds(jobs_.random.between(1, 300));
  node.held_until = std::max(node.held_until, now()) + each * static_cast<std::int64_t>(applies);
}

void World::run_next() {
  ++steps_;
  events_.run_next();
  // The first violation ends the run, in whichever group it is.
  for (const auto& [group, judged] : judged_) {
    const auto& violation = judged.checkers.violation();
    if (!violation || group == GroupId{}) continue;
    checkers().violated(violation->invariant, "group " + to_string(group) + ": " + violation->what);
  }
  if (steps_ == steps_max) checkers().violated("endless", "the run does not end");
}

void World::run_for(Duration duration) {
  const Duration end = now() + duration;
  while (!checkers().violation() && !events_.empty() && events_.next() <= end) run_next();
  if (!checkers().violation()) events_.advance_to(end);
}

bool World::run_until(const std::function<bool()>& is_so, Duration at_most) {
  const Duration end = now() + at_most;
  while (!is_so()) {
    if (checkers().violation() || now() >= end) return false;
    run_for(milliseconds(10));
  }
  return !checkers().violation();
}

void World::take_turn(Node& node) {
  Process& process = *node.process;
  if (!process.turn_is_late && profile_.late_turns > 0 &&
      node_random_.between(0, 1000) < profile_.late_turns) {
    process.turn_is_late = true;
    const Duration delay = microseconds(node_random_.between(0, 300));
    on_node(node.id, delay, [&process] { process.turn_is_late = false; });
  }
  if (!process.turn_is_late) charge(node, [&process] { process.turn(); });
  if (!node.process) return;
  crash_if_powerless(node);
  if (node.process) judge_failures(node);
}

/// The power went off at a drawn boundary between two storage calls.
void World::crash_if_powerless(Node& node) {
  if (node.disk->faults().is_powered()) return;
  effects_.hit(Fault::crash_loop);
  crash(node.id);
}

// --- nodes ---

NodeId World::add() {
  const NodeId id{nodes_.size() + 1};
  const Duration origin = seconds(node_random_.between(1, 100'000));
  std::int64_t permille = 1000;
  if (profile_.drift_permille > 0) {
    const auto drift = static_cast<std::uint64_t>(profile_.drift_permille);
    permille +=
        static_cast<std::int64_t>(node_random_.between(0, 2 * drift + 1)) - profile_.drift_permille;
  }
  const auto made =
      nodes_.emplace(id, std::make_unique<Node>(id, fresh_instance(), Clock(origin, permille)));
  if (profile_.has(Fault::upgrade)) {
    // A lone founder must be old, or no old node could join it. Of several founders, one suffices.
    const bool must_be_old = id.value == (profile_.has_initial_members ? profile_.nodes : 1);
    const std::uint64_t old_percent = id.value <= profile_.nodes ? 75 : 30;
    if (must_be_old || node_random_.between(0, 100) < old_percent) {
      made.first->second->old_since = Duration{0};
    }
  }
  if (profile_.has(Fault::dates)) {
    const std::uint64_t days = core::Random(seed_for(id, 0, {})).between(0, 7300);
    made.first->second->wall.offset = std::chrono::days(days) - std::chrono::days(3650);
  }
  if (profile_.has(Fault::shared_disk)) made.first->second->disk_weather = shared_disk_;
  return id;
}

void World::start(NodeId id, const Founding& founding) {
  Node& node = *nodes_.at(id);
  RAFT_ASSERT(node.process == nullptr);
  ++node.lives;
  node.failures.clear();
  node.told_of = founding.join;
  node.disk->faults().begin_life();
  node.machine_faults.has_failed = false;
  node.process = std::make_unique<Process>(*this, node);
  trace_.event(id, "starts", {node.lives});
  const Result<void> started = node.process->start(founding);
  if (node.disk->faults().is_powered()) {
    judge_start(node, started);
    if (!started) return end_in_order(node);
  }
  if (!node.disk->faults().is_powered()) {
    effects_.hit(Fault::crash_loop);
    return crash(id);
  }
  take_turn(node);
  if (node.process) schedule_tick(id, true);
}

// The first tick of a life stands for all its timers.
void World::schedule_tick(NodeId id, bool is_first) {
  const Duration own = profile_.group.timing.tick;
  const Duration tick = nodes_.at(id)->clock.in_truth(own);
  const Duration late = microseconds(node_random_.between(0, 1000));
  on_node(id, tick + late, [this, id, is_off = is_first && tick != own] {
    Node& node = *nodes_.at(id);
    if (is_off) effects_.hit(Fault::drift);
    if (node.ticks_after_jump > 0 && --node.ticks_after_jump == 0) {
      effects_.hit(Fault::clock_jump);
    }
    node.process->tick();
    const bool may_close = node.disk->faults().is_powered() && node.process->host().may_close();
    if (may_close && !(is_in_use && is_in_use(id))) return stop(id);
    schedule_tick(id, false);
  });
}

void World::crash(NodeId id) {
  Node& node = *nodes_.at(id);
  trace_.event(id, "crashes", {node.lives});
  effects_.hit(Fault::crash);
  meets_phases(id, "crash");
  ++node.host_boots;
  node.disk->faults().power_off();
  for (auto& [group, store] : node.stores) store.power_off();
  end_life(node);
  const std::size_t lost = node.disk->power_on(disk_random_);
  bool store_lost = false;
  for (auto& [group, store] : node.stores) store_lost |= store.power_on();
  for (const auto& [group, judged] : judged_) {
    store_lost |= node.points[group].power_cut(disk_random_);
  }
  if (lost > 0 || store_lost) effects_.hit(Fault::unsynced_loss);
  if (store_lost) ++totals_.stores_set_back;
  node.ledger.lost(lost);
  node.ledger.synced();
  check_files(node);
}

// The destructors of the process must not reach the disk, as those of a killed process do not run.
void World::kill(NodeId id) {
  Node& node = *nodes_.at(id);
  trace_.event(id, "is killed", {node.lives});
  node.disk->faults().power_off();
  for (auto& [group, store] : node.stores) store.left = store.folder->after_kill();
  end_life(node);
  node.disk->faults().power_on();
  for (auto& [group, store] : node.stores) store.power_on();
  keep_writes(node);
}

void World::check_files(const Node& node) {
  if (node.is_lost || node.has_rotten_file) return;
  const SimulatedFiles& files = node.disk->files();
  node.disk->faults().set_observed(true);
  for (const std::string& name : files.names()) {
    for (auto& [group, judged] : judged_) {
      const auto parsed = storage::parse_snapshot_name(name, group);
      if (!parsed || parsed->kind != storage::SnapshotName::Kind::complete) continue;
      const auto found = storage::verify_snapshot(files, name);
      judged.checkers.snapshot_file(node.id, found ? std::optional(*found) : std::nullopt,
                                    *files.look_at(name));
    }
  }
  node.disk->faults().set_observed(false);
}

void World::stop(NodeId id) {
  Node& node = *nodes_.at(id);
  trace_.event(id, "stops", {node.lives});
  effects_.hit(Fault::stop);
  meets_phases(id, "stop");
  if (node.lives % 3 == 0) ++node.host_boots;
  node.process->stop();
  end_in_order(node);
}

void World::end_in_order(Node& node) {
  end_life(node);
  keep_writes(node);
}

// The engine, when it is opened again, writes what the operating system has kept; but not what a
// sync that lied has reported as written.
void World::keep_writes(Node& node) {
  const bool is_written =
      node.disk->engine().write({}, true) && !node.disk->engine().do_syncs_lie();
  if (!is_written) node.ledger.lost(node.disk->power_on(disk_random_));
  node.ledger.synced();
  node.disk->faults().power_on();
}

void World::wind_down(NodeId id, Duration grace) {
  trace_.event(id, "winds down");
  on_node(id, Duration{0}, [this, id, grace] {
    const Node& node = *nodes_.at(id);
    node.process->wind_down(grace);
  });
}

void World::count(const Node& node, Totals& totals) const {
  for (const auto& [group, judged] : judged_) {
    const replica::Replica* one = replica(node.id, group);
    if (one == nullptr) continue;
    const Counters counters = one->status().counters;
    totals.elections += counters.elections_won;
    totals.snapshots_installed += counters.snapshots_installed;
    totals.lease_reads += counters.lease_reads;
  }
}

World::Totals World::totals() const {
  Totals totals = totals_;
  for (const auto& [id, node] : nodes_) count(*node, totals);
  return totals;
}

void World::end_life(Node& node) {
  count(node, totals_);
  for (auto& [group, judged] : judged_) {
    if (replica(node.id, group) != nullptr) judged.checkers.life_ended(node.id);
    if (timeline != nullptr) timeline->saw(now(), node.id, group, {});
  }
  node.process.reset();
  node.new_failures.clear();
  resume(node.id);
  node.held_until = node.starts_until = Duration{0};
  node.ticks_after_jump = 0;
  if (life_ended) life_ended(node.id);
}

void World::pause(NodeId id, Duration duration) {
  trace_.event(id, "pauses", {static_cast<std::uint64_t>(duration.count())});
  // Overlapping pauses end with the later one, since timers were postponed to it.
  Node& node = *nodes_.at(id);
  node.paused_until = std::max(node.paused_until, now() + duration);
}

void World::resume(NodeId id) {
  Node& node = *nodes_.at(id);
  node.paused_until = Duration{0};
  for (Events::Function& event : std::exchange(node.postponed, {})) later({}, std::move(event));
}

void World::cut_off(NodeId id) {
  for (const NodeId other : ids()) {
    if (other == id) continue;
    network_.block(id, other);
    network_.block(other, id);
  }
}

void World::jump_clock(NodeId id, Duration by) {
  Node& node = *nodes_.at(id);
  node.clock.jump(now(), by);
  node.jumps.push_back({now(), by});
  node.ticks_after_jump = is_up(id) ? 2 : 0;
}

void World::pass_outage(Duration length) {
  RAFT_ASSERT(up().empty());
  trace_.event({}, "outage", {static_cast<std::uint64_t>(length.count())});
  outages_.push_back({now(), length});
  for (const NodeId id : ids()) jump_clock(id, length);
}

// If all electing voters step ahead, sessions below library version 5 expire early, and the
// clients' checks would fail. So all steps of a run stay below a session's lifetime.
void World::step_date(NodeId id, Duration by) {
  if (by > date_steps_left_) return;
  date_steps_left_ -= std::max(by, Duration{0});
  WallClock& wall = nodes_.at(id)->wall;
  wall.offset += by;
  wall.steps.push_back({now(), by});
  effects_.hit(Fault::dates);
}

void World::move(const std::vector<NodeId>& movers, bool swaps) {
  const std::string first = nodes_.at(movers.front())->address;
  for (std::size_t i = 0; i < movers.size(); ++i) {
    RAFT_ASSERT(!is_up(movers[i]));
    Node& node = *nodes_.at(movers[i]);
    const bool is_last = i + 1 == movers.size();
    if (swaps && movers.size() > 1) {
      node.address = is_last ? first : nodes_.at(movers[i + 1])->address;
    } else {
      node.address = "n" + to_string(node.id) + ":" + std::to_string(++last_port_);
    }
    trace_.event(node.id, "moves", {}, [&] { return "to " + node.address; });
    const Member* member = checkers().membership().membership->find(node.id);
    if (member != nullptr && member->address != node.address) effects_.hit(Fault::move);
  }
}

void World::install_release(NodeId id, bool is_old) {
  Node& node = *nodes_.at(id);
  if (node.old_since.has_value() == is_old) return;
  if (is_up(id)) stop(id);
  trace_.event(id, is_old ? "is downgraded" : "is upgraded");
  effects_.hit(Fault::upgrade);
  node.old_since = is_old ? std::optional(now()) : std::nullopt;
}

ClusterVersion World::release_of(const Node& node) const {
  return node.old_since ? earlier_release(subject_, profile_) : newer_release(subject_);
}

bool World::is_up(NodeId id) const {
  const auto found = nodes_.find(id);
  return found != nodes_.end() && found->second->process != nullptr;
}

bool World::works(NodeId id, GroupId group) const {
  return replica(id, group) != nullptr && !nodes_.at(id)->failures.contains(group);
}

replica::Replica* World::replica(NodeId id, GroupId group) {
  GroupLife* const life = is_up(id) ? nodes_.at(id)->process->group(group) : nullptr;
  return life == nullptr ? nullptr : life->replica();
}

const replica::Replica* World::replica(NodeId id, GroupId group) const {
  return const_cast<World*>(this)->replica(id, group);
}

std::vector<GroupId> World::groups() const {
  std::vector<GroupId> groups;
  for (const auto& [group, judged] : judged_) groups.push_back(group);
  return groups;
}

std::vector<NodeId> World::ids() const {
  std::vector<NodeId> ids;
  for (const auto& [id, node] : nodes_) ids.push_back(id);
  return ids;
}

std::vector<NodeId> World::up() const {
  std::vector<NodeId> ids;
  for (const auto& [id, node] : nodes_) {
    if (node->process) ids.push_back(id);
  }
  return ids;
}

NodeId World::leader(GroupId group) const {
  const Checkers& checkers = this->checkers(group);
  const NodeId newest = checkers.newest_leader();
  if (!newest || !works(newest, group)) return {};
  const core::Core& core = replica(newest, group)->core();
  return core.is_leader() && core.term() == checkers.newest_term() ? newest : NodeId{};
}

std::optional<Index> World::executed_at(BytesView command, GroupId group) const {
  const Executions& executions = judged_.at(group).executions;
  const auto found = executions.find(digest_of(command));
  if (found == executions.end()) return std::nullopt;
  return found->second;
}

void World::saw_flaw(GroupId group, bool is_copy) {
  judged_.at(group).has_had_flaw = true;
  judged_.at(group).has_copied_flaw |= is_copy;
}

// --- reports ---

void World::violated(GroupId group, const char* invariant, const std::string& what) {
  checkers(group).violated(invariant, what);
}

void World::happened(NodeId id, const std::string& what) {
  trace_.event(id, what);
  mark(id, what.c_str());
  effects_.reach(what);
}

void World::meets_phases(NodeId id, const std::string& event) {
  if (!is_up(id)) return;
  Phases phases;
  for (const auto& [group, judged] : judged_) {
    if (const GroupLife* life = nodes_.at(id)->process->group(group)) phases |= life->phases();
  }
  for (std::size_t at = 0; phases.any() && at < phase_count; ++at) {
    if (phases[at]) effects_.reach(event + " while " + phase_names.at(at));
  }
}

void World::mark(NodeId id, const char* text) {
  if (timeline != nullptr) timeline->mark(now(), id, text);
}

void World::entered(NodeId id, GroupId group, Phase phase) {
  effects_.reach(to_string(phase));
  for (const PhaseListener& listener : phase_listeners_) listener(id, group, phase);
}

std::uint64_t World::seed_for(NodeId id, std::uint64_t life, GroupId group) const {
  return profile_.seed * 1000 + id.value * 100 + life + (group.value << 32);
}

}  // namespace raft::sim
