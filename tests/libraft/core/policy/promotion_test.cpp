#include "core/policy/promotion.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("a learner is promoted once it has caught up and can write", "[core][policy][learner]") {
  Leading group(members({n1, n2, n3}, {n4}));
  group.peer(n4).catch_up = Progress::CatchUp{Index{10}, start, false};
  CHECK(learners_to_promote(group.view()).empty());
  group.peer(n4).catch_up->caught_up = true;
  CHECK(learners_to_promote(group.view()) == std::vector{n4});
  group.peer(n4).report.is_full = true;
  CHECK(learners_to_promote(group.view()).empty());
}

TEST_CASE("a learner that declines must not enlarge the majority", "[core][policy][learner]") {
  const bool enlarges = GENERATE(false, true);
  Leading group(enlarges ? members({n1, n2, n3}, {n4}) : members({n1, n2}, {n4}));
  group.peer(n4).catch_up = Progress::CatchUp{Index{10}, start, true};
  group.peer(n4).report.health.declines = true;
  CHECK(learners_to_promote(group.view()).empty() == enlarges);
  CHECK(waiting_learners(group.membership(), [](NodeId) { return true; }).empty() != enlarges);
}

}  // namespace raft::core::policy_test
