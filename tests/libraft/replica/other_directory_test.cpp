// A member's id is connected with another data directory, because another group needs that one.
#include <catch2/catch.hpp>
#include <chrono>
#include <list>
#include <memory>
#include <vector>

#include "replica/host/host.hpp"
#include "tests/libraft/replica/hand_group.hpp"

namespace raft::test::other_directory_cases {

using namespace std::chrono_literals;

constexpr InstanceId new_disk{77, 77};
const Timing timing;

/// The leader's majority depends on `peer`, which speaks only when a test makes it.
struct Bare {
  Bare() {
    group.connect();
    for (const NodeId other : group.ids()) {
      if (other != id && other != peer) group.isolate(other);
    }
    group.run_for(3 * timing.election_timeout);
    group.isolate(peer);
  }

  void reconnect(bool is_member) {
    leader.peer_lost(peer);
    node.driver.directories[peer] = is_member ? group.node(peer).instance : new_disk;
    leader.peer_connected(peer);
  }
  /// Acknowledges all that the leader has sent in the present session.
  PeerMark mark() const {
    const core::Leader& state = *leader.core().leader_state();
    return {state.peers.at(peer).session, state.reads.newest(), leader.core().commit(), false};
  }
  void receive(MessageBody body) {
    leader.receive(Message{peer, id, leader.core().term(), std::move(body)});
    group.settle();
  }

