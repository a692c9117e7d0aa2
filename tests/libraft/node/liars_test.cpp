// Whoever reaches the Raft port can say anything there. It costs the sender its connection, and the
// cluster nothing: no leader, no node, no write.
#include <catch2/catch.hpp>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "tests/libraft/node/group_nodes.hpp"
#include "tests/libraft/tcp/raw_client.hpp"
#include "transport/connection_machine.hpp"

namespace raft {
namespace {

using ::test::GroupNodes;

constexpr std::uint64_t group = 1;
constexpr std::uint64_t many = 1'000'000;

/// A socket that speaks the protocol in whatever name it likes.
class Liar {
 public:
  Liar(GroupNodes& nodes, std::uint64_t to, const Hello& hello)
      : client_(nodes.context(), nodes.address(to)),
        machine_(wire::ConnectionMachine::Side::dialler, hello, {}) {
    client_.write(machine_.take_output());
    nodes.run_until([&] { return has_answer(); });
  }

  /// Whether it was let in. Refused or closed is an answer, too.
  bool is_welcome() const { return machine_.is_established(); }
  bool is_closed() const { return client_.is_closed_by_peer(); }
  template <class AnyMessage>
  void say(const AnyMessage& message) {
    machine_.send(GroupId{group}, message);
    client_.write(machine_.take_output());
  }
  void refuse(const Refused& refused) {
    machine_.refuse(refused);
    client_.write(machine_.take_output());
  }

 private:
  bool has_answer() {
    machine_.received(BytesView(client_.got()).substr(fed_));
    fed_ = client_.got().size();
    for (const wire::Event& event : machine_.take_events()) {
      if (std::holds_alternative<wire::HelloReceived>(event)) machine_.accept();
    }
    return machine_.is_established() || machine_.is_closed() || client_.is_closed_by_peer();
  }

  test::RawClient client_;
  wire::ConnectionMachine machine_;
  std::size_t fed_ = 0;
};

/// Three nodes that have agreed on a word, and all that must stay as it is.
class Cluster {
 public:
  GroupNodes nodes;

  Cluster() {
    start(1, ::test::bootstrap());
    for (const std::uint64_t id : {2U, 3U}) {
      start(id, ::test::join(nodes.address(1)));
      std::set<std::uint64_t> voters;
      for (std::uint64_t each = 1; each <= id; ++each) voters.insert(each);
      nodes.run_until_voters(1, group, voters);
    }
    nodes.propose(1, group, "before");
    nodes.run_until(
        [&] { return nodes.words(2, group).size() + nodes.words(3, group).size() == 2; });
    term_ = status(1).term;
  }

  void start(std::uint64_t id, const Founding& how) {
    const Node& node = nodes.open(id);
    nodes.start(id, group, how);
    identities_[id] = node.identity();
  }
  Status status(std::uint64_t id) { return nodes.group(id, group).status(); }
  Term term() const { return term_; }

  /// What a node says of itself, as anybody can hear and repeat it.
  Hello hello(std::uint64_t as, std::uint64_t boots_ahead = 0) const {
    Hello hello;
    hello.version_max = newest_library_version;
    hello.cluster = identities_.at(1).cluster;
    hello.node = {as};
    hello.instance = {9, 9};
    hello.boot = {1 + boots_ahead};
    if (const auto member = identities_.find(as); member != identities_.end()) {
      hello.instance = member->second.instance;
      hello.boot = {member->second.boot.value + boots_ahead};
      hello.standings = {{GroupId{group}, Index{1}, Term{1}, Index{many}}};
    }
    return hello;
  }
  InstanceId instance(std::uint64_t id) const { return identities_.at(id).instance; }

  /// Nobody failed, and writes go on.
  void check_alive() {
    nodes.propose(2, group, "after");
    for (const std::uint64_t id : {1U, 2U, 3U}) CHECK(nodes.failures(id).empty());
  }
  /// Besides, the same leader leads in the same term.
  void check_unharmed() {
    check_alive();
    for (const std::uint64_t id : {1U, 2U, 3U}) {
      CHECK(status(id).term == term_);
      CHECK(status(id).leader == NodeId{1});
    }
  }

