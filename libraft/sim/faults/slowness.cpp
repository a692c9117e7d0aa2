#include "sim/faults/slowness.hpp"

#include <array>
#include <chrono>

#include "sim/world/world.hpp"

namespace raft::sim {
namespace {

struct SlownessRow {
  const char* name;
  Fault fault;
  // Bounds on how long one slow operation takes (Slowness::each), in percent of an election
  // timeout.
  std::uint64_t least;
  std::uint64_t most;
};

const SlownessRow& row_of(Slowness::Kind kind) {
  static constexpr std::array<SlownessRow, static_cast<std::size_t>(Slowness::Kind::count_)> rows =
      {{{"syncs", Fault::slow_disk, 25, 35},
        {"commands", Fault::machine_hang, 2, 8},
        {"pauses", Fault::machine_hang, 50, 250},
        {"captures", Fault::machine_hang, 150, 600},
        {"reads", Fault::machine_hang, 20, 600},
        {"hang", Fault::machine_hang, 0, 0},
        {"links", Fault::slow_link, 60, 200}}};
  return rows.at(static_cast<std::size_t>(kind));
}

void limit_links(World& world, NodeId from, std::uint64_t bytes_per_second) {
  for (const NodeId to : world.ids()) {
    if (to != from) world.network().limit(from, to, bytes_per_second);
  }
}

}  // namespace

const char* to_string(Slowness::Kind kind) { return row_of(kind).name; }

Fault fault_of(Slowness::Kind kind) { return row_of(kind).fault; }

Slowness draw_slowness(Slowness::Kind kind, Duration election_timeout, core::Random& random) {
  const std::uint64_t hundredths = random.between(row_of(kind).least, row_of(kind).most + 1);
  return {kind, election_timeout / 100 * static_cast<Duration::rep>(hundredths)};
}

void slow_down(World& world, NodeId id, const Slowness& slowness, Duration duration) {
  using Kind = Slowness::Kind;
  constexpr std::uint64_t slow_permille = 700;
  constexpr std::uint64_t commands_per_pause = 20;
  const Duration each = slowness.each / 100 * static_cast<Duration::rep>(100 - id.value % 4 * 3);
  Node& node = world.node(id);
  MachineFaults& machine = node.machine_faults;
  switch (slowness.kind) {
    case Kind::syncs:
      node.disk_weather->slow = slow_permille;
      node.disk_weather->slow_latency = each;
      return world.later(duration, [weather = node.disk_weather] {
        weather->slow = 0;
        weather->slow_latency = {};
      });
    case Kind::links:
      limit_links(world, id,
                  static_cast<std::uint64_t>(std::chrono::seconds(Slowness::link_bytes) / each));
      return world.later(duration, [&world, id] { limit_links(world, id, 0); });
    case Kind::hang:
      machine.hung_until = world.now() + duration;
      return;
    default:
      machine.slow_until = world.now() + duration;
      machine.costs = {};
  }
  if (slowness.kind == Kind::captures) {
    machine.costs.capture = each;
  } else if (slowness.kind == Kind::reads) {
    machine.costs.read = each;
  } else {
    machine.costs.command = each;
    if (slowness.kind == Kind::pauses) machine.costs.of_every = commands_per_pause;
  }
}

}  // namespace raft::sim