  HandGroup group{3};
  const NodeId id = group.leader();
  const NodeId peer = group.follower();
  HandNode& node = group.node(id);
  replica::Replica& leader = *node.replica;
};

TEST_CASE("only the member's directory commits an entry", "[replica][directories]") {
  const bool is_member = GENERATE(true, false);
  Bare bare;
  bare.reconnect(is_member);
  bare.leader.change_membership({}, [](const Result<void>&) {});
  bare.group.settle();
  const Index last = bare.leader.core().log().last_index();
  REQUIRE(bare.leader.core().commit() < last);
  bare.receive(AppendAccepted{bare.mark(), last});
  CHECK((bare.leader.core().commit() == last) == is_member);
}

TEST_CASE("only the member's directory confirms a read round", "[replica][directories]") {
  const bool is_member = GENERATE(true, false);
  Bare bare;
  bare.reconnect(is_member);
  const auto told = HandGroup::nobody();
  bare.leader.read(ReadLevel::linearizable, replica::never, {}, HandGroup::tell(told));
  bare.group.settle();
  bare.receive(HeartbeatReply{bare.mark()});
  CHECK(told->has_value() == is_member);
}

// A read request counts as a confirmation, so the leader would grant it without a round.
TEST_CASE("a leader serves only the member's directory", "[replica][directories]") {
  const bool is_member = GENERATE(true, false);
  const ServiceBody request =
      GENERATE(as<ServiceBody>{}, ReadRequest{}, ProposeRequest{}, ChunkRequest{}, HealRequest{},
               DigestRequest{}, VersionRequest{});
  INFO(name_of(request));
  Bare bare;
  bare.reconnect(is_member);
  const Index last = bare.leader.core().log().last_index();
  bare.leader.receive(ServiceMessage{bare.peer, bare.id, request}, {});
  bare.leader.pump();
  bare.leader.run_completions();
  // A read needs a round, since the peer has not said on this connection whether it is a copy.
  const bool is_served = !bare.node.outbox.services.empty() || !bare.node.outbox.bulk.empty() ||
                         bare.leader.core().leader_state()->reads.under_way() ||
                         bare.leader.core().log().last_index() > last;
  CHECK(is_served == is_member);
}

TEST_CASE("another directory that asks to join hears that the id is taken",
          "[replica][directories]") {
  Bare bare;
  bare.reconnect(false);
  const JoinRequest join{{}, Member(bare.peer, new_disk, "there"), replica::newest_version({})};
  std::optional<Errc> error;
  bare.leader.receive(ServiceMessage{bare.peer, bare.id, join}, [&](const ServiceMessage& answer) {
    error = static_cast<Errc>(std::get<ServiceReply>(answer.body).error);
  });
  bare.group.settle();
  CHECK(error == Errc::id_taken);
}

// The other directory would follow this leader, and forward requests that get no answer.
TEST_CASE("a leader replicates only to the member's directory", "[replica][directories]") {
  const bool is_member = GENERATE(true, false);
  Bare bare;
  bare.reconnect(is_member);
  bare.leader.pump();
  const auto is_for_peer = [&](const Message& message) { return message.to == bare.peer; };
  CHECK(std::ranges::any_of(bare.node.outbox.messages, is_for_peer) == is_member);
  CHECK(bare.leader.status().voters_reached == (is_member ? 3 : 2));
}

TEST_CASE("only bytes of the member's directory keep a leader in office",
          "[replica][directories]") {
  const bool is_member = GENERATE(true, false);
  Bare bare;
  bare.reconnect(is_member);
  for (Duration passed{0}; passed < 3 * timing.election_timeout; passed += timing.heartbeat) {
    bare.leader.peer_is_sending(bare.peer, passed, bare.node.driver.time);
    bare.group.run_for(timing.heartbeat);
  }
  CHECK(bare.leader.core().is_leader() == is_member);
}

TEST_CASE("a leader sleeps only on the heartbeats of the member's directory",
          "[replica][directories][sleep]") {
  const bool is_member = GENERATE(true, false);
  Bare bare;
  if (!is_member) bare.node.driver.directories[bare.peer] = new_disk;
  bare.node.driver.lets_sleep = true;
  bare.leader.pump();
  CHECK(bare.leader.is_asleep() == is_member);
}

TEST_CASE("a group sleeps although another directory is connected and talks",
          "[replica][directories][sleep]") {
  HandGroup group(3);
  group.connect();
  const NodeId id = group.leader();
  const NodeId peer = group.follower();
  replica::Replica& leader = group.replica(id);
  group.isolate(peer);
  group.node(id).driver.directories[peer] = new_disk;
  group.propose(1);
  for (const NodeId each : group.ids()) group.node(each).driver.lets_sleep = true;
  REQUIRE(group.run_until([&] { return leader.is_asleep(); }));
  const ClusterVersion newest = replica::newest_version({});
  leader.receive(ServiceMessage{peer, id, VersionReply{new_disk, newest, newest}}, {});
  CHECK(leader.is_asleep());
}

// The follower's membership may lack the entry that has replaced the member.
TEST_CASE("a follower hears a leader whose directory it does not know", "[replica][directories]") {
  HandGroup group(3);
  group.connect();
  const NodeId follower = group.follower();
  group.node(follower).driver.directories[group.leader()] = new_disk;
  group.propose(1);
  group.run_for(timing.heartbeat);
  CHECK(group.replica(follower).core().commit() == group.replica(group.leader()).core().commit());
}

// The only leader that such a follower knows is gone, and a replaced member has been elected.
TEST_CASE("a follower changes to a leader whose directory it does not know",
          "[replica][directories]") {
  HandGroup group(3);
  group.connect();
  const NodeId old = group.leader();
  const NodeId follower = group.follower();
  const NodeId next{6 - old.value - follower.value};
  replica::Replica& replica = group.replica(follower);
  group.node(follower).driver.directories[next] = new_disk;
  const Message heartbeat{next, follower, replica.core().term().next(), Heartbeat{}};
  group.isolate(follower);
  replica.receive(heartbeat);
  CHECK(replica.core().leader() == old);
  group.run_for(timing.election_timeout + timing.heartbeat);
  replica.receive(heartbeat);
  CHECK(replica.core().leader() == next);
}

// Another directory may have another group of the same id.
TEST_CASE("only the member's directory ends a follower", "[replica][directories]") {
  const bool is_member = GENERATE(true, false);
  const MessageBody claim = GENERATE(as<MessageBody>{}, Removed{Index{1000}}, Heartbeat{});
  HandGroup group(3);
  group.connect();
  const NodeId follower = group.follower();
  const NodeId other{6 - group.leader().value - follower.value};
  replica::Replica& replica = group.replica(follower);
  group.node(follower).driver.directories[other] =
      is_member ? group.node(other).instance : new_disk;
  replica.receive({other, follower, replica.core().term(), claim});
  group.settle();
  CHECK(replica.failure().has_value() == is_member);
}

TEST_CASE("only the member's directory contradicts a follower's log", "[replica][directories]") {
  const bool is_member = GENERATE(true, false);
  HandGroup group(3);
  group.connect();
  const NodeId leader = group.leader();
  const NodeId follower = group.follower();
  replica::Replica& replica = group.replica(follower);
  if (!is_member) group.node(follower).driver.directories[leader] = new_disk;
  AppendRequest append;
  append.prev = {Term{77}, Index{1}};
  for (int times = 0; times < 2; ++times) {
    replica.receive({leader, follower, replica.core().term(), append});
    replica.pump();
  }
  CHECK(replica.failure().has_value() == is_member);
}

/// Node 1 is the only voter of each group, and node 2 is a learner.
struct LeadingHost final : replica::IdentityKeeper {
  struct Group {
    Group(LeadingHost& node, const GroupOptions& options)
        : storage(node.disk.engine(), options.group),
          files(node.disk.files(), options.group),
          hosted(node.host, options,
                 {machine, storage, node.worker, storage.store, node.disk.engine(), files}) {}

