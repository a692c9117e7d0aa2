// Transfers, promotions and removals beside a missing link. Each would turn an ordinary request
// into an outage if it failed.
#include "core/describe.hpp"
#include "tests/libraft/core/changes.hpp"
#include "tests/libraft/core/scenario.hpp"

namespace raft::test::links {

Setup five_voters() {
  Setup setup;
  setup.voters = {n1, n2, n3, n4, n5};
  return setup;
}

// --- transfers ---

/// Nodes 4 and 5 are down, and node 3 needs a snapshot that the leader never sends. Node 2 has the
/// entries that node 3 lacks.
void stop_commits(Cluster& cluster) {
  lead(cluster, n1);
  cluster.isolate(n3);
  propose_many(cluster, n1, 3);
  cluster.run_for(100ms);
  cluster.compact(n1);
  cluster.hold_snapshots();
  cluster.heal();
  for (const NodeId id : {n4, n5}) cluster.crash(id);
  REQUIRE(cluster.propose(n1, "stuck"));
  cluster.run_for(1s);
  REQUIRE(cluster.core(n1).commit() < cluster.core(n1).log().last_index());
}

// Would catch a transfer that waits for a commit, and a lease that outlives such a transfer.
TEST_CASE("a transfer succeeds while commits stand still", "[transfer]") {
  Setup setup = five_voters();
  setup.lease_reads = GENERATE(false, true);
  const bool changes_members = GENERATE(false, true);
  if (!changes_members) setup.tuning = {};  // Group commit holds the last entry back.
  Cluster cluster(setup);
  stop_commits(cluster);
  REQUIRE((changes_members ? cluster.change(n1, removing({n5})) : cluster.propose(n1, "gathered")));
  REQUIRE(cluster.transfer(n1, n2));
  exchange(cluster, n1, {n2});
  REQUIRE(cluster.sent<TimeoutNow>(n1, n2) == 1);
  const auto read = cluster.read(n1, true);
  REQUIRE(read);
  CHECK_FALSE(cluster.grants(n1).contains(*read));
  const Index last = cluster.core(n1).log().last_index();
  cluster.settle();
  CHECK(cluster.leader() == n2);
  CHECK(cluster.committed() > last);
}

// Would catch a candidate whose forced vote the nodes without the change would ignore.
TEST_CASE("a voter is asked to campaign only once its vote is committed", "[transfer]") {
  Setup setup;
  setup.learners = {n4};
  Cluster cluster(setup);
  lead(cluster, n1);
  REQUIRE(cluster.change(n1, promoting({n4})));
  REQUIRE(cluster.transfer(n1, n4));
  exchange(cluster, n1, {n4});
  CHECK(cluster.sent<TimeoutNow>(n1, n4) == 0);
  cluster.settle();
  CHECK(cluster.leader() == n4);
}

// Would catch an entry that overtakes the request to campaign, and costs the target its election.
TEST_CASE("a joint membership stays while the target of a transfer campaigns", "[transfer]") {
  Cluster cluster(five_voters());
  lead(cluster, n1);
  REQUIRE(cluster.change(n1, removing({n5})));
  REQUIRE(cluster.transfer(n1, n2));
  exchange(cluster, n1, {n2});
  REQUIRE(cluster.sent<TimeoutNow>(n1, n2) == 1);
  exchange(cluster, n1, {n3, n4});
  for (const NodeId id : {n3, n4}) cluster.deliver(n1, id);
  SECTION("the target completes the change") {
    cluster.settle();
    CHECK(cluster.leader() == n2);
    CHECK(members(cluster, n2) == "1 2 3 4");
  }
  SECTION("the leader completes it if another transfer replaces that one") {
    cluster.drop(n1, n2);
    REQUIRE(cluster.transfer(n1, n3));
    CHECK(members(cluster, n1) == "1 2 3 4");
  }
  SECTION("the leader completes it if the request is lost") {
    cluster.drop(n1, n2);
    CHECK(cluster.run_until([&] { return is_complete(cluster, "1 2 3 4"); }, 1s));
    CHECK(cluster.leader() == n1);
  }
}

// Would catch two candidates, which split the votes.
TEST_CASE("a removed leader asks no second node to campaign", "[transfer]") {
  Cluster cluster;
  lead(cluster, n1);
  REQUIRE(cluster.change(n1, removing({n1})));
  exchange(cluster, n1, {n2, n3});
  REQUIRE(cluster.transfer(n1, n3));
  exchange(cluster, n1, {n3});
  exchange(cluster, n1, {n2});
  REQUIRE_FALSE(cluster.core(n1).is_leader());
  CHECK(cluster.sent<TimeoutNow>(n1, n2) == 0);
  cluster.settle();
  CHECK(cluster.leader() == n3);
}

// --- promotions ---

/// The nodes 1 to `voters` vote, and the next `learners` nodes join and decline to lead.
Cluster& join_apart(std::optional<Cluster>& cluster, std::uint64_t voters, std::uint64_t learners) {
  Setup setup;
  setup.voters.clear();
  for (std::uint64_t id = 1; id <= voters + learners; ++id) {
    (id <= voters ? setup.voters : setup.strangers).push_back({id});
  }
  lead(cluster.emplace(setup), n1);
  MembershipChange change = adding_learners(*cluster, setup.strangers);
  for (Member& member : change.add_learners) {
    member.promote = true;
    cluster->decline(member.id, true);
  }
  REQUIRE(cluster->change(n1, change));
  return *cluster;
}

// Would catch a vote for a node that is of no use in an election, also before it could say so.
TEST_CASE("a learner that reaches no majority does not enlarge the majority", "[learner]") {
  std::optional<Cluster> held;
  Cluster& cluster = join_apart(held, 3, 1);
  cluster.hold_machine(n4);
  cluster.decline(n4, GENERATE(false, true));  // It may not have judged its links yet.
  cluster.run_for(1s);
  cluster.decline(n4, true);
  cluster.release_machine(n4);
  cluster.run_for(1s);
  REQUIRE_FALSE(cluster.noted(n1, NoteKind::learner_promoted));
  for (const NodeId id : {n1, n4}) {
    CHECK(describe(core::change_waits_for(cluster.core(id))) ==
          "node 4 stays a learner until it reaches a majority of the voters");
  }
  SECTION("until it does") { cluster.decline(n4, false); }
  SECTION("unless it is promoted on request") { REQUIRE(cluster.change(n1, promoting({n4}))); }
  CHECK(cluster.run_until([&] { return is_complete(cluster, "1 2 3 4"); }, 200ms));
  CHECK(describe(core::change_waits_for(cluster.core(n1))).empty());
}

// Would catch a promotion while the report says "restoring", and so may not say more.
TEST_CASE("a learner that restores a snapshot does not enlarge the majority yet", "[learner]") {
  std::optional<Cluster> held;
  Cluster& cluster = join_apart(held, 3, 1);
  cluster.isolate(n4);
  cluster.run_for(100ms);
  cluster.compact(n1);
  cluster.hold_machine(n4);
  cluster.decline(n4, GENERATE(false, true));
  cluster.heal();
  cluster.run_for(1s);
  REQUIRE(cluster.core(n4).apply_queue().is_restoring());
  CHECK_FALSE(cluster.noted(n1, NoteKind::learner_promoted));
}

// Would catch a replacement of the third voter that waits, and two such votes in one change.
TEST_CASE("one learner that reaches no majority joins an even number of voters", "[learner]") {
  const std::uint64_t voters = GENERATE(2U, 4U);
  std::optional<Cluster> held;
  Cluster& cluster = join_apart(held, voters, 2);
  cluster.run_for(1s);
  CHECK(cluster.core(n1).membership().membership->voters().size() == voters + 1);
}

// --- the leader's removal ---

/// Node 1 leads, and these nodes decline to. A node can report that once it has applied an entry.
void lead_decliners(Cluster& cluster, const std::vector<NodeId>& ids) {
  lead(cluster, n1);
  for (const NodeId id : ids) cluster.decline(id, true);
  cluster.run_for(100ms);
}

/// Nodes 2 and 3 decline to lead from the joint entry of this change on.
void begin_declined(Cluster& cluster, const MembershipChange& change) {
  lead_decliners(cluster, {});
  REQUIRE(cluster.change(n1, change));
  for (const NodeId id : {n2, n3}) cluster.decline(id, true);
}

// Would catch a change that is accepted although the leader knows that it cannot end.
TEST_CASE("a change that takes the leader's vote is refused while no new voter could lead",
          "[membership]") {
  Cluster cluster(five_voters());
  lead_decliners(cluster, {n2, n3, n4});
  cluster.crash(n5);
  cluster.run_for(2s);
  const MembershipChange change = GENERATE(removing({n1}), demoting({n1}));
  const Result<EntryId> refused = cluster.change(n1, change);
  REQUIRE(refused.code() == Errc::conflict);
  CHECK(refused.error().detail.starts_with("no new voter could succeed the leader: node 2 is"));
  CHECK(refused.error().detail.ends_with("of the present voters, node 5 is down"));
  cluster.decline(n4, false);
  cluster.run_for(100ms);
  REQUIRE(cluster.change(n1, change));
  CHECK(cluster.run_until([&] { return cluster.leader() == n4; }, 100ms));
}

// Would catch a learner that counts as a successor only because it could not decline yet.
TEST_CASE("a learner succeeds the leader only after its first report", "[membership]") {
  Setup setup;
  setup.learners = {n4};
  Cluster cluster(setup);
  cluster.hold_machine(n4);
  lead_decliners(cluster, {});
  MembershipChange change = removing({n1, n2, n3});
  change.promote = {n4};
  const Result<EntryId> refused = cluster.change(n1, change);
  REQUIRE(refused.code() == Errc::conflict);
  CHECK(refused.error().detail.ends_with("node 4 has not reported its links yet"));
  cluster.release_machine(n4);
  cluster.run_for(100ms);
  CHECK(cluster.change(n1, change));
}

// Would catch a leader that leaves its group without a successor, or that never leaves.
TEST_CASE("a leader keeps its vote while all new voters decline", "[membership]") {
  Cluster cluster;
  begin_declined(cluster, GENERATE(removing({n1}), demoting({n1})));
  cluster.run_for(2s);
  REQUIRE(cluster.propose(n1, "x"));
  cluster.run_for(100ms);
  CHECK(cluster.machine(n2) == "x");
  const std::string why =
      "node 1 keeps its vote until one of the new voters (2, 3) reaches a majority of both the old "
      "and the new voters";
  for (const NodeId id : cluster.ids())
    CHECK(describe(core::change_waits_for(cluster.core(id))) == why);
  CHECK(cluster.change(n1, removing({n2})).error().detail.ends_with(why));
  cluster.decline(n3, false);
  CHECK(cluster.run_until([&] { return cluster.leader() == n3; }, 100ms));
  CHECK(describe(core::change_waits_for(cluster.core(n3))).empty());
}

// Would catch a leader that takes a restart or a healing for a mended link.
TEST_CASE("a voter that cannot repeat its decline does not end the wait", "[membership]") {
  Cluster cluster;
  begin_declined(cluster, removing({n1}));
  cluster.run_for(1s);
  NodeId successor = n2;
  SECTION("it has applied nothing since its restart") {
    cluster.crash(n2);
    cluster.hold_machine(n2);
    cluster.restart(n2);
    cluster.decline(n2, GENERATE(false, true));  // It may not have judged its links yet.
    cluster.run_for(1s);
    cluster.decline(n2, true);
    cluster.release_machine(n2);
  }
  SECTION("it heals") {
    cluster.lose_machine(n2);
    successor = n3;
  }
  cluster.run_for(1s);
  REQUIRE(cluster.leader() == n1);
  REQUIRE(cluster.core(n1).membership().membership->is_joint());
  cluster.decline(successor, false);
  CHECK(cluster.run_until([&] { return cluster.leader() == successor; }, 100ms));
}

// Would catch a leader that believes a report on the former membership.
TEST_CASE("a new voter without the joint entry is no successor", "[membership]") {
  Cluster cluster(five_voters());
  lead_decliners(cluster, {n2, n3, n4});
  cluster.hold_disk(n5);
  REQUIRE(cluster.change(n1, removing({n1})));
  cluster.run_for(1s);
  REQUIRE(cluster.core(n1).commit() == cluster.core(n1).membership().index);
  CHECK_FALSE(cluster.noted(n1, NoteKind::joint_left));
  SECTION("its acknowledgement ends the wait") {
    cluster.release_disk(n5);
    cluster.settle();
    CHECK(cluster.leader() == n5);
  }
  SECTION("an acknowledgement that waits for the disk carries the newest report") {
    cluster.decline(n5, true);
    cluster.release_disk(n5);
    cluster.settle();
    CHECK_FALSE(cluster.noted(n1, NoteKind::joint_left));
  }
}

TEST_CASE("a change does not wait if it is forced or the leader stays", "[membership]") {
  Cluster cluster;
  lead_decliners(cluster, {n2, n3});
  const bool is_forced = GENERATE(false, true);
  MembershipChange change = removing({is_forced ? n1 : n2});
  change.force = is_forced;
  REQUIRE(cluster.change(n1, change));
  cluster.settle();
  CHECK(members(cluster, n3) == (is_forced ? "2 3" : "1 3"));
}

// --- handovers for a full disk ---

/// Only node 2 has space, and the followers reach only the leader. So node 2 cannot win.
void fail_first_handover(Cluster& cluster) {
  lead(cluster, n1);
  for (const NodeId id : {n1, n3, n4, n5}) cluster.set_full(id, true);
  for (const NodeId a : {n2, n3, n4, n5}) {
    for (const NodeId b : {n2, n3, n4, n5}) cluster.cut(a, b);
  }
  cluster.run_for(2s + 20ms);
  REQUIRE(cluster.count(n1, NoteKind::bad_disk_hands_over) == 1);
  REQUIRE(cluster.run_until([&] { return has_replicated(cluster, n1); }));
}

// Would catch a leader that gives up each term within a tick, so that no write succeeds.
TEST_CASE("a failed handover for a full disk is repeated after a doubling wait", "[transfer]") {
  Cluster cluster(five_voters());
  fail_first_handover(cluster);
  std::size_t handovers = 1;
  for (const Duration wait : {1s, 2s, 4s, 8s, 8s}) {
    cluster.run_for(wait - 100ms);
    REQUIRE(cluster.count(n1, NoteKind::bad_disk_hands_over) == handovers);
    cluster.run_for(200ms);
    REQUIRE(cluster.count(n1, NoteKind::bad_disk_hands_over) == ++handovers);
    REQUIRE(cluster.run_until([&] { return has_replicated(cluster, n1); }));
  }
}

TEST_CASE("a leader that is stopping or has no state does not sit out that wait", "[transfer]") {
  Cluster cluster(five_voters());
  fail_first_handover(cluster);
  cluster.run_for(100ms);
  GENERATE(true, false) ? cluster.decline(n1, true) : cluster.lose_machine(n1);
  cluster.run_for(20ms);
  CHECK(cluster.count(n1, NoteKind::bad_disk_hands_over) == 2);
}

// Would catch a wait that begins with the term, or that follows a handover which has succeeded.
TEST_CASE("a node that is elected with a full disk hands over at once", "[transfer]") {
  Cluster cluster;
  lead(cluster, n2);
  cluster.set_full(n1, true);
  cluster.run_for(2s);
  for (std::size_t round = 1; round <= 3; ++round) {
    REQUIRE(cluster.transfer(cluster.leader(), n1));
    cluster.run_for(50ms);
    CHECK(cluster.count(n1, NoteKind::bad_disk_hands_over) == round);
    REQUIRE(cluster.leader() != n1);
  }
}

}  // namespace raft::test::links
