// Puts the counters, with their real RocksDB, through power cuts, restores and partitions.
//
//   simulate_rocksdb          two hundred seeds
//   simulate_rocksdb 1..20    seeds 1 to 20
#include <libraft/sim.hpp>

#include "rocksdb_counters.hpp"

int main(int argc, char** argv) {
  raft::sim::Subject counters;
  counters.durable_machine = [](const std::string& folder) {
    return std::make_unique<Counters>(folder);
  };
  // The commands include deletions, to expose a restore that wrongly keeps old keys.
  counters.command = [](const raft::sim::Draw& draw, std::uint64_t) {
    const std::string name = "counter-" + std::to_string(draw(0, 8));
    return draw(0, 4) == 0 ? "del " + name : "add " + name + " " + std::to_string(draw(1, 100));
  };
  raft::sim::Options options;
  options.nodes = 3;
  options.operations = 200;
  return raft::sim::simulate(counters, argc, argv, options);
}