    NoWitness witness;
    VolatileRegister machine{witness, MachineTraits{false, 0}};
    HandStorage storage;
    storage::SnapshotFiles files;
    replica::HostedGroup hosted;
  };

  std::shared_ptr<const storage::Identity> identity() const override { return own; }
  Result<void> change_identity(const std::function<void(storage::Identity&)>& change) override {
    change(*own);
    return {};
  }
  std::optional<Error> final_error() const override { return std::nullopt; }

  void lead(GroupId id, InstanceId learner) {
    const Membership members{{{own->node, own->instance, "n1", Role::voter, false, {}},
                              {NodeId{2}, learner, "n2", Role::learner, false, {}}},
                             {}};
    PersistWork founding;
    founding.entries.push_back(std::make_shared<const Entry>(
        Entry{Term{1}, Index{1}, {}, std::make_shared<const Membership>(members)}));
    founding.hard_state = HardState{Term{1}, own->node, Index{1}, Duration{0}};
    HandStorage first(disk.engine(), id);
    REQUIRE(first.store.recover());
    first.write(founding, [](const replica::Storage::Written&) {});
    GroupOptions options;
    options.group = id;
    replica::HostedGroup& hosted = groups.emplace_back(*this, options).hosted;
    REQUIRE(hosted.open());
    host.take_in(hosted);
    host.tick();
    host.turn();
    REQUIRE(hosted.replica()->core().is_leader());
  }

  std::shared_ptr<storage::Identity> own = std::make_shared<storage::Identity>(
      storage::Identity{NodeId{1}, {1, 1}, {7, 7}, BootNumber{1}, {}});
  sim::Disk disk;
  HandWorker worker;
  HandProcess process;
  replica::Host host{process, *this, {}};
  std::list<Group> groups;
};

// A node has one connection for each id, so it would never dial the member itself.
TEST_CASE("a leader closes another directory's connection unless a group needs it",
          "[replica][directories]") {
  const bool is_needed = GENERATE(true, false);
  LeadingHost node;
  node.lead(GroupId{1}, InstanceId{2, 1});
  node.lead(GroupId{2}, is_needed ? new_disk : InstanceId{2, 1});
  Hello hello;
  hello.node = NodeId{2};
  hello.instance = new_disk;
  node.host.connected(hello.node, hello);
  node.host.turn();
  CHECK(node.process.reaches_nobody.disconnected.empty() == is_needed);
}

}  // namespace raft::test::other_directory_cases
