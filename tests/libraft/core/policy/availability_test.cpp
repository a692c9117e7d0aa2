#include "core/policy/availability.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("a leader says why it cannot count on a node", "[core][policy][availability]") {
  Leading group(members({n1, n2, n3}, {n4}));
  for (const NodeId id : {n1, n2, n4}) CHECK_FALSE(why_absent(id, group.view()));
  CHECK(why_absent(n5, group.view()) == Obstacle::no_member);
  group.peer(n2).contact.lost();
  CHECK(why_absent(n2, group.view()) == Obstacle::down);
  group.peer(n3).match = group.peer(n4).match = Index{};
  CHECK(why_absent(n3, group.view()) == Obstacle::unacknowledged);
  CHECK(why_absent(n4, group.view()) == Obstacle::catching_up);
}

TEST_CASE("a healing member has no state, but can write", "[core][policy][availability]") {
  Leading group;
  group.own.state = group.peer(n2).report.health.state = Health::State::healing;
  for (const NodeId id : {n1, n2}) {
    CHECK(why_stateless(id, group.view()) == Obstacle::healing);
    CHECK_FALSE(why_cannot_write(id, Space::needed, group.view()));
  }
  CHECK_FALSE(why_stateless(n3, group.view()));
}

TEST_CASE("an append stalls after an election timeout", "[core][policy][availability]") {
  Leading group;
  group.peer(n2).inflight.sent(Index{11}, 1, group.now);
  group.pass(timeout - 1ms);
  CHECK_FALSE(why_cannot_write(n2, Space::needed, group.view()));
  group.pass(1ms);
  CHECK(why_cannot_write(n2, Space::needed, group.view()) == Obstacle::stalled);
}

TEST_CASE("a full disk stops only the writes that need space", "[core][policy][availability]") {
  Leading group;
  group.peer(n2).report.is_full = true;
  CHECK(why_cannot_write(n2, Space::needed, group.view()) == Obstacle::short_of_space);
  CHECK_FALSE(why_cannot_write(n2, Space::not_needed, group.view()));
  CHECK(majority_has_space(group.membership(), group.leader.peers, n1, false));
  CHECK_FALSE(majority_has_space(group.membership(), group.leader.peers, n1, true));
}

TEST_CASE("the majority needs a lagging voter when another fails", "[core][policy][availability]") {
  Leading group;
  group.peer(n3).become_snapshot();
  group.peer(n3).next = Index{5};
  CHECK_FALSE(majority_needs(n3, group.view()));
  group.peer(n2).contact.lost();
  CHECK(majority_needs(n3, group.view()));
}

}  // namespace raft::core::policy_test
