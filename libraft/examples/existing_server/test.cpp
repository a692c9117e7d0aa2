// Runs the machine under random faults. The cluster throws if the replicas differ.
#include <iostream>
#include <libraft/test_cluster.hpp>
#include <random>
#include <stdexcept>

#include "machine.hpp"

int main() try {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    std::mt19937_64 random(seed);
    const auto new_machine = [&random] {
      const Settings settings{.reserved_keys = random() % 9, .write_bytes_max = random() % 30};
      return std::make_unique<Machine>(settings);
    };
    const raft::sim::Subject subject{.machine = new_machine, .machine_version = Machine::version};
    raft::sim::TestCluster cluster(subject, seed);
    cluster.start_faults();
    for (int count = 1; count <= 100; ++count) {
      cluster.run_for(std::chrono::milliseconds(100));
      const std::string add = "add key-" + std::to_string(cluster.draw(0, 5)) + " 1 700";
      try {
        cluster.node({cluster.draw(1, 4)}).execute(count % 7 == 0 ? "expire" : add);
      } catch (const raft::Failure&) {  // The node is down or cut off.
      }
    }
    cluster.stop_faults();
    // Replicas that refuse every command would agree too.
    const std::string reply = cluster.node({1}).execute("add last 5 700");
    if (reply != "5") throw std::runtime_error("a healthy cluster replies " + reply);
    cluster.run_for(std::chrono::seconds(1));
    const auto last = [&cluster] { return cluster.machine<Machine>({1}).store.get("last"); };
    if (cluster.node({1}).read(last) != "none") throw std::runtime_error("a counter stays");
    cluster.await_agreement();
    cluster.finish();
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
