// What seeds draw, where faults strike, and the checks of state machines, calls and lasting faults.
#include <catch2/catch.hpp>
#include <set>
#include <sstream>
#include <string>
#include <utility>

#include "scenarios/scenarios.hpp"
#include "sim/machine/register_machine.hpp"
#include "sim/run/script.hpp"
#include "tests/simulation/sim/calm_cluster.hpp"

namespace raft::sim::swarm_cases {
namespace {

using namespace std::chrono_literals;

}  // namespace

TEST_CASE("any two faults meet, and every fault meets every size of cluster", "[sim][swarm]") {
  Options options;
  options.draws_nodes = true;
  std::set<std::pair<Fault, Fault>> pairs;
  std::set<std::pair<Fault, std::uint64_t>> sizes;
  std::set<Fault> with_groups;
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    const Profile profile = draw_profile(seed, options);
    for (const Fault fault : profile.faults) {
      for (const Fault other : profile.faults) pairs.emplace(fault, other);
      sizes.emplace(fault, profile.nodes);
      if (profile.groups > 1) with_groups.insert(fault);
    }
  }
  const std::size_t faults = options.faults.size();
  CHECK(pairs.size() == faults * faults);
  CHECK(sizes.size() == faults * 7);
  CHECK(with_groups.size() == faults);
}

TEST_CASE("a run has only the faults that its options name", "[sim][swarm]") {
  Options options;
  options.operations = 100;
  // A partition breaks connections.
  options.faults = GENERATE(std::set<Fault>{}, std::set<Fault>{Fault::partition, Fault::reset});
  for (std::uint64_t seed = 1; seed <= 15; ++seed) {
    std::ostringstream trace;
    options.trace = &trace;
    const Summary summary = run(seed, options, register_subject());
    CAPTURE(seed);
    CHECK(summary.violations.empty());
    for (const auto& hit : summary.hits) CHECK(options.faults.contains(hit.first));
    for (const char* const event : {" crashes", " stops", " pauses", " is abandoned"}) {
      CHECK(trace.str().find(event) == std::string::npos);
    }
  }
}

TEST_CASE("an aimed action waits for its phase", "[sim][swarm]") {
  const std::string head = "seed 1\nnodes 3\noperations 100\nfaults\n";
  const std::string aimed = "0.100000 crash 0 0 50 when transferring\n";
  CHECK(to_string(script_from(head + aimed).value()) == head + aimed);
  CHECK_FALSE(script_from(head + "0.100000 crash 0 0 50 when dreaming\n"));
  const Summary summary =
      replay(head + aimed + "1.000000 transfer 0 0 0\n", {}, register_subject()).value();
  CHECK(summary.violations.empty());
  CHECK(summary.reached.contains("crash while transferring"));
  CHECK(summary.hits.at(Fault::aimed) == 1);
}

TEST_CASE("a call that the contract forbids is found out", "[sim][swarm]") {
  CalmCluster cluster;
  Node& node = cluster.world.node(NodeId{1});
  node.machine_faults.full_until = cluster.world.now() + 1h;
  RegisterMachine inner(2);

  SECTION("after a torn restore") {
    FaultyMachine faulty(inner, cluster.world, node, {});
    REQUIRE(faulty.port().restore(*snapshot_of({})).code() == Errc::storage_full);
    REQUIRE(cluster.violation().empty());
    faulty.is_read();
    CHECK(cluster.violation() ==
          "contract: node 1 calls a read function after a restore has failed halfway");
  }
  SECTION("after a commit without space") {
    FlushPoints points;
    FlushedMachine store(inner, points, 1, [](Index, std::uint64_t) {});
    FaultyMachine faulty(store, cluster.world, node, {});
    auto& port = dynamic_cast<DurableStateMachine&>(faulty.port());
    const std::vector<MetaRecord> records = {{"key", "value"}};
    REQUIRE(port.commit(Index{1}, records).code() == Errc::storage_full);
    faulty.is_read();
    REQUIRE(cluster.violation().empty());
    SECTION("a capture") {
      port.capture();
      CHECK(cluster.violation() == "contract: node 1 calls capture while a commit waits for space");
    }
    SECTION("fewer records") {
      static_cast<void>(port.commit(Index{1}, {}));
      CHECK(cluster.violation() == "contract: node 1 repeats a commit without all of its records");
    }
  }
}

TEST_CASE("a snapshot carries a wrong state to another machine", "[sim][swarm]") {
  CalmCluster cluster;
  const auto machine_of = [&](std::uint64_t id) -> ObservedMachine& {
    return cluster.world.node(NodeId{id}).process->group({})->observed();
  };
  const auto digest = [&](std::uint64_t id) {
    return read_all(*machine_of(id).capture_for_digest()).value();
  };
  damage_state(cluster.world, NodeId{1}, {}, false);
  CHECK(digest(1) != digest(2));
  REQUIRE(machine_of(2).restore(*machine_of(1).capture()));
  CHECK(digest(1) == digest(2));
  cluster.world.run_for(100ms);
  CHECK(cluster.world.has_copied_flaw({}));
}

TEST_CASE("writes that stop while machines hang are V16", "[sim][swarm]") {
  CalmCluster cluster;
  const bool all_hang = GENERATE(false, true);
  for (const NodeId id : cluster.world.ids()) {
    if (all_hang) cluster.world.node(id).machine_faults.hung_until = cluster.world.now() + 1h;
  }
  Stage stage(cluster);
  scenarios::stalls_followers(stage);
  CHECK(cluster.violation().substr(0, 3) == (all_hang ? "V16" : ""));
}

TEST_CASE("a session expires after an hour", "[sim][swarm]") {
  CalmCluster cluster;
  cluster.liveness.lets_hours_pass();
  CHECK(cluster.violation().empty());
  CHECK(cluster.effects.reached().contains("write: session_expired"));
}

TEST_CASE("a slow link delivers a large frame piece by piece", "[sim][swarm]") {
  std::ostringstream text;
  Options options;
  options.trace = &text;
  std::string script = "seed 1\nnodes 2\noperations 100\nfaults\n";
  script += "0.100000 slow-link 1 2 200000\n0.100000 slow-link 2 1 200000\n";
  script += "0.200000 large-command 0 0 7\n";
  CHECK(replay(script, options, register_subject()).value().violations.empty());
  std::set<std::string> instants;
  std::istringstream lines(text.str());
  for (std::string line; std::getline(lines, line);) {
    if (line.find(" piece ") != std::string::npos) instants.insert(line.substr(0, 10));
  }
  CHECK(instants.size() >= 10);
}

TEST_CASE("a timeline shows lanes, faults and the violation, and changes no run", "[sim][swarm]") {
  const std::string script = "seed 1\nnodes 3\noperations 100\nfaults\n0.100000 crash 2 0 50\n";
  Subject subject = register_subject();
  subject.registers->value_of = [](const StateMachine&, const Bytes&) { return Bytes("<&>"); };
  std::ostringstream picture;
  Options options;
  options.timeline = &picture;
  const Summary drawn = replay(script, options, subject).value();
  CHECK(drawn.trace_hash == replay(script, {}, subject).value().trace_hash);
  const std::string svg = picture.str();
  for (const char* const part : {"<svg ", ">node 3<", ">crash<", ">D9: ", "</svg>"}) {
    CHECK_THAT(svg, Catch::Matchers::Contains(part));
  }
  CHECK(svg.find("<&>") == std::string::npos);
}

}  // namespace raft::sim::swarm_cases
