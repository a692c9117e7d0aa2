// Joins and removals of the leader in whole nodes, whose reports come from their real links.
#include <catch2/catch.hpp>
#include <chrono>
#include <string>
#include <vector>

#include "scenarios/stage.hpp"
#include "sim/checkers/successors.hpp"
#include "tests/simulation/sim/calm_cluster.hpp"

namespace raft::sim::missing_links_cases {

using namespace std::chrono_literals;
using Ids = std::vector<NodeId>;

struct Site : CalmCluster {
  using CalmCluster::CalmCluster;

  void cut(const Ids& some, const Ids& others) {
    for (const NodeId a : some) {
      for (const NodeId b : others) {
        if (a == b) continue;
        world.network().block(a, b);
        world.network().block(b, a);
      }
    }
  }
  void join(NodeId id) {
    world.start(id, {.join = {world.node(first).address}});
    REQUIRE(world.run_until([&] { return stage.members().find(id) != nullptr; }, 10s));
  }
  bool gets_vote(NodeId id) {
    return world.run_until([&] { return stage.members().is_voter(id); }, 20s);
  }
  Ids add_learners() {
    MembershipChange change;
    Ids ids;
    for (int count = 0; count < 3; ++count) {
      const NodeId id = ids.emplace_back(world.add());
      world.start(id, {.wait_to_be_added = true});
      change.add_learners.emplace_back(id, world.node(id).instance, world.node(id).address);
    }
    REQUIRE(stage.change(first, change).result);
    world.run_for(3s);
    return ids;
  }
  /// Removes the leader, or replaces all voters by `newcomers`.
  Stage::Pending begin_change(const Ids& newcomers = {}) {
    MembershipChange change;
    change.promote = newcomers;
    change.remove = newcomers.empty() ? Ids{first} : stage.members().voters();
    return stage.begin(first, [change](replica::Replica& replica, const Inquiries::Answer& answer) {
      replica.change_membership(change, without_reply(answer));
    });
  }
  bool has_successor() const { return leader() && leader() != first; }

