// What a replica says about itself when something is wrong.
#include <catch2/catch.hpp>
#include <memory>
#include <string>
#include <vector>

#include "tests/libraft/replica/hand_group.hpp"

namespace raft::replica::status_cases {
namespace {

using namespace raft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;

/// A replica whose log lines are kept.
struct Heard {
  NoWitness witness;
  HandNode node{NodeId{2}, std::make_unique<VolatileRegister>(witness, MachineTraits{false, 0})};
  std::vector<std::string> errors;

  Heard() {
    GroupOptions options;
    options.group = history_group;
    auto recovered = node.storage.store.recover();
    REQUIRE(recovered);
    const util::Log log(
        [this](LogLevel level, std::string_view, std::string_view line) {
          if (level == LogLevel::error) errors.emplace_back(line);
        },
        LogLevel::info);
    auto opened = Replica::open(
        {node.id, node.instance, BootNumber{1}, 1}, options, *std::move(recovered), *node.machine,
        {node.outbox, node.storage, node.worker, node.driver, node.files, node.phase, log});
    REQUIRE(opened);
    node.replica = *std::move(opened);
  }
};

}  // namespace

// Would catch a data race: start_group() takes the first status beside the transport's thread.
TEST_CASE("a status goes by the connections that the replica was told of", "[replica][status]") {
  HandGroup group(3);
  const NodeId follower = group.follower();
  const bool is_connected = GENERATE(false, true);
  Replica& replica = group.replica(follower);
  is_connected ? replica.peer_connected(group.leader()) : replica.peer_lost(group.leader());
  group.node(follower).outbox.is_linked = !is_connected;
  CHECK((replica.status().member(group.leader()).state == MemberState::silent) == !is_connected);
}

// P10: thousands of them come from one broken peer. The log must not fill the disk with them, and
// none may be believed.
TEST_CASE("messages with absurd terms are counted, and logged now and then",
          "[P10][replica][status]") {
  Heard heard;
  const Message absurd{NodeId{1}, NodeId{2}, Term{(std::uint64_t{1} << 32) + 1}, Heartbeat{}};
  for (int i = 0; i < 1'000; ++i) {
    heard.node.replica->receive(absurd);
    heard.node.driver.time += milliseconds(5);
  }
  CHECK(heard.errors.size() == 1);
  CHECK(heard.node.replica->status().counters.absurd_terms == 1'000);
  CHECK(heard.node.replica->status().term == Term{0});
  heard.node.driver.time += seconds(10);
  heard.node.replica->receive(absurd);
  REQUIRE(heard.errors.size() == 2);
  CHECK_THAT(heard.errors.back(), Catch::Contains("1001"));
  Message possible = absurd;
  possible.term = Term{std::uint64_t{1} << 32};
  heard.node.replica->receive(possible);
  CHECK(heard.node.replica->status().term == possible.term);
  CHECK(heard.node.replica->status().counters.absurd_terms == 1'001);
}

TEST_CASE("the status says how long there was no leader", "[replica][status]") {
  HandGroup group(3);
  const NodeId first = group.leader();
  group.run_for(seconds(10));
  CHECK(group.replica(first).status().leader_for >= seconds(10));
  group.isolate(first);
  const NodeId next = group.leader();
  REQUIRE(next != first);
  group.run_for(seconds(3));
  const Status status = group.replica(next).status();
  CHECK(status.leader_for >= seconds(3));
  CHECK(status.leader_for < seconds(4));
  CHECK(status.elected_in >= milliseconds(100));
  CHECK(status.elected_in < seconds(5));
}

// Without this an operator sees refused writes, and no reason.
TEST_CASE("the status says that the log waits for space", "[replica][status][space]") {
  HandGroup group(1);
  CHECK_FALSE(group.replica(NodeId{1}).status().shortage);
  group.node(NodeId{1}).storage.full = true;
  CHECK(group.replica(NodeId{1}).status().shortage);
  group.node(NodeId{1}).storage.full = false;
  CHECK_FALSE(group.replica(NodeId{1}).status().shortage);
}

TEST_CASE("the status says that the machine waits for space", "[replica][status][space]") {
  NoWitness witness;
  RegisterStore store;
  HandGroup group(1, {}, [&](NodeId) {
    return std::make_unique<DurableRegister>(witness, MachineTraits{}, store);
  });
  Replica& replica = group.replica(group.leader());
  store.set_full(true);
  replica.propose({{}, 0, encode(Operation{1, "k", "v"})}, never, [](const Result<Applied>&) {});
  group.settle();
  CHECK(replica.status().shortage);
  store.set_full(false);
  group.run_for(seconds(1));
  CHECK_FALSE(replica.status().shortage);
}

namespace {

/// Its clock goes on, and it alone notices, all at once.
void suspend(HandNode& node, Duration duration) {
  node.driver.time += duration;
  node.replica->tick();
}

}  // namespace

// Would catch a leader that takes its own suspension for the silence of all others and steps down,
// and one that takes it for a slow disk and hands over.
TEST_CASE("a leader that was suspended for longer than an election timeout leads on",
          "[replica][status][pause]") {
  HandGroup group(3);
  HandNode& leader = group.node(group.leader());
  const Term term = leader.replica->core().term();
  leader.storage.is_stalled = true;
  leader.replica->propose({{}, 0, encode(Operation{1, "k", "v"})}, never, [](auto) {});
  leader.replica->pump();
  suspend(leader, Timing{}.election_timeout + std::chrono::milliseconds(50));
  group.settle();
  CHECK(leader.replica->core().is_leader());
  CHECK(leader.replica->core().term() == term);
  CHECK_FALSE(leader.replica->core().leader_state()->transfer);
}

// Would catch a leader that takes the silence of a new member for answers, for as long as it was
// suspended itself: the first thing it did when it went on was to add that member.
TEST_CASE("a member added after the leader was suspended is not heard in advance",
          "[replica][status][pause]") {
  HandGroup group(1);
  HandNode& leader = group.node(group.leader());
  leader.driver.time += std::chrono::seconds(30);
  MembershipChange change;
  change.add_learners.push_back(Member{NodeId{2}, InstanceId{2, 1}, "nobody:1"});
  leader.replica->change_membership(change, [](const Result<void>&) {});
  group.settle();
  leader.replica->tick();
  const auto& peers = leader.replica->core().leader_state()->peers;
  REQUIRE(peers.size() == 1);
  CHECK(peers.begin()->second.contact.last_heard() <= leader.driver.now());
}

// Would catch a follower that campaigns before it has read what came while it was suspended.
TEST_CASE("a follower that was suspended still knows its leader", "[replica][status][pause]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  HandNode& follower = group.node(group.follower());
  suspend(follower, std::chrono::seconds(30));
  CHECK(follower.replica->status().leader == leader);
  CHECK(follower.replica->status().role == RoleNow::follower);
  // Silence that it was there to hear counts.
  group.isolate(follower.id);
  group.run_for(2 * Timing{}.election_timeout);
  CHECK_FALSE(follower.replica->status().leader);
}

// Alerts fire on this state, so a pause of an election timeout must not give it.
TEST_CASE("a member is silent after three seconds without an answer", "[replica][status]") {
  HandGroup group(3);
  group.connect();
  const NodeId leader = group.leader();
  const NodeId away = group.follower();
  const auto known = [&] { return group.replica(leader).status().member(away); };
  group.run_for(seconds(1));
  CHECK(known().state == MemberState::ok);
  group.isolate(away);
  group.run_for(milliseconds(2800));
  CHECK(known().replication.value().is_overdue);
  CHECK(known().state != MemberState::silent);
  group.run_for(milliseconds(400));
  CHECK(known().state == MemberState::silent);
  CHECK(group.replica(leader).status().member(leader).state == MemberState::ok);
  CHECK(group.replica(leader).status().member(NodeId{9}).state == MemberState::unknown);
}

// Would catch a replica that asks its disk for the same entries for ever.
TEST_CASE("a replica whose log lacks a committed entry says so and stops", "[replica][status]") {
  HandGroup group(1);
  group.propose(1);
  HandNode& node = group.node(NodeId{1});
  node.replica.reset();
  node.storage.has_lost_entries = true;
  open_replica(node);
  group.settle();
  REQUIRE(node.replica->failure());
  CHECK(node.replica->failure()->code == Errc::corrupt);
}

}  // namespace raft::replica::status_cases
