// Linearizable reads (RD). Each would let a client read the past, or wait for ever, if it failed.
// That no answer is older than what was committed when it was asked for (R1) is checked on every
// read in every test here.
//
// Shown elsewhere:
//   RD-02, RD-06  reads that a follower passes on: tests/libraft/replica
//   RD-11  lease reads without check-quorum are refused when a group starts: tests/libraft/replica
//   RD-14  a lease under clocks that drift beyond the bound: the simulator, where clocks differ
//   RD-16  there is no operation that forgets a leader
#include "tests/libraft/core/changes.hpp"
#include "tests/libraft/core/scenario.hpp"

namespace raft::test {
namespace {

bool is_answered(const Cluster& cluster, NodeId id, std::uint64_t ticket) {
  return cluster.grants(id).contains(ticket);
}

/// Asks the leader, and the next one if a read fails with its leadership.
Index read_until_granted(Cluster& cluster) {
  NodeId id;
  std::optional<std::uint64_t> ticket;
  std::optional<Index> index;
  REQUIRE(cluster.run_until([&] {
    if (ticket && is_answered(cluster, id, *ticket)) {
      index = cluster.grants(id).at(*ticket);
      ticket.reset();
    }
    if (index) return true;
    if (!ticket) {
      id = cluster.leader();
      if (id) {
        if (const auto asked = cluster.read(id)) ticket = *asked;
      }
    }
    return false;
  }));
  return *index;
}

Setup with_leases() {
  Setup setup;
  setup.lease_reads = true;
  return setup;
}

/// A pre-vote request that would be granted but for promises.
Message pre_vote_request(const Cluster& cluster, NodeId from, NodeId to) {
  const core::Core& candidate = cluster.core(from);
  return {from, to, candidate.term(),
          PreVoteRequest{candidate.term().next(), candidate.log().last(), cluster.instance(to)}};
}

bool granted(const Cluster& cluster, NodeId voter, NodeId candidate) {
  const auto replies = cluster.in_flight(voter, candidate);
  REQUIRE_FALSE(replies.empty());
  return std::get<PreVoteReply>(replies.back().body).granted;
}

}  // namespace

// Would catch a leader that answers from memory.
TEST_CASE("RD-01 a read on the leader is answered after a round of a majority", "[RD-01][read]") {
  Cluster cluster;
  cluster.elect(n1);
  propose_many(cluster, n1, 3);
  cluster.settle();
  const auto ticket = cluster.read(n1);
  REQUIRE(ticket);
  CHECK_FALSE(is_answered(cluster, n1, *ticket));
  CHECK(cluster.noted(n1, NoteKind::read_round_started));
  cluster.deliver(n1, n3);
  CHECK_FALSE(is_answered(cluster, n1, *ticket));
  cluster.deliver(n3, n1);
  REQUIRE(is_answered(cluster, n1, *ticket));
  CHECK(cluster.grants(n1).at(*ticket) == index(4));
}

// Would catch reads that are lost where messages are.
TEST_CASE("RD-01 reads are answered whatever is lost", "[RD-01][read]") {
  for_each_variant([](const Variant& variant) {
    Cluster cluster(variant.apply());
    cluster.elect(n1);
    for (int round = 0; round < 10; ++round) {
      propose_many(cluster, n1, 1);
      cluster.run_for(50ms);
      const Index index = read_until_granted(cluster);
      CHECK(cluster.run_until([&] { return cluster.applied(cluster.leader()) >= index; }));
    }
  });
}

// Would catch a follower that waits for the next heartbeat to learn what its readers wait for.
TEST_CASE("RD-02 a leader tells a peer at once what is committed, if it is asked to",
          "[RD-02][read]") {
  Cluster cluster;
  cluster.elect(n1);
  propose_many(cluster, n1, 3);
  cluster.settle();
  REQUIRE(cluster.applied(n2) < index(4));
  cluster.tell_commit(n1, n2);
  cluster.tell_commit(n1, n2);
  CHECK(cluster.in_flight(n1, n2).size() == 1);
  cluster.settle();
  CHECK(cluster.applied(n2) == index(4));
}

// Would catch a follower that believes in a dead leader for as long as no other can be elected: its
// clients would wait for an answer that nobody gives.
TEST_CASE("RD-04 with the leader's connection broken nobody waits for it", "[RD-04][read]") {
  Setup setup;
  setup.learners = {n4};
  Cluster cluster(setup);
  lead(cluster, n1);
  for (const NodeId id : {n2, n4}) {
    REQUIRE(cluster.core(id).leader_at_hand() == n1);
    cluster.isolate(id);
    cluster.disconnect(n1, id);
    CHECK(cluster.core(id).leader_at_hand() == NodeId{});
  }
}

// Would catch a learner, which never campaigns, that names a silent leader for ever.
TEST_CASE("RD-04 a learner forgets a leader that has fallen silent", "[RD-04][LN-09][read]") {
  Setup setup;
  setup.learners = {n4};
  Cluster cluster(setup);
  lead(cluster, n1);
  REQUIRE(cluster.core(n4).leader_at_hand() == n1);
  cluster.tick(n4, 2s);
  CHECK(cluster.core(n4).leader_at_hand() == NodeId{});
}

// Would catch a new leader that does not know yet what its predecessor committed (etcd #7331).
TEST_CASE("RD-03 a leader answers no read before an entry of its own term is committed",
          "[RD-03][bug-3][read]") {
  Cluster cluster;
  cluster.elect(n1);
  propose_many(cluster, n1, 3);
  cluster.settle();
  cluster.crash(n1);
  cluster.campaign(n2);
  while (!cluster.core(n2).is_leader()) {
    cluster.deliver(n2, n3);
    cluster.deliver(n3, n2);
  }
  REQUIRE(cluster.core(n2).commit() < index(4));
  const auto ticket = cluster.read(n2);
  REQUIRE(ticket);
  CHECK_FALSE(cluster.noted(n2, NoteKind::read_round_started));
  cluster.drop_all();
  cluster.tick(n2, 100ms);
  CHECK_FALSE(is_answered(cluster, n2, *ticket));
  cluster.settle();
  REQUIRE(cluster.run_until([&] { return is_answered(cluster, n2, *ticket); }));
  CHECK(cluster.grants(n2).at(*ticket) >= index(5));
}

// Would catch a deposed leader that goes on answering its clients.
TEST_CASE("RD-04 a leader without a majority answers no read", "[RD-04][read]") {
  Setup setup;
  setup.voters = {n1, n2, n3, n4, n5};
  Cluster cluster(setup);
  cluster.elect(n1);
  cluster.partition({{n1, n2}, {n3, n4, n5}});
  const auto own = cluster.read(n1);
  REQUIRE(own);
  cluster.elect(n3);
  propose_many(cluster, n3, 1);
  cluster.run_for(1s);
  REQUIRE(is_answered(cluster, n1, *own));  // With its leadership.
  CHECK_FALSE(cluster.grants(n1).at(*own));
  CHECK(refusal(cluster.read(n1)) == Errc::not_leader);
  cluster.heal();
  CHECK(read_until_granted(cluster) > index(2));
}

// Would catch a number that is used again in another term: a late answer to a round of the former
// reign would confirm one of the present (etcd #20418).
TEST_CASE("RD-05 late answers of an earlier term confirm no read", "[RD-05][read]") {
  Cluster cluster;
  cluster.elect(n1);
  REQUIRE(cluster.read(n1));
  cluster.deliver(n1, n2);
  cluster.deliver(n1, n3);
  auto late = cluster.take(n2, n1);
  for (const Message& message : cluster.take(n3, n1)) late.push_back(message);
  REQUIRE(late.size() >= 2);
  cluster.elect(n2);
  cluster.elect(n1);
  const auto ticket = cluster.read(n1);
  REQUIRE(ticket);
  cluster.drop_all();
  for (int copy = 0; copy < 3; ++copy) {
    for (const Message& message : late) cluster.inject(message);
  }
  CHECK_FALSE(is_answered(cluster, n1, *ticket));
  CHECK(cluster.core(n1).is_leader());
  REQUIRE(cluster.run_until([&] { return is_answered(cluster, n1, *ticket); }));
  CHECK(cluster.grants(n1).at(*ticket));
}

// Would catch a round that is confirmed by answers sent before it began.
TEST_CASE("RD-05 answers to an earlier round or connection confirm no later read",
          "[RD-05][read]") {
  Cluster cluster;
  cluster.elect(n1);
  cluster.tick(n1, 50ms);
  for (const NodeId id : {n2, n3}) cluster.deliver(n1, id);
  auto late = cluster.take(n2, n1);  // Heartbeats before any read.
  const auto ticket = cluster.read(n1);
  REQUIRE(ticket);
  for (const NodeId id : {n2, n3}) cluster.deliver(n1, id);
  SECTION("an earlier round") {
    cluster.drop_all();
    for (const Message& message : late) cluster.inject(message);
    CHECK_FALSE(is_answered(cluster, n1, *ticket));
  }
  SECTION("an earlier connection") {
    late = cluster.take(n2, n1);
    cluster.drop_all();
    cluster.lose_peer(n1, n2);
    for (const Message& message : late) cluster.inject(message);
    CHECK(cluster.noted(n1, NoteKind::stale_session_ignored));
    CHECK_FALSE(is_answered(cluster, n1, *ticket));
  }
  CHECK(cluster.run_until([&] { return is_answered(cluster, n1, *ticket); }));
}

// Would catch a read that waits for those who are no longer asked.
TEST_CASE("RD-07 reads are released when fewer voters suffice", "[RD-07][read]") {
  Cluster cluster;
  cluster.elect(n1);
  REQUIRE(cluster.change(n1, removing({n2, n3})));
  cluster.deliver(n1, n2);
  const auto before = cluster.take(n2, n1);  // It acknowledges the change, before any round.
  const auto ticket = cluster.read(n1);
  REQUIRE(ticket);
  cluster.drop_all();
  CHECK_FALSE(is_answered(cluster, n1, *ticket));
  for (const Message& message : before) cluster.inject(message);
  REQUIRE(members(cluster, n1) == "1");
  REQUIRE(is_answered(cluster, n1, *ticket));
  CHECK(cluster.grants(n1).at(*ticket));
}

// Would catch a read confirmed by one half, while the other may have elected somebody else.
TEST_CASE("RD-08 a read in a joint membership needs a majority of both halves", "[RD-08][read]") {
  const std::vector<std::vector<NodeId>> halves{{n1, n2, n3}, {n1, n4, n5}};
  for (const auto& half : halves) {
    Setup setup;
    setup.learners = {n4, n5};
    Cluster cluster(setup);
    cluster.elect(n1);
    MembershipChange change = promoting({n4, n5});
    change.remove = {n2, n3};
    REQUIRE(cluster.change(n1, change));
    cluster.drop_all();
    REQUIRE(members(cluster, n1) == "1 4 5 after 1 2 3");
    cluster.partition({half});
    const auto ticket = cluster.read(n1);
    REQUIRE(ticket);
    cluster.settle();
    CHECK_FALSE(is_answered(cluster, n1, *ticket));
    cluster.heal();
    cluster.run_for(100ms);
    REQUIRE(is_answered(cluster, n1, *ticket));
    CHECK(cluster.grants(n1).at(*ticket));
  }
}

// Would catch a group of one that waits for nobody's answer, or does not wait for its own disk.
TEST_CASE("RD-09 a single voter needs no message, but a committed entry of its own term",
          "[RD-09][read]") {
  Setup setup;
  setup.voters = {n1};
  Cluster cluster(setup);
  cluster.hold_disk(n1);
  cluster.campaign(n1);
  cluster.persist(n1);
  REQUIRE(cluster.core(n1).is_leader());
  const auto ticket = cluster.read(n1);
  REQUIRE(ticket);
  CHECK_FALSE(is_answered(cluster, n1, *ticket));
  cluster.persist(n1);
  REQUIRE(is_answered(cluster, n1, *ticket));
  CHECK(cluster.grants(n1).at(*ticket) == index(1));
  CHECK(cluster.in_flight().empty());
}

// Would catch a lease that asks everybody all the same, or that never ends.
TEST_CASE("RD-10 a lease read needs no message within the lease, and a round after it",
          "[RD-10][read]") {
  Cluster cluster(with_leases());
  cluster.elect(n1);
  cluster.run_for(200ms);
  const auto within = cluster.read(n1, true);
  REQUIRE(within);
  CHECK(cluster.grants(n1).at(*within) == cluster.core(n1).commit());
  CHECK(cluster.in_flight().empty());
  const auto plain = cluster.read(n1);
  REQUIRE(plain);
  CHECK_FALSE(is_answered(cluster, n1, *plain));
  cluster.drop_all();
  cluster.pass(460ms);
  const auto after = cluster.read(n1, true);
  REQUIRE(after);
  CHECK_FALSE(is_answered(cluster, n1, *after));
  CHECK(cluster.run_until([&] { return is_answered(cluster, n1, *after); }));
}

// Would catch a lease that begins when the answers arrive: their senders' promises began earlier.
TEST_CASE("RD-10 a lease runs from the sending of its round", "[RD-10][read]") {
  Cluster cluster(with_leases());
  cluster.elect(n1);
  cluster.run_for(2s);
  while (cluster.in_flight().empty()) cluster.tick(n1, 10ms);  // A round leaves.
  const Instant sent = cluster.now();
  cluster.deliver(n1, n2);
  cluster.hold(n2, n1);
  cluster.isolate(n3);
  cluster.pass(440ms);
  cluster.release(n2, n1);
  cluster.deliver(n2, n1);
  const auto within = cluster.read(n1, true);
  REQUIRE(within);
  CHECK(is_answered(cluster, n1, *within));
  cluster.pass(sent + 450ms - cluster.now());
  const auto after = cluster.read(n1, true);
  REQUIRE(after);
  CHECK_FALSE(is_answered(cluster, n1, *after));
}

// Would catch a lease that ends while there is nobody to read, so that the first read is slow.
TEST_CASE("RD-10 heartbeats renew the lease of an idle leader", "[RD-10][read]") {
  Cluster cluster(with_leases());
  cluster.elect(n1);
  for (int i = 0; i < 20; ++i) {
    cluster.run_for(490ms);
    const auto own = cluster.read(n1, true);
    REQUIRE(own);
    CHECK(is_answered(cluster, n1, *own));
  }
}

// Would catch reads that wait for a round which one peer gets only with its next heartbeat.
TEST_CASE("a round that renews the lease goes to all peers at once", "[read]") {
  Cluster cluster(with_leases());
  cluster.elect(n1);
  cluster.run_for(2s);
  const auto tick_until_round = [&] {
    for (; cluster.in_flight(n1, n3).empty(); cluster.tick(n1, 10ms)) cluster.settle();
  };
  tick_until_round();
  cluster.settle();
  cluster.tick(n1, 20ms);
  cluster.disconnect(n1, n2);
  cluster.connect(n1, n2);  // It is probed now, so its next heartbeat is due later.
  tick_until_round();
  CHECK(cluster.in_flight(n1, n2).size() == 1);
}

// Would catch a lease of an old leader that runs while another one is elected: its voter forgot the
// promise in a restart.
TEST_CASE("RD-12 a promise not to elect anyone outlives a restart", "[RD-12][read]") {
  Cluster cluster(with_leases());
  cluster.elect(n1);
  cluster.run_for(200ms);
  REQUIRE(cluster.disk(n2).hard_state().lease_seen == 500ms);
  cluster.restart(n2);
  cluster.pass(499ms);
  cluster.inject(pre_vote_request(cluster, n3, n2));
  CHECK_FALSE(granted(cluster, n2, n3));
  CHECK(cluster.noted(n2, NoteKind::vote_refused_lease));
  const VoteRequest request{cluster.core(n3).log().last(), false, cluster.instance(n2)};
  cluster.inject({n3, n2, term(2), request});
  CHECK(cluster.disk(n2).hard_state().vote == NodeId{});
  cluster.pass(1ms);
  cluster.inject({n3, n2, term(2), request});
  CHECK(cluster.disk(n2).hard_state().vote == n3);
}

// Would catch a broken connection that waives what was promised: a leader that is only cut off from
// two of its clients' nodes would serve from its lease while another leads.
TEST_CASE("RD-12 a promise holds although the leader's connection broke", "[RD-12][RD-16][read]") {
  Cluster cluster(with_leases());
  cluster.elect(n1);
  cluster.run_for(200ms);
  const Instant promised = cluster.core(n2).election_timer().promised_until();
  cluster.isolate(n1);
  for (const NodeId id : {n2, n3}) cluster.lose_peer(id, n1);
  while (cluster.now() + 10ms < promised) {
    cluster.run_for(10ms);
    CHECK(cluster.leader() == n1);
    CHECK(cluster.core(n2).term() == term(1));
  }
  CHECK(cluster.run_until([&] { return cluster.leader() == n2 || cluster.leader() == n3; }, 1s));
}

// Would catch a leader that slept through its own deposition and answers as if nothing had happened
// (etcd #20418, Redis-Raft #19).
TEST_CASE("RD-13 a leader pauses for ten election timeouts with a read under way",
          "[RD-13][read]") {
  for (const bool lease_reads : {false, true}) {
    Setup setup;
    setup.lease_reads = lease_reads;
    Cluster cluster(setup);
    cluster.elect(n1);
    cluster.run_for(200ms);
    const auto before = cluster.read(n1);
    cluster.deliver(n1, n2);
    for (const NodeId id : {n2, n3}) cluster.hold(id, n1);
    cluster.pass(5s);
    cluster.elect(n2);
    propose_many(cluster, n2, 3);
    cluster.settle();
    REQUIRE(cluster.core(n1).is_leader());
    const auto after = cluster.read(n1, lease_reads);  // It wakes up.
    REQUIRE((before && after));
    CHECK_FALSE(is_answered(cluster, n1, *after));
    for (const NodeId id : {n2, n3}) cluster.release(id, n1);
    cluster.settle();
    CHECK(is_answered(cluster, n1, *before));
    REQUIRE(is_answered(cluster, n1, *after));
    CHECK_FALSE(cluster.grants(n1).at(*after));
  }
}

// Would catch a round that nobody else has to confirm, and that nobody confirms.
TEST_CASE("a single voter reads beside a learner that is silent", "[read]") {
  Setup setup = with_leases();
  setup.voters = {n1};
  setup.learners = {n4};
  Cluster cluster(setup);
  cluster.elect(n1);
  cluster.run_for(200ms);
  cluster.isolate(n4);
  for (const bool lease : {true, false}) {
    cluster.run_for(1s);
    const auto ticket = cluster.read(n1, lease);
    REQUIRE(ticket);
    cluster.settle();
    CHECK(is_answered(cluster, n1, *ticket));
  }
}

// Would catch a read that is served from a machine which has not been given its log back yet
// (Redis-Raft #18, etcd #3879).
TEST_CASE("RD-15 a read right after a restart waits for the replay", "[RD-15][read]") {
  Setup setup;
  setup.voters = {n1};
  Cluster cluster(setup);
  cluster.elect(n1);
  propose_many(cluster, n1, 3);
  cluster.crash(n1);
  cluster.hold_machine(n1);
  cluster.restart(n1);
  cluster.elect(n1);
  const auto ticket = cluster.read(n1);
  REQUIRE(ticket);
  REQUIRE(is_answered(cluster, n1, *ticket));
  CHECK(cluster.grants(n1).at(*ticket) == index(5));
  CHECK(cluster.applied(n1) == index(0));
  cluster.release_machine(n1);
  CHECK(cluster.applied(n1) >= *cluster.grants(n1).at(*ticket));
}

// Would catch a node that answers for the leader.
TEST_CASE("RD-06 only a leader is asked for reads", "[RD-06][read]") {
  Cluster cluster;
  CHECK(refusal(cluster.read(n1)) == Errc::not_leader);
  cluster.elect(n1);
  CHECK(refusal(cluster.read(n3)) == Errc::not_leader);
}

}  // namespace raft::test