  Stage stage{*this};
  const NodeId first = leader();
  const Ids followers = stage.followers();
};

// Would catch a follower whose first report on the joint membership is about the former one.
TEST_CASE("a leader keeps its vote until the network lets a successor win", "[sim][members]") {
  Profile profile = profile_of(3, GENERATE(range<std::uint64_t>(1, 5)));
  profile.late_turns = GENERATE(0U, 500U);
  Site site(profile);
  Ids newcomers;
  SECTION("its followers are apart") { site.cut(site.followers, site.followers); }
  SECTION("the new voters are apart") {
    newcomers = site.add_learners();
    site.cut(newcomers, newcomers);
  }
  SECTION("its followers are cut apart before the first heartbeat of their connection") {
    const replica::Host& host = site.world.node(site.followers[0]).process->host();
    const auto is_connected = [&] { return host.connected().contains(site.followers[1]); };
    site.world.run_for(1s);
    site.world.network().cut(site.followers[0], site.followers[1]);
    site.world.run_for(1s);
    REQUIRE_FALSE(is_connected());
    site.world.network().heal_all();
    REQUIRE(site.world.run_until(is_connected, 10s));
    site.cut(site.followers, site.followers);
  }
  site.world.run_for(2 * site.stage.timeout);
  const Stage::Outcome outcome = site.stage.await(site.begin_change(newcomers), 1min);
  REQUIRE_FALSE(outcome.result);
  REQUIRE(outcome.result.code() == Errc::unknown_outcome);
  CHECK_THAT(outcome.result.error().detail, Catch::Contains("keeps its vote until"));
  CHECK(site.stage.status(site.first).change_waits_for == outcome.result.error().detail);
  CHECK(lacks_successor(site.world, site.first));
  CHECK(site.stage.write(site.first).result);
  site.world.network().heal_all();
  CHECK_FALSE(lacks_successor(site.world, site.first));
  REQUIRE(site.world.run_until([&] { return site.has_successor(); }, 20s));
  CHECK(site.stage.write(site.leader()).result);
  CHECK(site.violation() == "");
}

// Would catch a joint membership in which no node but the present leader could ever lead.
TEST_CASE("a change is refused if its new voters reach no majority of the old ones",
          "[sim][members]") {
  Site site(profile_of(3, GENERATE(range<std::uint64_t>(1, 5))));
  const Ids newcomers = site.add_learners();
  site.cut(newcomers, site.followers);
  site.world.run_for(2 * site.stage.timeout);
  const Stage::Pending change = site.begin_change(newcomers);
  SECTION("the old voters survive the loss of their leader") {
    const Result<Applied> result = site.stage.await(change, 1min).result;
    REQUIRE(result.code() == Errc::conflict);
    CHECK_THAT(result.error().detail, Catch::Contains("node 4 is stopping or reaches no majority"));
    CHECK_FALSE(site.stage.members().is_joint());
    site.world.crash(site.first);
  }
  SECTION("unless the links open before its deadline") {
    site.world.run_for(500ms);
    site.world.network().heal_all();
    CHECK(site.stage.await(change, 1min).result);
  }
  REQUIRE(site.world.run_until([&] { return site.has_successor(); }, 20s));
  CHECK(site.stage.write(site.leader()).result);
  CHECK(site.violation() == "");
}

// Would catch a refusal for a report that is only a moment old.
TEST_CASE("a leader gives up its vote while one follower restarts", "[sim][members]") {
  const int layout = GENERATE(0, 1, 2);
  const bool replaces_all = layout > 0;
  Site site(profile_of(replaces_all ? 3 : 5, GENERATE(range<std::uint64_t>(1, 3))));
  const Ids newcomers = replaces_all ? site.add_learners() : Ids{};
  const NodeId restarted = layout == 2 ? newcomers[0] : site.followers[0];
  site.world.crash(restarted);
  if (const Duration since_start = GENERATE(-1ms, 0ms, 1ms, 30ms); since_start >= 0ms) {
    site.stage.its_operator.start(restarted);
    site.world.run_for(since_start);
  }
  CHECK(site.stage.await(site.begin_change(newcomers), 1min).result);
  CHECK(site.violation() == "");
}

// Would catch a report that costs a heartbeat or a round trip. The joint entry, the entry that ends
// it and the election take one round trip each, and the request to campaign half of one.
TEST_CASE("without a partition the leader's removal waits for no report", "[sim][members]") {
  Profile profile = profile_of(3, GENERATE(range<std::uint64_t>(1, 3)));
  profile.groups = GENERATE(1U, 2U);  // With two, the group sleeps.
  profile.group.priority = GENERATE(0U, 1U);
  Site site(profile);
  const Ids newcomers = GENERATE(false, true) ? site.add_learners() : Ids{};
  const Duration one_way = GENERATE(0ms, 50ms);
  for (const NodeId a : site.world.ids()) {
    for (const NodeId b : site.world.ids()) site.world.network().delay(a, b, one_way);
  }
  site.world.run_for(5s);
  site.begin_change(newcomers);
  CHECK(site.world.run_until([&] { return site.has_successor(); },
                             7 * one_way + site.stage.timing.heartbeat));
  CHECK(site.violation() == "");
}

TEST_CASE("a learner that reaches only the leader is promoted once it reaches more",
          "[sim][members]") {
  Site site(profile_of(3, GENERATE(range<std::uint64_t>(1, 9))));
  const NodeId learner = site.world.add();
  site.cut({learner}, site.followers);
  site.join(learner);
  CHECK_FALSE(site.gets_vote(learner));
  CHECK_THAT(site.stage.status(site.first).change_waits_for, Catch::Contains("stays a learner"));
  site.world.network().heal_all();
  CHECK(site.gets_vote(learner));
  CHECK(site.violation() == "");
}

TEST_CASE("a learner that reaches a majority is promoted", "[sim][members]") {
  Profile profile = profile_of(GENERATE(1U, 2U, 3U));
  profile.groups = GENERATE(1U, 2U);
  profile.group.priority = GENERATE(0U, 1U);
  Site site(profile);
  if (profile.nodes == 3) site.world.crash(site.followers.front());
  site.world.run_for(5s);
  const NodeId learner = site.world.add();
  site.join(learner);
  CHECK(site.gets_vote(learner));
  CHECK(site.violation() == "");
}

}  // namespace raft::sim::missing_links_cases
