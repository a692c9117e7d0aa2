// Peers that cannot be believed: strangers, and members whose logs do not fit together.
#include "tests/libraft/core/changes.hpp"
#include "tests/libraft/core/scenario.hpp"

namespace raft::test {
namespace {

constexpr std::uint64_t many = 1'000'000;

/// One message of each kind, each claiming as much as it can.
std::vector<MessageBody> claims(Term in, InstanceId voter) {
  const EntryId last{in, index(many)};
  const LeaderMark leader{PeerSession{1}, ReadRound{many}, last.index, 0ms};
  const PeerMark peer{PeerSession{1}, ReadRound{many}, last.index};
  const auto entry = std::make_shared<const Entry>(Entry{in, index(1), {}, Command{{}, 0, "lie"}});
  const SnapshotMeta meta{last, {}, {index(1), std::make_shared<const Membership>()}};
  return {PreVoteRequest{in.next(), last, voter},
          PreVoteReply{in.next(), true},
          VoteRequest{last, false, voter},
          VoteRequest{last, true, voter},
          VoteReply{true},
          AppendRequest{leader, {}, {entry}},
          AppendAccepted{peer, last.index},
          AppendRejected{peer, {}, last},
          Heartbeat{leader},
          HeartbeatReply{peer},
          SnapshotOffer{leader, {meta, 1000, 1}},
          SnapshotDeclined{peer, last.index},
          TimeoutNow{},
          Removed{last.index}};
}

/// An append of the leader whose entry before is of another term than the one committed there.
Message append_behind_lost_entries(const Cluster& cluster, NodeId leader, NodeId to) {
  const core::Core& core = cluster.core(leader);
  const LeaderMark mark{core.leader_state()->peers.at(to).session, {}, {}, 0ms};
  return {leader, to, core.term(), AppendRequest{mark, {core.term(), index(2)}, {}}};
}

}  // namespace

// Would catch a healthy cluster that anybody with a socket can unseat, split or stop.
TEST_CASE("no word of a stranger moves a cluster that has a leader", "[trust]") {
  Setup setup;
  setup.strangers = {n7};
  Cluster cluster(setup);
  lead(cluster, n1);
  const Term now = cluster.core(n1).term();
  for (const std::uint64_t ahead : {0U, 1U, 1000U}) {
    for (const NodeId to : {n1, n2, n3}) {
      const Term in{now.value + ahead};
      for (const MessageBody& claim : claims(in, cluster.instance(to))) {
        INFO(name_of(claim) << ", " << ahead << " terms ahead, to node " << to_string(to));
        cluster.inject({n7, to, in, claim});
        cluster.settle();
        for (const NodeId id : {n1, n2, n3}) {
          REQUIRE(cluster.core(id).term() == now);
          REQUIRE(cluster.core(id).leader() == n1);
          REQUIRE_FALSE(cluster.noted(id, NoteKind::second_leader));
          REQUIRE_FALSE(cluster.core(id).removed());
        }
      }
    }
  }
  REQUIRE(cluster.propose(n1, "x"));
  CHECK(cluster.run_until([&] { return cluster.machine(n2) == "x"; }));
}

// Would catch a node with an old membership that never hears of those who lead by now.
TEST_CASE("a stranger may lead a node that hears of no leader", "[trust]") {
  Setup setup;
  setup.strangers = {n7};
  Cluster cluster(setup);
  lead(cluster, n1);
  const Message heartbeat{n7, n2, cluster.core(n1).term().next(), Heartbeat{}};
  cluster.inject(heartbeat);
  CHECK(cluster.count(n2, NoteKind::stranger_ignored) == 1);
  cluster.pass(cluster.core(n2).options().timing.election_timeout);
  cluster.inject(heartbeat);
  CHECK(cluster.core(n2).leader() == n7);
  cluster.inject({n3, n2, heartbeat.term, Heartbeat{}});  // But not beside a member.
  CHECK(cluster.core(n2).leader() == n3);
  CHECK_FALSE(cluster.noted(n2, NoteKind::second_leader));
}

TEST_CASE("a vote for a stranger counts only in its own term", "[trust]") {
  Setup setup;
  setup.strangers = {n7};
  Cluster cluster(setup);
  lead(cluster, n1);
  const Term next = cluster.core(n1).term().next();
  cluster.pass(cluster.core(n2).options().timing.election_timeout);
  cluster.inject({n7, n2, next, VoteRequest{{next, index(many)}, false, cluster.instance(n2)}});
  REQUIRE(cluster.core(n2).hard_state().vote == n7);
  cluster.inject({n3, n2, next, Heartbeat{}});
  cluster.inject({n7, n2, next.next(), Heartbeat{}});
  CHECK(cluster.core(n2).leader() == n3);
  CHECK(cluster.core(n2).term() == next);
}

// Would catch a leader that aborts, commits what is on no disk, or serves reads that nobody
// confirmed.
TEST_CASE("a leader believes no answer to what it never had", "[trust]") {
  Cluster cluster;
  lead(cluster, n1);
  const core::Core& leader = cluster.core(n1);
  const PeerSession session = leader.leader_state()->peers.at(n2).session;
  const Index beyond = leader.log().last_index().next();
  const std::vector<MessageBody> lies{AppendAccepted{{session, {}, {}}, beyond},
                                      HeartbeatReply{{session, {}, beyond}},
                                      HeartbeatReply{{session, ReadRound{many}, {}}}};
  for (std::size_t told = 0; told < lies.size(); ++told) {
    cluster.inject({n2, n1, leader.term(), lies[told]});
    CHECK(cluster.count(n1, NoteKind::log_contradicted) == told + 1);
  }
  CHECK(leader.commit() < beyond);
  CHECK(leader.leader_state()->peers.at(n2).match < beyond);
}

// Would catch an old copy of a disk that is served as a laggard for ever, or that commits what was
// replaced since.
TEST_CASE("a member that lacks what it acknowledged is found out, and commits nothing before",
          "[trust][bug-43]") {
  Cluster cluster;
  lead(cluster, n1);
  propose_many(cluster, n1, 3);
  converge(cluster);
  const core::Core& leader = cluster.core(n1);
  const Index match = leader.leader_state()->peers.at(n2).match;
  cluster.disconnect(n1, n2);
  cluster.connect(n1, n2);
  cluster.tick(n1, 60ms);
  std::size_t heard = 0;
  for (const Message& message : cluster.take(n1, n2)) {
    const auto* heartbeat = std::get_if<Heartbeat>(&message.body);
    if (heartbeat == nullptr) continue;
    ++heard;
    CHECK(heartbeat->mark.commit == index(0));
  }
  CHECK(heard > 0);
  const PeerSession session = leader.leader_state()->peers.at(n2).session;
  cluster.inject({n2, n1, leader.term(), AppendRejected{{session, {}, {}}, match, {}}});
  CHECK(cluster.noted(n1, NoteKind::entries_lost));
  CHECK(leader.leader_state()->peers.at(n2).match == match);
}

// Would catch a healthy node that is cut off as an old copy of itself.
TEST_CASE("a rejection that arrives after the acknowledgement of its entry proves no loss",
          "[trust]") {
  Cluster cluster;
  lead(cluster, n1);
  propose_many(cluster, n1, 3);
  converge(cluster);
  const core::Core& leader = cluster.core(n1);
  const core::Progress& peer = leader.leader_state()->peers.at(n2);
  REQUIRE(peer.match > Index{});
  cluster.inject({n2, n1, leader.term(), AppendRejected{{peer.session, {}, {}}, peer.match, {}}});
  CHECK_FALSE(cluster.noted(n1, NoteKind::entries_lost));
}

// Would catch acknowledged entries that vanish without a word: two of three disks have lost them,
// and elect a leader that writes others in their place.
TEST_CASE("a leader that lacks committed entries hears of it and is not followed", "[trust]") {
  Setup setup;
  setup.logs = {{n1, {1, 1, 1}}, {n2, {1, 1, 1}}, {n3, {1, 1, 1}}};
  Cluster cluster(setup);
  lead(cluster, n1);
  const std::string terms = cluster.log_terms(n3);
  cluster.run_for(100ms);
  REQUIRE(cluster.core(n3).commit() > index(2));
  cluster.inject(append_behind_lost_entries(cluster, n1, n3));
  CHECK(cluster.noted(n3, NoteKind::leader_denied));
  cluster.settle();
  CHECK(cluster.noted(n1, NoteKind::log_contradicted));
  CHECK_FALSE(cluster.noted(n3, NoteKind::log_contradicted));
  cluster.inject(append_behind_lost_entries(cluster, n1, n3));  // It goes on nevertheless.
  CHECK(cluster.noted(n3, NoteKind::log_contradicted));
  CHECK(cluster.log_terms(n3) == terms);
}

}  // namespace raft::test
