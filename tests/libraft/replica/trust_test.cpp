// Other nodes that contradict what this one knows: strangers lose their connection, and a member
// ends the group with its name. The process goes on in either case.
#include <catch2/catch.hpp>
#include <string>

#include "tests/libraft/replica/hand_group.hpp"

namespace raft::replica::trust_cases {
namespace {

using namespace raft::test;

constexpr NodeId stranger{9};

struct Members {
  HandGroup group{3};
  const NodeId leader = group.leader();
  const NodeId follower = group.follower();

  /// An acknowledgement of entries that the leader never had.
  void acknowledge_too_much(NodeId in_name_of) {
    const Term term = group.replica(leader).core().term();
    group.replica(leader).receive({in_name_of, leader, term, AppendAccepted{{}, Index{1'000'000}}});
    group.settle();
  }
  std::optional<Error> failure(NodeId id) { return group.replica(id).failure(); }
  const std::vector<NodeId>& disconnected(NodeId id) { return group.node(id).outbox.disconnected; }
};

}  // namespace

// Catches an abort, and a failure that leaves its operator guessing which two nodes to compare.
TEST_CASE("a member that contradicts the log ends the group with its name", "[replica][trust]") {
  Members members;
  members.acknowledge_too_much(members.follower);
  REQUIRE(members.failure(members.leader));
  CHECK(members.failure(members.leader)->code == Errc::corrupt);
  const std::string detail = members.failure(members.leader)->detail;
  CHECK(detail.starts_with("node " + to_string(members.follower) + " has another log"));
}

// Catches a group that any stranger at the port can end.
TEST_CASE("a stranger that contradicts the log loses its connection", "[replica][trust]") {
  Members members;
  NodeId liar = stranger;
  SECTION("in its own name") {}
  SECTION("in the name of a member") {
    liar = members.follower;
    members.group.node(members.leader).outbox.proves_all = false;
  }
  members.acknowledge_too_much(liar);
  CHECK_FALSE(members.failure(members.leader));
  CHECK(members.disconnected(members.leader) == std::vector{liar});
}

// Catches an old copy of a disk that stays a member, and a liar that gets the true member refused.
TEST_CASE("a member that has lost what it acknowledged is cut off and judged again",
          "[bug-43][replica][trust]") {
  Members members;
  members.group.propose(1);
  members.group.settle();
  Replica& leader = members.group.replica(members.leader);
  HandNode& node = members.group.node(members.leader);
  node.outbox.proves_all = GENERATE(true, false);
  const core::Progress& peer = leader.core().leader_state()->peers.at(members.follower);
  // What comes late, from before it acknowledged the entry, is no proof.
  leader.receive({members.follower, members.leader, leader.core().term(),
                  AppendRejected{{peer.session, {}, {}}, peer.match, {}}});
  members.group.settle();
  CHECK(members.disconnected(members.leader).empty());
  leader.peer_lost(members.follower);
  leader.peer_connected(members.follower);
  leader.receive({members.follower, members.leader, leader.core().term(),
                  AppendRejected{{peer.session, {}, {}}, peer.match, {}}});
  members.group.settle();
  CHECK_FALSE(leader.failure());
  CHECK(members.disconnected(members.leader) == std::vector{members.follower});
  CHECK(node.driver.judged_again.contains(members.follower) == node.outbox.proves_all);
}

// Catches a node that a stranger talks out of its own directory.
TEST_CASE("only members know whether this node is still one", "[replica][trust]") {
  Members members;
  Replica& node = members.group.replica(members.follower);
  for (const Refusal reason : {Refusal::rolled_back, Refusal::id_taken, Refusal::removed}) {
    node.refused(stranger, {reason, {}, Index{1'000'000}, "a lie"});
  }
  node.receive({stranger, members.follower, node.core().term(), Removed{Index{1'000'000}}});
  members.group.settle();
  CHECK_FALSE(node.failure());
  node.refused(members.leader, {Refusal::rolled_back, {}, {}, "an old copy"});
  CHECK(node.failure());
}

// Catches a port through which anybody writes, removes members, or answers in the leader's place.
TEST_CASE("requests of strangers are not heard", "[replica][trust]") {
  Members members;
  Replica& leader = members.group.replica(members.leader);
  MembershipChange change;
  change.remove.push_back(members.follower);
  const std::vector<ServiceBody> requests{
      ProposeRequest{},  ProposeReply{}, ChangeRequest{{}, change},
      TransferRequest{}, ServiceReply{}, ChunkRequest{}};
  const Index last = leader.core().log().last_index();
  for (const ServiceBody& request : requests) {
    leader.receive(ServiceMessage{stranger, members.leader, request}, {});
    members.group.settle();
  }
  CHECK(members.disconnected(members.leader).size() == requests.size());
  CHECK(leader.core().log().last_index() == last);
}

}  // namespace raft::replica::trust_cases