 private:
  std::map<std::uint64_t, NodeIdentity> identities_;
  Term term_;
};

/// What the reviewers of a protocol fear: each word alone once ended a node or a leadership.
std::vector<Message> lies(const Cluster& cluster, std::uint64_t as, std::uint64_t to) {
  const Term now = cluster.term();
  const Term next = now.next();
  const EntryId last{now, Index{many}};
  const LeaderMark leads{PeerSession{1}, ReadRound{many}, Index{many}, Duration{0}};
  const PeerMark follows{PeerSession{1}, ReadRound{many}, Index{many}};
  auto membership = std::make_shared<Membership>();
  membership->members.push_back({{as}, {9, 9}, "127.0.0.1:1", Role::voter, false, ""});
  const SnapshotMeta meta{{now, Index{1}}, {}, {Index{1}, membership}};
  const auto from = [&](Term in, MessageBody body) {
    return Message{{as}, {to}, in, std::move(body)};
  };
  return {from(now, Heartbeat{leads}),
          from(next, Heartbeat{leads}),
          from(now, AppendRequest{leads, {now, Index{1}}, {}}),
          from(next, SnapshotOffer{leads, {meta, 100, 1}}),
          from(next, VoteRequest{last, true, cluster.instance(to)}),
          from(next, VoteReply{true}),
          from(now, AppendAccepted{follows, Index{many}}),
          from(next, HeartbeatReply{follows}),
          from(next, TimeoutNow{}),
          from(now, Removed{Index{many}}),
          from(Term{now.value + (std::uint64_t{1} << 33)}, Heartbeat{leads})};
}

}  // namespace

// Catches a node that is ended, or a leader unseated, by one frame of somebody it has never heard
// of.
TEST_CASE("each lie of a stranger costs its connection and nothing else", "[node][liars]") {
  Cluster cluster;
  for (const std::uint64_t to : {1U, 2U, 3U}) {
    for (const Message& lie : lies(cluster, 9, to)) {
      INFO(name_of(lie.body) << " to node " << to);
      Liar liar(cluster.nodes, to, cluster.hello(9));
      REQUIRE(liar.is_welcome());
      liar.say(lie);
      cluster.nodes.run_until([&] { return liar.is_closed(); });
    }
    for (const Refusal reason : {Refusal::id_taken, Refusal::rolled_back, Refusal::removed}) {
      Liar liar(cluster.nodes, to, cluster.hello(9));
      liar.refuse({reason, GroupId{group}, Index{many}, "a lie"});
      cluster.nodes.run_until([&] { return liar.is_closed(); });
    }
  }
  cluster.check_unharmed();
}

// Catches a second cluster, founded by a node that has lost its disk among members of an old
// release.
TEST_CASE("a dialler of old wire versions is refused, and postpones a bootstrap",
          "[node][versions]") {
  GroupNodes nodes;
  nodes.open(1);
  nodes.stop(1);
  nodes.open(1);  // At a port that others can know.
  nodes.start(1, group, ::test::bootstrap());
  Hello hello;
  hello.version_max = 3;
  hello.node = {2};
  CHECK_FALSE(Liar(nodes, 1, hello).is_welcome());
  const auto status = [&] { return nodes.group(1, group).status(); };
  const auto is_postponed = [&] {
    return status().waiting_for.starts_with("the node at 127.0.0.1 to be upgraded");
  };
  nodes.run_until([&] { return is_postponed() || status().leader; });
  CHECK(is_postponed());
}

// Catches writes, removals and transfers that anybody may ask for on the nodes' own port.
TEST_CASE("a stranger's requests are not served", "[node][liars]") {
  Cluster cluster;
  MembershipChange change;
  change.remove = {NodeId{2}, NodeId{3}};
  change.force = true;
  const std::vector<ServiceBody> requests{
      ProposeRequest{{BootNumber{1}, 1}, Command{{}, 0, "a lie"}},
      ChangeRequest{{BootNumber{1}, 2}, change}, TransferRequest{{BootNumber{1}, 3}, NodeId{2}}};
  for (const ServiceBody& request : requests) {
    for (const Purpose purpose : {Purpose::control, Purpose::introduce}) {
      Hello hello = cluster.hello(9);
      hello.purpose = purpose;
      Liar liar(cluster.nodes, 1, hello);
      REQUIRE(liar.is_welcome());
      liar.say(ServiceMessage{NodeId{9}, NodeId{1}, request});
      cluster.nodes.run_until([&] { return liar.is_closed(); });
    }
  }
  cluster.check_unharmed();
  CHECK(cluster.nodes.words(1, group) == std::vector<std::string>{"before", "after"});
  CHECK(cluster.status(1).membership.membership->voters().size() == 3);
}

// Catches a living member that is displaced or locked out, and a leader whose followers are taken
// from it, by whoever repeats what that member says of itself.
TEST_CASE("nobody gets in under the name of a living member", "[node][liars]") {
  Cluster cluster;
  for (const std::uint64_t to : {1U, 2U, 3U}) {
    for (const std::uint64_t as : {1U, 2U, 3U}) {
      if (as == to) continue;
      for (const std::uint64_t boots_ahead : {std::uint64_t{0}, std::uint64_t{1} << 60}) {
        Liar same(cluster.nodes, to, cluster.hello(as, boots_ahead));
        CHECK_FALSE(same.is_welcome());
        Hello other = cluster.hello(as, boots_ahead);
        other.instance = {9, 9};
        other.standings.front().named_at = Index{many};
        Liar another(cluster.nodes, to, other);
        CHECK_FALSE(another.is_welcome());
      }
    }
  }
  cluster.check_unharmed();
}

// While a member is away its name is free, which may cost an election. Catches a node that is ended
// under that name, and a member that never gets in again because of what was said in it.
TEST_CASE("a member comes back after others have spoken in its name", "[node][liars]") {
  Cluster cluster;
  cluster.nodes.stop(3);
  std::vector<std::unique_ptr<Liar>> liars;
  for (const std::uint64_t to : {1U, 2U}) {
    for (const Message& lie : lies(cluster, 3, to)) {
      liars.push_back(
          std::make_unique<Liar>(cluster.nodes, to, cluster.hello(3, std::uint64_t{1} << 60)));
      if (liars.back()->is_welcome()) liars.back()->say(lie);
    }
  }
  cluster.nodes.propose(1, group, "meanwhile");
  cluster.start(3, {});
  cluster.nodes.run_until([&] { return cluster.nodes.words(3, group).size() == 2; });
  cluster.check_alive();
}

}  // namespace raft
