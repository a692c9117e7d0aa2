// Removals after which only a voter that is still restoring its snapshot would remain.
#include <catch2/catch.hpp>
#include <memory>
#include <optional>

#include "tests/libraft/replica/hand_group.hpp"

namespace raft::replica::restoring_voter_cases {
namespace {

using namespace raft::test;
using std::chrono::seconds;

GroupOptions short_log() {
  GroupOptions options;
  options.retention.trailing_entries = 0;
  options.retention.snapshot_log_bytes = 1;
  options.retention.snapshot_log_entries = 5;
  return options;
}

/// Three voters, one of which restores a snapshot until the test releases its jobs.
struct Restoring {
  Restoring() {
    group.connect();
    group.isolate(restoring);
    for (std::uint64_t number = 1; number <= 20; ++number) group.propose(number);
    group.run_for(seconds(1));
    group.hold_jobs(restoring);
    group.reconnect();
    HandNode& node = group.node(restoring);
    REQUIRE(group.run_until([&] {
      if (node.replica->core().apply_queue().is_restoring()) return true;
      if (!node.worker.waiting.empty()) node.worker.run_one();
      return false;
    }));
    group.run_for(seconds(1));
  }

  Ticket remove_the_others(NodeId through) {
    MembershipChange removal;
    removal.remove = {leader, third};
    return group.replica(through).change_membership(removal, HandGroup::tell(told));
  }
  /// Loses the leader's answers to forwarded changes, and keeps the last one in `answer`.
  void intercept_answer() {
    group.loses = [this](const ServiceMessage& message) {
      if (!std::holds_alternative<ServiceReply>(message.body)) return false;
      answer = message;
      return true;
    };
    group.run_for(seconds(1));
  }
  const Result<void>& result_within(Duration time) {
    REQUIRE(group.run_until([&] { return told->has_value(); }, time));
    return **told;
  }
  void check_refused_within(Duration time) {
    const Result<void>& result = result_within(time);
    REQUIRE_FALSE(result);
    CHECK(result.code() == Errc::conflict);
    CHECK(result.error().cause == Cause::member_restoring);
    CHECK_THAT(result.error().detail,
               Catch::Contains("node " + to_string(restoring) + " is restoring its state"));
    group.release_jobs();
    group.run_for(seconds(1));
    CHECK(voters() == 3);
  }
  std::size_t voters() {
    return group.replica(leader).core().membership().membership->voters().size();
  }

  NoWitness witness;
  HandGroup group{3, short_log(), [this](NodeId) {
                    return std::make_unique<VolatileRegister>(witness, MachineTraits{true, 0});
                  }};
  const NodeId leader = group.leader();
  const NodeId restoring = group.follower();
  const NodeId third{6 - leader.value - restoring.value};
  const HandGroup::Told told = HandGroup::nobody();
  std::optional<ServiceMessage> answer;
};

}  // namespace

TEST_CASE("a removal waits for a voter that is restoring", "[replica][restoring]") {
  Restoring nodes;
  nodes.remove_the_others(GENERATE(true, false) ? nodes.leader : nodes.restoring);
  nodes.group.run_for(seconds(3));
  nodes.group.propose(21);
  REQUIRE_FALSE(nodes.told->has_value());
  CHECK(nodes.voters() == 3);
  nodes.group.release_jobs();
  CHECK(nodes.result_within(seconds(1)));
  CHECK(nodes.voters() == 1);
}

TEST_CASE("a removal that a restore outlasts is a conflict that names the node",
          "[replica][restoring]") {
  Restoring nodes;
  const NodeId through = GENERATE(true, false) ? nodes.leader : nodes.third;
  const Ticket ticket = nodes.remove_the_others(through);
  nodes.group.run_for(seconds(1));
  SECTION("at its deadline") { nodes.check_refused_within(default_deadline); }
  SECTION("when it is cancelled") {
    nodes.group.replica(through).cancel(ticket);
    nodes.check_refused_within(seconds(0));
  }
  SECTION("when it is cancelled while the leader's answer is on its way") {
    nodes.intercept_answer();
    nodes.group.replica(through).cancel(ticket);
    if (nodes.answer) nodes.group.replica(through).receive(*nodes.answer, {});
    nodes.check_refused_within(seconds(0));
  }
  SECTION("when its node shuts down") {
    nodes.group.node(through).phase.enter(lifecycle::GroupPhase::Phase::winding_down);
    nodes.check_refused_within(seconds(1));
  }
}

TEST_CASE("a waiting removal whose last answer is lost has an unknown outcome",
          "[replica][restoring]") {
  Restoring nodes;
  const Ticket ticket = nodes.remove_the_others(nodes.third);
  nodes.group.run_for(seconds(1));
  nodes.intercept_answer();
  nodes.group.replica(nodes.third).cancel(ticket);
  CHECK(nodes.result_within(seconds(2)).code() == Errc::unknown_outcome);
}

TEST_CASE("a removal fails if the restoring voter is lost", "[replica][restoring]") {
  Restoring nodes;
  nodes.remove_the_others(nodes.leader);
  nodes.group.isolate(nodes.restoring);
  CHECK_FALSE(nodes.result_within(seconds(3)));
  CHECK(nodes.voters() == 3);
}

// A follower of release 0.7.0 passes this answer on to its caller.
TEST_CASE("the leader refuses a forwarded removal at once during a restore",
          "[replica][restoring]") {
  Restoring nodes;
  nodes.remove_the_others(nodes.third);
  nodes.intercept_answer();
  REQUIRE(nodes.answer);
  CHECK(static_cast<Errc>(std::get<ServiceReply>(nodes.answer->body).error) == Errc::conflict);
}

}  // namespace raft::replica::restoring_voter_cases
