// Callers without a session when their leader is removed or hangs. These tests need whole nodes,
// because the host decides which connections stay.
#include <catch2/catch.hpp>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "tests/simulation/sim/calm_cluster.hpp"

namespace raft::sim::former_leader_cases {

using namespace std::chrono_literals;
using Outcomes = std::map<std::string, int>;

struct Callers : CalmCluster {
  using CalmCluster::CalmCluster;

  void propose(NodeId node, Duration patience = default_deadline) {
    Inquiries& inquiries = clients.front().inquiries();
    const auto answer = [this](const Result<Applied>& result) {
      ++outcomes[result ? "applied" : to_string(result.code())];
    };
    inquiries.propose(node, {inquiries.fresh_command()}, answer, patience);
  }
  void remove(NodeId id, NodeId through) {
    world.on_node(through, {}, [this, id, through] {
      MembershipChange change;
      change.remove = {id};
      world.replica(through)->change_membership(change, [this](const Result<void>& result) {
        ++outcomes[result ? "removed" : to_string(result.code())];
      });
    });
  }

  Outcomes outcomes;
};

// Would catch a follower or a leader that closes the connection before the answers have passed it,
// and a leader that takes commands after the entry of its removal.
TEST_CASE("the removal of the leader through a follower loses no answer", "[sim][members]") {
  Profile profile = profile_of(3, GENERATE(range<std::uint64_t>(1, 9)));
  profile.machine_blocks = GENERATE(false, true);
  Callers callers(profile);
  const NodeId leader = callers.leader();
  const NodeId follower = callers.follower();
  if (profile.machine_blocks.value()) {
    callers.world.node(leader).machine_faults.hung_until = callers.world.now() + 300ms;
  }
  callers.remove(leader, follower);
  for (int times = 0; times < 100; ++times) {
    callers.propose(follower);
    callers.world.run_for(500us);
  }
  callers.world.run_for(3s);
  CHECK(callers.outcomes == Outcomes{{"applied", 100}, {"removed", 1}});
  CHECK(callers.violation().empty());
}

// Would catch a wait for the former leader that begins before any node has applied its entries.
TEST_CASE("a transfer behind a backlog loses no answer", "[sim][liveness]") {
  constexpr int commands = 100;
  Profile profile = profile_of(3);
  profile.machine_blocks = true;
  Callers callers(profile);
  World& world = callers.world;
  const NodeId former = callers.leader();
  const NodeId follower = callers.follower();
  for (const NodeId id : world.ids()) {
    world.node(id).machine_faults.slow_until = world.now() + 1h;
    world.node(id).machine_faults.costs.command = 50ms;
  }
  for (int times = 0; times < commands; ++times) callers.propose(follower);
  world.run_for(300ms);
  callers.its_operator.transfer(GENERATE(true, false) ? follower : NodeId{});
  REQUIRE(world.run_until([&] { return world.leader() && world.leader() != former; }, 1s));
  world.run_for(default_deadline);
  CHECK(callers.outcomes == Outcomes{{"applied", commands}});
}

// Would catch callers that keep all places of the next leader until their deadline.
TEST_CASE("a new leader commits although its callers wait for one that hangs", "[sim][liveness]") {
  Profile profile = profile_of(3);
  profile.machine_blocks = true;
  profile.group.limits.pending_proposals_max = 2;
  Callers callers(profile);
  World& world = callers.world;
  const NodeId hung = callers.leader();
  const NodeId next = callers.follower();
  world.node(hung).machine_faults.hung_until = world.now() + 1h;
  callers.propose(next);
  callers.propose(next);
  world.run_for(100ms);
  callers.its_operator.transfer(next);
  REQUIRE(world.run_until([&] { return world.leader() == next; }, 1s));
  CHECK(callers.clients.front().writes_something(10 * profile.group.timing.election_timeout));
  CHECK(callers.outcomes == Outcomes{{"unknown_outcome", 2}});
}

// With some seeds the checks abandon the leader with a stalled disk. V2 then fails if a caller that
// waits for that leader keeps the only place of the next one.
TEST_CASE("a core commits soon although callers wait for an abandoned node", "[sim][liveness]") {
  Profile profile = profile_of(3, GENERATE(range<std::uint64_t>(1, 41)));
  profile.only_core_recovers = true;
  profile.allowed = {Fault::crash, Fault::stalled_disk};
  profile.group.limits.pending_proposals_max = 1;
  Callers callers(profile);
  // The deadline is after the end of V2's wait, and before V3 expects all answers.
  callers.world.later(1ms, [&callers] {
    for (const NodeId id : callers.world.ids()) {
      if (callers.world.is_up(id) && id != callers.leader()) callers.propose(id, 13s);
    }
  });
  callers.liveness.judge();
  INFO(callers.violation());
  CHECK(callers.violation().empty());
}

}  // namespace raft::sim::former_leader_cases
