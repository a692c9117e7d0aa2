// Runs fleets without the rest of a seed, and shows that their checks see a reused group id.
#include <catch2/catch.hpp>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>

#include "maintenance/maintenance.hpp"
#include "tests/simulation/sim/calm_cluster.hpp"

namespace raft::sim::fleet_cases {

using maintenance::Barrier;

struct Fleets : Registered {
  /// Returns the run's report, or nothing.
  std::string run(std::uint64_t seed, Barrier barrier) {
    Profile profile = profile_of(3, seed);
    profile.allowed = Options::every_fault();
    profile.late_turns = seed % 3 * 100;
    const auto cluster = std::make_unique<Cluster>(profile, subject);
    cluster->world.jobs().are_prompt = true;
    core::Random random(~seed);
    maintenance::replace_directories(cluster->world, random, barrier);
    for (const std::string& situation : cluster->effects.reached()) ++reached[situation];
    const auto& found = cluster->world.checkers().violation();
    return found ? found->invariant + ": " + found->what : std::string();
  }

  void check_runs(std::uint64_t first, std::uint64_t count) {
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
      INFO("seed " << seed);
      CHECK(run(seed, Barrier::all_nodes) == "");
    }
    CHECK(reached["maintenance: a group is deleted during a fault"] > 0);
    CHECK(reached["maintenance: a group is erased everywhere"] > 0);
  }

  std::map<std::string, std::uint64_t> reached;
};

TEST_CASE("programs that delete groups during faults get no report", "[sim][fleet]") {
  Fleets().check_runs(1, 40);
}

// Without a barrier, the old leader fills a node that waits for the new bootstrap. With a barrier
// among the running nodes, one that was down brings its replica into the new group.
TEST_CASE("a program that reuses an id without waiting for every node is reported",
          "[sim][fleet]") {
  const Barrier barrier = GENERATE(Barrier::none, Barrier::running_nodes);
  Fleets fleets;
  bool mixes_groups = false;
  for (std::uint64_t seed = 1; seed <= 1000 && !mixes_groups; ++seed) {
    mixes_groups = fleets.run(seed, barrier).ends_with("is of another group with this id");
  }
  CHECK(mixes_groups);
}

TEST_CASE("2000 fleets from the seed FIRST_SEED on", "[.][campaign]") {
  const char* const first = std::getenv("FIRST_SEED");
  REQUIRE(first != nullptr);
  Fleets fleets;
  fleets.check_runs(std::stoull(first), 2000);
  for (const auto& [situation, runs] : fleets.reached)
    std::cout << runs << '\t' << situation << '\n';
}

}  // namespace raft::sim::fleet_cases
