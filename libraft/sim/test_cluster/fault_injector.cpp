#include "sim/test_cluster/fault_injector.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace raft::sim {

void FaultInjector::start(const RandomFaults& kinds) {
  stop();
  if (kinds.network) {
    strikes_ = {&FaultInjector::cut_links, &FaultInjector::cut_links,
                &FaultInjector::spoil_packets};
  }
  if (kinds.crashes) strikes_.insert(strikes_.end(), 2, &FaultInjector::crash);
  if (kinds.pauses) strikes_.insert(strikes_.end(), 2, &FaultInjector::pause);
  if (kinds.slow_disks) strikes_.push_back(&FaultInjector::slow_disk);
  world_.jobs().are_prompt = !kinds.slow_disks;
  // Inject the first fault early, since a short test may last only tens of simulated milliseconds.
  const Duration soon = std::chrono::milliseconds(1 << random_.between(0, 7));
  if (!strikes_.empty()) repeat(&FaultInjector::strike, soon);
  // If other faults are enabled, force snapshots for only half of the seeds, because compaction can
  // hide bugs. For example, an application that tails the log may wrongly skip a command. After a
  // compaction it copies the whole state instead, which hides the omission.
  core::Random coin(world_.profile().seed * 16 + 13);
  const bool takes_snapshots = kinds.snapshots && (strikes_.empty() || is_heads(coin));
  if (takes_snapshots) repeat(&FaultInjector::take_snapshots, 8 * soon);
}

void FaultInjector::stop() {
  ++stops_;
  strikes_.clear();
  world_.jobs().are_prompt = true;
  while (!active_.empty()) end(active_.begin()->first);
}

void FaultInjector::repeat(void (FaultInjector::*action)(), Duration pause_max) {
  world_.later(draw_between(random_, Duration{0}, pause_max), [this, action, stops = stops_] {
    if (stops != stops_) return;
    (this->*action)();
    repeat(action, std::chrono::seconds(2));
  });
}

void FaultInjector::take_snapshots() {
  std::set<NodeId> chosen;
  for (const NodeId id : world_.ids()) {
    const bool serves = controls_.state(id) == Controls::State::running && world_.works(id);
    if (!serves || is_heads(random_)) continue;
    chosen.insert(id);
    controls_.take_snapshot(id, [](const Result<void>&) {});
  }
  if (!chosen.empty()) story_.fault({}, "snapshot and compaction on " + names_of(chosen));
}

// Injects one random fault. Its duration is drawn on a logarithmic scale, because some bugs need a
// short fault and others need one that outlasts a lease or a deadline.
void FaultInjector::strike() {
  const NodeId leader = world_.leader();
  const NodeId id = leader && is_heads(random_) ? leader : any_node();
  const Strike kind = strikes_[random_.between(0, strikes_.size())];
  const Duration shortest = std::chrono::microseconds(10'000 << random_.between(0, 10));
  const Duration length = draw_between(random_, shortest, 2 * shortest);
  const Cause cause = ++last_cause_;
  active_[cause] = (this->*kind)(id, cause);
  world_.later(std::min<Duration>(length, std::chrono::seconds(10)), [this, cause] { end(cause); });
}

void FaultInjector::end(Cause cause) {
  const auto ended = active_.extract(cause);
  if (!ended) return;
  if (ended.mapped()) ended.mapped()();
  controls_.undo(cause);
}

NodeId FaultInjector::any_node() { return NodeId{random_.between(0, world_.ids().size()) + 1}; }

// --- the faults ---

FaultInjector::Ending FaultInjector::cut_links(NodeId id, Cause cause) {
  Controls::Cut cut{{id}};
  const NodeId other = any_node();
  switch (random_.between(0, 6)) {
    case 0:
      cut.is_one_way = true;
      break;
    case 1:
      if (other != id) cut.other_side = {other};
      break;
    case 2:
      cut.side.insert(other);
      break;
    default:
      break;
  }
  controls_.cut(std::move(cut), cause);
  return {};
}

FaultInjector::Ending FaultInjector::spoil_packets(NodeId, Cause cause) {
  controls_.tell({}, cause, "bad network");
  NetworkWeather weather;
  // Packet loss, duplication and reordering are not injected, because TCP turns them into delays.
  weather.delay = random_.between(0, 300);
  weather.reset = random_.between(0, 20);
  weather.half_open = random_.between(0, 500);
  world_.network().set_weather(weather);
  return [this] { world_.network().set_weather({}); };
}

FaultInjector::Ending FaultInjector::crash(NodeId id, Cause cause) {
  const std::uint64_t kind = random_.between(0, 10);
  for (const NodeId each : kind == 0 ? world_.ids() : std::vector{id}) {
    if (controls_.state(each) != Controls::State::running) continue;
    kind < 5 ? controls_.cut_power(each, cause) : controls_.kill(each, cause);
  }
  return {};
}

FaultInjector::Ending FaultInjector::pause(NodeId id, Cause cause) {
  if (controls_.state(id) == Controls::State::running) controls_.pause(id, cause);
  return {};
}

FaultInjector::Ending FaultInjector::slow_disk(NodeId id, Cause cause) {
  controls_.tell(id, cause, "slow disk");
  DiskWeather& weather = *world_.node(id).disk_weather;
  weather.slow = random_.between(100, 1000);
  return [&weather] { weather.clear(); };
}

}  // namespace raft::sim
