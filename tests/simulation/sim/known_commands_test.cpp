// The simulator asks StateMachine::known_commands(), as real nodes do.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include <libraft/sim.hpp>
#include <libraft/test_cluster.hpp>

namespace raft::sim::known_commands_cases {

using Catch::Matchers::Contains;

/// Release 2 adds "reset". `reset` is the version that the machine names for it; 0: unknown.
template <std::uint32_t release, std::uint32_t reset>
struct Meter final : MemoryMachine {
  Bytes apply(const AppliedEntry& entry) override {
    if (entry.command == "tick") return std::to_string(++total);
    if (entry.command == "reset" && release >= 2) return std::to_string(total = 0);
    throw NewerFormat("this kind of command");
  }
  KnownCommands known_commands() const override {
    return [](BytesView command) -> std::optional<std::uint32_t> {
      if (command == "tick") return 1;
      if (command == "reset" && reset != 0) return reset;
      return std::nullopt;
    };
  }
  Bytes save() const override { return std::to_string(total); }
  void load(const Bytes& saved) override { total = std::stol(saved); }
  long total = 0;
};

template <class Machine>
Subject subject_of(std::uint32_t version) {
  Subject subject{.machine = [] { return std::make_unique<Machine>(); }};
  subject.command = [](const Draw& draw, std::uint64_t) {
    return std::vector<Bytes>{"tick", "tick", "reset", "tcik"}.at(draw(0, 4));
  };
  subject.machine_version = version;
  if (version > 1) subject.earlier_machine = [] { return std::make_unique<Meter<1, 0>>(); };
  return subject;
}

/// The report of the first violation, or nothing.
std::string search(const Subject& subject) {
  const Options options{.nodes = 3, .operations = 60, .faults = {Fault::upgrade, Fault::crash}};
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    const Summary summary = run(seed, options, subject);
    if (!summary.violations.empty()) return report_of(summary.violations.front(), options, subject);
  }
  return {};
}

TEST_CASE("commands that the machine refuses stop no simulated replica", "[sim][known]") {
  CHECK(search(subject_of<Meter<2, 2>>(2)) == "");
}

TEST_CASE("a command that passes the function and stops a replica is reported", "[sim][known]") {
  CHECK_THAT(search(subject_of<Meter<1, 1>>(1)),
             Contains("violates fail-stop") && Contains("known_commands() lets it into the log"));
  CHECK_THAT(search(subject_of<Meter<2, 1>>(2)),
             Contains("violates upgrade") && Contains("version from known_commands()"));
}

TEST_CASE("a command that no release can run is reported", "[sim][known]") {
  CHECK_THAT(search(subject_of<Meter<2, 2>>(1)), Contains("known_commands() names version 2"));
}

TEST_CASE("a test cluster refuses unknown commands and those that are too new", "[sim][known]") {
  TestCluster cluster(subject_of<Meter<2, 2>>(2), 1, {.starts_earlier = true});
  cluster.upgrade({1});
  CHECK(cluster.node({1}).execute("tick") == "1");
  CHECK_THROWS_WITH(cluster.node({1}).execute("tcik"), Contains("does not know"));
  CHECK_THROWS_WITH(cluster.node({1}).execute("reset"), Contains("node 2 "));
  cluster.finish();
}

}  // namespace raft::sim::known_commands_cases
