// Puts the counters, with their real disk map, through power cuts, full disks and partitions.
//
//   simulate_map          two hundred seeds
//   simulate_map 1..20    seeds 1 to 20
#include <libraft/sim.hpp>

#include "map_counters.hpp"

int main(int argc, char** argv) {
  raft::sim::Subject counters;
  counters.durable_machine = [](const std::string& folder) {
    return std::make_unique<MapCounters>(folder);
  };
  counters.fills_disk = true;
  counters.tears_appends = true;
  counters.command = [](const raft::sim::Draw& draw, std::uint64_t) {
    const std::string name = draw(0, 20) == 0 ? "" : "counter-" + std::to_string(draw(0, 8));
    return draw(0, 4) == 0 ? "del " + name : "add " + name + " " + std::to_string(draw(1, 100));
  };
  raft::sim::Options options;
  options.nodes = 3;
  options.operations = 200;
  return raft::sim::simulate(counters, argc, argv, options);
}
