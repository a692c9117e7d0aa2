#include "core/policy/succession.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("the successor is a voter that answers and is willing", "[core][policy][succession]") {
  Leading group;
  CHECK(best_successor(group.view()) == n2);
  group.peer(n2).report.health.declines = true;
  CHECK(objection_to(n2, group.view()) == Objection::Kind::target_declines);
  CHECK(best_successor(group.view()) == n3);
  group.peer(n3).contact.lost();
  CHECK(objection_to(n3, group.view()) == Objection::Kind::target_silent);
  CHECK_FALSE(best_successor(group.view()));
}

TEST_CASE("a leader with a full disk hands over to one with space", "[core][policy][succession]") {
  Leading group;
  group.peer(n2).report.is_full = true;
  Succession succession;
  LeaderView view = group.view();
  view.full_since = start - 1s;
  CHECK_FALSE(succession.advise(view).handover);
  view.full_since = start - 2s;
  const std::optional<Handover> handover = succession.advise(view).handover;
  REQUIRE(handover);
  CHECK(handover->to == n3);
  CHECK(handover->why == Trouble::full_disk);
}

}  // namespace raft::core::policy_test
