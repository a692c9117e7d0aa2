// Makes the public calls that release 8814f5e added to Core.
#include "tests/release/compat/core_driver.hpp"

namespace core_8814f5e {

using namespace core_driver;

TEST_CASE("a core says whether a change of members can begin", "[compat]") {
  Cluster cluster;
  CHECK(cluster[1]->change_is_possible());
  MembershipChange change;
  change.add_learners = {member(4)};
  REQUIRE(cluster[1]->change_membership(change, cluster.now));
  CHECK_FALSE(cluster[1]->change_is_possible());
  cluster.run(1s);
  CHECK(cluster[1]->change_is_possible());
}

TEST_CASE("a leader that declines the leadership hands it over", "[compat]") {
  Cluster cluster;
  CHECK(cluster[1]->options().hand_over_when_slow);
  cluster[1]->excuse_machine(cluster.now);
  cluster[1]->await_first_answers(cluster.now);
  cluster.run(3s);
  CHECK(cluster[1]->is_leader());
  cluster[1]->decline_leadership(true);
  cluster[2]->decline_leadership(true);
  cluster.run(10s);
  CHECK(cluster[3]->is_leader());
}

TEST_CASE("a core shows its campaign until the election is decided", "[compat]") {
  Cluster cluster(true);  // Without a pre-vote, a lone node becomes a candidate.
  CHECK(cluster[1]->candidacy() == nullptr);
  cluster.stop(2);
  cluster.stop(3);
  cluster.run(5s);
  const core::Candidate* const campaign = cluster[1]->candidacy();
  REQUIRE(campaign != nullptr);
  CHECK(campaign->votes == std::map<NodeId, bool>{{NodeId{1}, true}});
}

}  // namespace core_8814f5e
