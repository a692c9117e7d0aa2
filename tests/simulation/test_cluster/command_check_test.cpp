// Subject::check_command, in the search and in a TestCluster.
#include <catch2/catch.hpp>

#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::command_check {

using Catch::Contains;
using raft::sim::Transition;

/// "take" gets a lease of 300 ms, and "renew" extends one that has not expired.
struct Lease final : raft::MemoryMachine {
  explicit Lease(bool careless) : renews_late(careless) {}

  std::string apply(const raft::AppliedEntry& entry) override {
    const long now = entry.time.since_founding / 1ms;
    if (entry.command == "renew" && (end == 0 || (end <= now && !renews_late))) return "expired";
    end = now + 300;
    return "ok";
  }
  std::optional<raft::Deadline> next_deadline() const override {
    return end == 0 ? std::nullopt : std::optional(raft::Deadline({end * 1ms + 1s}, 1));
  }
  void on_time(const raft::AppliedEntry& entry) override {
    if (entry.time.since_founding >= end * 1ms + 1s) end = 0;
  }
  std::string save() const override { return std::to_string(end); }
  void load(const std::string& saved) override { end = std::stol(saved); }

  const bool renews_late;
  long end = 0;
};

long end_in(const raft::StateMachine& machine) { return dynamic_cast<const Lease&>(machine).end; }

/// No state breaks its rule, so Subject::check could not state it.
raft::sim::Subject lease(bool renews_late) {
  raft::sim::Subject subject;
  subject.machine = [renews_late] { return std::make_unique<Lease>(renews_late); };
  subject.command = [](const raft::sim::Draw& draw, std::uint64_t) {
    return draw(0, 20) == 0 ? "take" : "renew";
  };
  subject.check_command = [](const Transition& step) -> std::optional<std::string> {
    const bool has_expired = end_in(step.before) <= step.entry.time.since_founding / 1ms;
    if (step.entry.command != "renew" || step.reply != "ok" || !has_expired) return std::nullopt;
    return "an expired lease is renewed";
  };
  return subject;
}

TEST_CASE("the search reduces a broken rule about a command", "[check_command]") {
  const raft::sim::Options options{.nodes = 3, .operations = 200};
  raft::sim::Summary found;
  std::uint64_t seed = 0;
  while (found.violations.empty() && seed < 20)
    found = raft::sim::run(++seed, options, lease(true));
  REQUIRE(found.violations.size() == 1);
  CHECK_THAT(raft::sim::report_of(found.violations.front(), options, lease(true)),
             Contains("violates check") && Contains("an expired lease is renewed") &&
                 Contains("Smallest example: 2 of") && Contains("renew -> ok"));
  CHECK(raft::sim::run(seed, options, lease(false)).violations.empty());
}

TEST_CASE("a test fails at its end for a broken rule about a command", "[check_command]") {
  TestCluster cluster(lease(true), 1);
  cluster.node({1}).execute("take");
  cluster.run_for(500ms);
  cluster.node({1}).execute("renew");
  CHECK_THROWS_WITH(cluster.finish(), Contains("an expired lease is renewed"));
}

TEST_CASE("the check sees each call once, between its two states", "[check_command]") {
  std::string calls;
  raft::sim::Subject subject = lease(false);
  subject.check_command = [&](const Transition& step) {
    calls += std::string(step.entry.command) + ">" + std::string(step.reply) +
             (end_in(step.before) == 0 ? " free" : " held") +
             (end_in(step.after) == 0 ? " free;" : " held;");
    return std::optional<std::string>();
  };
  TestCluster cluster(subject, 1);
  cluster.node({1}).execute("take");
  cluster.run_for(5s);
  cluster.node({1}).execute("renew");
  cluster.finish();
  CHECK(calls == "take>ok free held;> held free;renew>expired free free;");
}

// Would catch a check that counts as passed because it could not decode a reply.
TEST_CASE("a check that throws fails the test", "[check_command]") {
  raft::sim::Subject subject = lease(false);
  subject.check_command = [](const Transition&) -> std::optional<std::string> {
    throw std::runtime_error("no such reply");
  };
  TestCluster cluster(subject, 1);
  cluster.node({1}).execute("take");
  CHECK_THROWS_WITH(cluster.finish(), Contains("check_command throws: no such reply"));
}

}  // namespace cluster_test::command_check
