#include "core/policy/campaign.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("a campaign is delayed unless the group needs the node", "[core][policy][campaign]") {
  CampaignDeferral deferral;
  CampaignDeferral::Node node{timeout, timeout};
  CHECK_FALSE(deferral.defers(node));
  node.campaign_delay = 3 * timeout;
  CHECK(deferral.defers(node));
  SECTION("the delay is over") { node.without_leader = 3 * timeout; }
  SECTION("it is the only voter") { node.is_only_voter = true; }
  SECTION("it has just founded the group") { node.has_just_founded = true; }
  SECTION("its log is needed") { deferral.refused_stale_log(); }
  CHECK_FALSE(deferral.defers(node));
}

TEST_CASE("a node without a state campaigns as the last resort", "[core][policy][campaign]") {
  CampaignDeferral deferral;
  deferral.refused_stale_log();
  deferral.leader_heard();
  CampaignDeferral::Node node{10 * timeout, timeout};
  node.is_restoring = true;
  CHECK(deferral.defers(node));
  node.lacks_machine = true;
  CHECK_FALSE(deferral.defers(node));
  node.without_leader -= 1ms;
  CHECK(deferral.defers(node));
}

TEST_CASE("a candidate goes first only on a slow link", "[core][policy][campaign]") {
  CHECK(goes_first_until(start, timeout - 1ms, timeout) < start);
  CHECK(goes_first_until(start, timeout, timeout) == start + 4 * timeout);
  CHECK(goes_first_until(start, 1h, timeout) == start + 18 * timeout);
}

}  // namespace raft::core::policy_test
