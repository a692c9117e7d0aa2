// Changes of membership beside members that answer, but cannot do their work: which the leader
// refuses, and which it must go on accepting.
#include <string>

#include "tests/libraft/core/changes.hpp"
#include "tests/libraft/core/scenario.hpp"

namespace raft::test::refused_changes {

using Catch::Contains;

const std::string full = "is short of disk space";
const std::string healing = "is healing";
const std::string compacted = "needs a snapshot";
const std::string stalled = "has not acknowledged an append for an election timeout";

/// Gives the node one of these troubles, and lets the leader n1 notice it.
void afflict(Cluster& cluster, NodeId id, const std::string& trouble) {
  if (trouble == full) cluster.set_full(id, true);
  if (trouble == healing) cluster.lose_machine(id);
  if (trouble == stalled) cluster.hold_disk(id);
  if (trouble == compacted) cluster.disconnect(n1, id);
  propose_many(cluster, n1, 3);
  cluster.run_for(100ms);
  if (trouble == compacted) {
    cluster.compact(n1);
    cluster.hold_snapshots();
    cluster.connect(n1, id);
  }
  cluster.run_for(600ms);
}

void check_refused(Cluster& cluster, MembershipChange change, const std::string& why) {
  const Result<EntryId> refused = cluster.change(n1, change);
  CHECK(refusal(refused) == Errc::conflict);
  CHECK_THAT(refused.error().detail, Contains(why));
  change.force = true;
  CHECK(cluster.change(n1, change));
}

TEST_CASE("a voter whose connection has broken counts as down at once", "[membership]") {
  Cluster cluster;
  lead(cluster, n1);
  cluster.disconnect(n1, n3);
  const Result<EntryId> refused = cluster.change(n1, removing({n2}));
  CHECK(refusal(refused) == Errc::invalid_argument);
  CHECK_THAT(refused.error().detail, Contains("node 3 is down"));
  CHECK(cluster.change(n1, removing({n3})));
}

TEST_CASE("a change that leaves no majority that can write is refused", "[membership]") {
  const std::string trouble = GENERATE(full, healing, compacted, stalled);
  Setup setup;
  setup.strangers = {n4};
  Cluster cluster(setup);
  lead(cluster, n1);
  afflict(cluster, n3, trouble);
  const std::string why = "could write: node 3 " + trouble;
  SECTION("a removal") { check_refused(cluster, removing({n2}), why); }
  SECTION("a demotion") { check_refused(cluster, demoting({n2}), why); }
  SECTION("the leader's own removal") { check_refused(cluster, removing({n1}), why); }
  SECTION("a new voter") { check_refused(cluster, adding(cluster, {n4}), why); }
  SECTION("but no new learner") { CHECK(cluster.change(n1, adding_learners(cluster, {n4}))); }
  SECTION("and not the removal of the node in trouble") {
    REQUIRE(cluster.change(n1, removing({n3})));
    CHECK(cluster.run_until([&] { return is_complete(cluster, "1 2"); }));
  }
}

TEST_CASE("a follower needs a snapshot also between two attempts to send one", "[membership]") {
  Cluster cluster;
  lead(cluster, n1);
  afflict(cluster, n3, compacted);
  cluster.refuse_snapshot(n1, n3);
  REQUIRE(progress(cluster, n1, n3).state == core::Progress::State::probe);
  check_refused(cluster, removing({n2}), "node 3 " + compacted);
}

TEST_CASE("a leader counts its own disk like that of any voter", "[membership]") {
  Cluster cluster;
  lead(cluster, n1);
  cluster.set_full(n1, true);
  check_refused(cluster, removing({n2}), "node 1 " + full);
}

TEST_CASE("a voter is removed beside a follower that is merely slow", "[membership]") {
  Cluster cluster;
  lead(cluster, n1);
  cluster.hold_disk(n3);
  for (int batch = 0; batch < 5; ++batch) {
    cluster.persist(n3);
    propose_many(cluster, n1, 10);
    cluster.run_for(400ms);
  }
  CHECK(cluster.change(n1, removing({n2})));
}

TEST_CASE("a dead voter is removed whatever the trouble of another one", "[membership]") {
  const std::string trouble = GENERATE(full, healing);
  Cluster cluster;
  lead(cluster, n1);
  afflict(cluster, n3, trouble);
  cluster.disconnect(n1, n2);
  CHECK(cluster.change(n1, removing({n2})));
}

TEST_CASE("a new leader awaits the first answer of a voter that the group may need",
          "[membership]") {
  Cluster cluster;
  cluster.hold_disk(n3);
  cluster.elect(n1);
  cluster.run_for(100ms);
  SECTION("the others are well") { CHECK(cluster.change(n1, removing({n3}))); }
  SECTION("another one is in trouble") {
    GENERATE(true, false) ? cluster.set_full(n2, true) : cluster.lose_machine(n2);
    cluster.run_for(100ms);
    CHECK(refusal(cluster.change(n1, removing({n3}))) == Errc::busy);
    CHECK(refusal(cluster.change(n1, demoting({n3}))) == Errc::busy);
    cluster.run_for(500ms);
    CHECK(cluster.change(n1, removing({n3})));
  }
}

// The group takes writes meanwhile, because the leader counts a silent voter as having space.
TEST_CASE("a restarting voter does not switch off the check for space", "[membership]") {
  Setup setup;
  setup.voters = {n1, n2, n3, n4, n5};
  setup.learners = {n6};
  Cluster cluster(setup);
  lead(cluster, n1);
  for (const NodeId id : {n4, n5, n6}) afflict(cluster, id, full);
  cluster.disconnect(n1, n3);
  REQUIRE(cluster.core(n1).has_space());
  const std::string why = "could write: node 4 " + full + ", node 5 " + full;
  SECTION("a removal") { check_refused(cluster, removing({n2}), why); }
  SECTION("a demotion") { check_refused(cluster, demoting({n2}), why); }
  SECTION("the leader's own removal") { check_refused(cluster, removing({n1}), why); }
  SECTION("a removal of both") { check_refused(cluster, removing({n2, n3}), why); }
  SECTION("a new voter without space") { check_refused(cluster, promoting({n6}), why); }
}

TEST_CASE("a dead voter and full disks can be removed or replaced in any order", "[membership]") {
  Setup setup;
  setup.voters = {n1, n2, n3, n4, n5};
  setup.learners = {n6};
  Cluster cluster(setup);
  lead(cluster, n1);
  for (const NodeId id : {n4, n5}) afflict(cluster, id, full);
  cluster.disconnect(n1, n3);
  MembershipChange change = removing({GENERATE(as<NodeId>{}, n3, n4)});
  if (GENERATE(false, true)) change.promote = {n6};
  CHECK(cluster.change(n1, change));
}

TEST_CASE("a healing voter stays while the group writes only with its help", "[membership]") {
  const std::string trouble = GENERATE(full, compacted, stalled);
  Cluster cluster;
  lead(cluster, n1);
  afflict(cluster, n2, healing);
  afflict(cluster, n3, trouble);
  check_refused(cluster, removing({n2}), "could write: node 3 " + trouble);
}

// The change commits only once node 3 has a snapshot, and the leader heals only after a commit.
TEST_CASE("a healing leader hands over to an outgoing voter", "[membership]") {
  Cluster cluster;
  lead(cluster, n1);
  afflict(cluster, n3, compacted);
  check_refused(cluster, removing({n1, n2}), "node 3 " + compacted);
  cluster.lose_machine(n1);
  CHECK(cluster.run_until([&] { return cluster.core(n3).is_leader(); }, 2s));
}

// The successor needs the whole log, but group commit holds the last entry back until a commit.
TEST_CASE("a healing leader hands over although an entry waits for the batch before it",
          "[membership]") {
  Setup setup;
  setup.tuning = {};
  Cluster cluster(setup);
  lead(cluster, n1);
  afflict(cluster, n3, compacted);
  check_refused(cluster, removing({n1, n2}), "node 3 " + compacted);
  cluster.settle();
  REQUIRE(cluster.propose(n1, "gathered"));
  cluster.lose_machine(n1);
  CHECK(cluster.run_until([&] { return cluster.core(n3).is_leader(); }, 2s));
}

TEST_CASE("on short disks only a change that would stop the deletes is refused", "[membership]") {
  Cluster cluster;
  lead(cluster, n1);
  for (const NodeId id : {n1, n2, n3}) cluster.set_full(id, true);
  cluster.run_for(200ms);
  SECTION("all can append") { CHECK(cluster.change(n1, removing({n2}))); }
  SECTION("one cannot") {
    afflict(cluster, n3, compacted);
    check_refused(cluster, removing({n2}), "node 3 " + compacted);
  }
}

TEST_CASE("the last member with a sound state is not removed", "[membership]") {
  Setup setup;
  setup.voters = {n1, n2};
  setup.learners = {n3};
  Cluster cluster(setup);
  lead(cluster, n1);
  afflict(cluster, n2, healing);
  SECTION("alone") {
    afflict(cluster, n3, healing);
    check_refused(cluster, removing({n1}),
                  "member with a sound state would remain: node 2 is healing, node 3");
  }
  SECTION("together with a sound learner") {
    check_refused(cluster, removing({n1, n3}),
                  "member with a sound state would remain: node 2 is healing");
  }
}

TEST_CASE("the last voter with a sound state stays a voter", "[membership]") {
  Setup setup;
  setup.voters = {n1, n2};
  setup.learners = {n3};
  Cluster cluster(setup);
  lead(cluster, n1);
  afflict(cluster, n2, healing);
  const std::string why = "no voter with a sound state would remain: node 2 is healing";
  SECTION("a removal") { check_refused(cluster, removing({n1}), why); }
  SECTION("a demotion") { check_refused(cluster, demoting({n1}), why); }
  SECTION("unless a sound learner takes its place") {
    MembershipChange change = removing({n1});
    change.promote = {n3};
    CHECK(cluster.change(n1, change));
  }
}

TEST_CASE("a learner without room is promoted only when it has some", "[membership]") {
  Setup setup;
  setup.voters = {n1};
  setup.strangers = {n2};
  Cluster cluster(setup);
  lead(cluster, n1);
  cluster.set_full(n2, true);
  MembershipChange joining = adding_learners(cluster, {n2});
  joining.add_learners.front().promote = true;
  REQUIRE(cluster.change(n1, joining));
  cluster.run_for(3s);
  CHECK_FALSE(cluster.core(n1).membership().membership->is_voter(n2));
  cluster.set_full(n2, false);
  CHECK(cluster.run_until([&] { return is_complete(cluster, "1 2"); }, 1s));
}

}  // namespace raft::test::refused_changes
