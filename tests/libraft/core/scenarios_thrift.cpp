// A thrifty leader: what it defers, and that nothing waits for longer than a tick.
#include "tests/libraft/core/scenario.hpp"

namespace raft::test {
namespace {

Setup thrifty() {
  Setup setup;
  setup.thrifty = true;
  setup.tuning.append_bytes_max = 1'000;
  setup.strangers = {n4};
  return setup;
}

/// Node 1 leads, and node 2 has answered a write and a read before node 3, which is the spare.
struct WithSpare {
  WithSpare() {
    lead(cluster, n1);
    tick();
    cluster.hold(n3, n1);
    write();
    read();
    cluster.release(n3, n1);
    cluster.settle();
    cluster.forget_notes();
  }

  Index write(const std::string& command = "x") {
    const Index index = cluster.propose(n1, command).value().index;
    cluster.settle();
    return index;
  }
  std::uint64_t read() {
    const std::uint64_t ticket = cluster.read(n1).value();
    cluster.settle();
    return ticket;
  }
  void tick() {
    cluster.tick(n1, Timing().tick);
    cluster.settle();
  }
  Index last_of(NodeId id) const { return cluster.core(id).log().last_index(); }

  Cluster cluster{thrifty()};
};

}  // namespace

// Would catch a spare that syncs as often as the others, or that falls behind for ever.
TEST_CASE_METHOD(WithSpare, "a spare gets the entries of a tick in one message", "[thrift]") {
  for (int i = 0; i < 5; ++i) write();
  CHECK(cluster.applied(n1) == last_of(n1));
  CHECK(cluster.sent<AppendRequest>(n1, n3) == 0);
  tick();
  CHECK(cluster.sent<AppendRequest>(n1, n3) == 1);
  CHECK(cluster.is_converged());
}

TEST_CASE_METHOD(WithSpare, "a read round does not ask a spare", "[thrift]") {
  CHECK(cluster.grants(n1).contains(read()));
  CHECK(cluster.sent<Heartbeat>(n1, n3) == 0);
}

// Would catch a cluster that stands still, or loses a tick with each request, for one follower.
TEST_CASE_METHOD(WithSpare, "a spare takes the place of a follower that fails", "[thrift]") {
  cluster.isolate(n2);
  const Index written = write();
  const std::uint64_t ticket = read();
  REQUIRE(cluster.core(n1).commit() < written);
  REQUIRE_FALSE(cluster.grants(n1).contains(ticket));
  SECTION("at the next tick") { tick(); }
  SECTION("at once if its connection breaks") {
    cluster.lose_peer(n1, n2);
    cluster.settle();
  }
  CHECK(cluster.core(n1).commit() == written);
  CHECK(cluster.grants(n1).contains(ticket));
  write();
  CHECK(cluster.core(n1).commit() == written.next());
  CHECK(cluster.grants(n1).contains(read()));
}

TEST_CASE_METHOD(WithSpare, "a read alone reaches the spare at the next tick", "[thrift]") {
  cluster.tell_commit(n1, n3);  // Else that would be the reason for a heartbeat.
  cluster.isolate(n2);
  const std::uint64_t ticket = read();
  REQUIRE_FALSE(cluster.grants(n1).contains(ticket));
  tick();
  CHECK(cluster.grants(n1).contains(ticket));
}

// Would catch writes that wait for a hung disk again after each read that its node has confirmed.
TEST_CASE_METHOD(WithSpare, "a quick answer to reads does not count for writes", "[thrift]") {
  cluster.hold_disk(n2);
  write();
  tick();
  read();
  write();
  CHECK(cluster.applied(n1) == last_of(n1));
}

// Would catch linearizable reads on a follower that take a tick each while others write.
TEST_CASE_METHOD(WithSpare, "nothing is deferred for a follower with clients", "[thrift]") {
  const Index written = write();
  cluster.peer_has_clients(n1, n3);
  cluster.settle();
  CHECK(cluster.applied(n3) == written);
  write();
  CHECK(last_of(n3) == last_of(n1));
}

TEST_CASE_METHOD(WithSpare, "a spare does not wait for the tick", "[thrift]") {
  write();
  REQUIRE(last_of(n3) < last_of(n1));
  SECTION("once a message is full") { write(std::string(1'000, 'x')); }
  SECTION("with a new membership") {
    MembershipChange change;
    change.add_learners = {cluster.member(n4)};
    REQUIRE(cluster.change(n1, change));
    cluster.settle();
  }
  SECTION("if it is to lead") {
    REQUIRE(cluster.transfer(n1, n3));
    cluster.settle();
    CHECK(cluster.leader() == n3);
  }
  CHECK(last_of(n3) == last_of(n1));
}

// Would catch a busy node that cannot get a second voter, or that stops with its last entries
// unsent.
TEST_CASE("the spare learner of a single voter", "[thrift]") {
  Setup setup = thrifty();
  setup.voters = {n1};
  setup.learners = {n2};
  Cluster cluster(setup);
  lead(cluster, n1);
  for (int i = 0; i < 3; ++i) REQUIRE(cluster.propose(n1, "x"));
  cluster.settle();
  REQUIRE(cluster.core(n2).log().last_index() < cluster.core(n1).commit());
  SECTION("counts as caught up") {
    MembershipChange change;
    change.promote = {n2};
    CHECK(cluster.change(n1, change));
  }
  SECTION("gets its entries when the leader looks for a successor") {
    CHECK_FALSE(cluster.transfer(n1, NodeId{}));
  }
  cluster.settle();
  CHECK(cluster.core(n2).log().last_index() == cluster.core(n1).log().last_index());
}

}  // namespace raft::test
