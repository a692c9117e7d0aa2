// What a follower passes on to the leader: whatever becomes of that one and of the link to it, each
// caller is told, once, and no more than is known.
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/libraft/replica/hand_group.hpp"
#include "tests/libraft/replica/texts.hpp"

namespace raft::replica::forwarding_cases {
namespace {

using namespace raft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;
using Lines = std::vector<std::string>;

/// Three nodes, one that leads and one that passes on what it is asked.
struct Passing {
  HandGroup group{3};
  const NodeId leader = group.leader();
  const NodeId asked = group.follower();
  const NodeId third{6 - leader.value - asked.value};
  Lines told;

  Replica& replica() { return group.replica(asked); }
  std::vector<ServiceMessage>& sent() { return group.node(asked).outbox.services; }
  auto teller(const std::string& what) {
    return [this, what](const auto& result) {
      told.push_back(what + ": " + (result ? "done" : to_string(result.code())));
    };
  }
  void propose(const Bytes& client = {}) {
    Command command{client, client.empty() ? 0u : 1u, encode(Operation{1, "k", "v"})};
    replica().propose(std::move(command), never,
                      teller(client.empty() ? "proposal" : "numbered proposal"));
  }
  void change() {
    MembershipChange change;
    change.update.push_back({asked, "elsewhere:1", {}});
    replica().change_membership(change, teller("change"));
  }
  void transfer() { replica().transfer_leadership(asked, teller("transfer")); }
  void read() { replica().read(ReadLevel::linearizable, never, {}, teller("read")); }
  /// All that a replica passes on.
  void ask() {
    propose();
    propose("client");
    change();
    read();
    transfer();
  }
  bool is_told(const std::string& line) const {
    return std::find(told.begin(), told.end(), line) != told.end();
  }
  /// What is asked of this node leaves it, and gets lost.
  void pass_on_in_vain() {
    group.isolate(leader);
    ask();
    group.settle();
    REQUIRE(told.empty());
  }
};

const Lines all_done{"proposal: done", "numbered proposal: done", "change: done", "read: done",
                     "transfer: done"};

}  // namespace

TEST_CASE("a follower's callers are answered as if they had asked the leader",
          "[RD-02][replica][forwarding]") {
  Passing passing;
  passing.ask();
  passing.group.settle();
  std::sort(passing.told.begin(), passing.told.end());
  Lines expected = all_done;
  std::sort(expected.begin(), expected.end());
  CHECK(passing.told == expected);
}

// Would ask the leader once for every client of a follower.
TEST_CASE("the reads of one turn are one question", "[RD-02][replica][forwarding][reads]") {
  Passing passing;
  for (int i = 0; i < 100; ++i) passing.read();
  passing.replica().pump();
  CHECK(passing.sent().size() == 1);
  passing.group.settle();
  CHECK(passing.told == Lines(100, "read: done"));
}

// Would take two round trips where the question itself is the confirmation of a majority.
TEST_CASE("a forwarded read needs a round unless asker and leader are a majority",
          "[replica][forwarding][reads]") {
  const auto [voters, is_learner, rounds] = GENERATE(
      table<std::uint64_t, bool, std::uint64_t>({{3, false, 0}, {3, true, 1}, {4, false, 1}}));
  HandGroup group(voters);
  const NodeId asker = group.follower();
  Replica& leader = group.replica(group.leader());
  MembershipChange change;
  if (is_learner) change.demote = {asker};
  leader.change_membership(change, [](const Result<void>&) {});
  group.run_for(milliseconds(100));
  const ReadRound before = leader.core().leader_state()->reads.newest();
  const auto told = HandGroup::nobody();
  group.replica(asker).read(ReadLevel::linearizable, never, {}, HandGroup::tell(told));
  group.settle();
  CHECK(told->value_or(Errc::timed_out));
  CHECK(leader.core().leader_state()->reads.newest().value == before.value + rounds);
}

// A question promises nothing about the asker's next vote, and may have been under way for long.
TEST_CASE("a forwarded read extends no lease", "[replica][forwarding][reads]") {
  texts::Texts t(false, GroupOptions{.lease_reads = true});
  HandNode& leader = t.group.node(t.leader);
  leader.driver.time += seconds(1);
  leader.replica->receive({t.follower, t.leader, ReadRequest{{}, true}}, {});
  leader.replica->pump();
  leader.replica->run_completions();
  REQUIRE(leader.outbox.services.size() == 1);
  CHECK(std::get<ReadReply>(leader.outbox.services.front().body).error == 0);
  CHECK_FALSE(leader.replica->core().leader_state()->lease.runs_at(leader.driver.time));
}

// --- the link ---

// A leader that lost its power sends no end of its connections: all that the others ever see is
// that it dials them again. Whoever had asked it waited for ever.
TEST_CASE("of what was passed on over a link that ended only what may be repeated goes on",
          "[replica][forwarding]") {
  Passing passing;
  passing.pass_on_in_vain();
  SECTION("another link took its place") { passing.replica().peer_connected(passing.leader); }
  SECTION("it broke") { passing.replica().peer_lost(passing.leader); }
  passing.group.settle();
  CHECK(passing.told == Lines{"proposal: unknown_outcome", "change: unknown_outcome"});
  REQUIRE(passing.group.run_until([&] { return passing.told.size() == 5; }));
  CHECK(passing.is_told("numbered proposal: done"));
  CHECK(passing.is_told("read: done"));
  CHECK(passing.is_told("transfer: done"));
  passing.group.heal();
  passing.group.run_for(seconds(60));
  CHECK(passing.told.size() == 5);
}

// What the old link still brought must not be told a second time.
TEST_CASE("an answer that comes over the newer link finds nobody",
          "[bug-42][replica][forwarding]") {
  Passing passing;
  passing.propose();
  passing.replica().pump();
  passing.replica().peer_connected(passing.leader);
  passing.group.settle();
  CHECK(passing.told == Lines{"proposal: unknown_outcome"});
}

// Another node's new link says nothing about the leader's.
TEST_CASE("a link to another node ends nothing", "[replica][forwarding]") {
  Passing passing;
  passing.propose();
  passing.replica().pump();
  passing.replica().peer_connected(passing.third);
  passing.group.settle();
  CHECK(passing.told == Lines{"proposal: done"});
}

// --- the leader ---

// A leader that stands still breaks no connection: its callers waited for their whole deadline
// although another node had been leading for seconds.
TEST_CASE("the next leader ends the waiting for a former one", "[replica][forwarding]") {
  Passing passing;
  passing.pass_on_in_vain();
  REQUIRE(passing.group.run_until([&] {
    return passing.replica().status().leader != passing.leader && passing.replica().status().leader;
  }));
  passing.group.run_for(milliseconds(150));
  CHECK(passing.told.size() == 5);
  CHECK(passing.is_told("proposal: unknown_outcome"));
  CHECK(passing.is_told("change: unknown_outcome"));
  CHECK(passing.is_told("numbered proposal: done"));
  CHECK(passing.is_told("read: done"));
  CHECK(passing.is_told("transfer: done"));
}

// Would catch callers who are let go one by one, each when an entry at its own index is applied.
TEST_CASE("all that a deposed leader had begun is asked again at once", "[replica][forwarding]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  std::size_t done = 0;
  group.isolate(leader);
  for (int i = 0; i < 100; ++i) {
    group.replica(leader).propose({{}, 0, encode(Operation{1, "k", "v"})}, never,
                                  [&](const Result<Applied>& result) { done += result ? 1 : 0; });
  }
  REQUIRE(group.run_until([&] { return !group.replica(leader).core().is_leader(); }));
  CHECK(done == 0);
  REQUIRE(group.run_until([&] { return group.leader() != leader; }));
  group.heal();
  CHECK(group.run_until([&] { return done == 100; }, milliseconds(500)));
}

// Would be executed twice: the former leader had committed it, and only its answer was lost.
TEST_CASE("a command with a number is executed once, however many leaders are asked",
          "[replica][forwarding][sessions]") {
  Passing passing;
  passing.propose("client");
  // Everybody has it but for the news that it is committed.
  for (int i = 0; i < 3; ++i) {
    passing.replica().pump();
    for (const ServiceMessage& message : std::exchange(passing.sent(), {})) {
      passing.group.replica(passing.leader).receive(message, {});
    }
  }
  passing.group.replica(passing.leader).pump();
  const Index index = passing.group.replica(passing.leader).core().log().last_index();
  for (const Message& message :
       std::exchange(passing.group.node(passing.leader).outbox.messages, {})) {
    passing.group.replica(message.to).receive(message);
  }
  passing.group.isolate(passing.leader);
  REQUIRE(passing.group.run_until([&] { return !passing.told.empty(); }));
  CHECK(passing.told == Lines{"numbered proposal: done"});
  const auto& machine =
      static_cast<const VolatileRegister&>(*passing.group.node(passing.asked).machine);
  REQUIRE(machine.state().executed.size() == 1);
  CHECK(machine.state().executed.begin()->second == index);
}

TEST_CASE("a caller's own deadline is kept", "[replica][forwarding]") {
  Passing passing;
  passing.group.isolate(passing.asked);
  const Instant deadline = passing.group.node(passing.asked).driver.time + seconds(1);
  passing.replica().propose({}, deadline, passing.teller("proposal"));
  passing.replica().read(ReadLevel::linearizable, deadline, {}, passing.teller("read"));
  passing.group.run_for(milliseconds(980));
  CHECK(passing.told.empty());
  passing.group.run_for(milliseconds(40));
  CHECK(passing.told.size() == 2);
  CHECK(passing.is_told("proposal: unknown_outcome"));
}

// A leader that was cut off for good keeps its callers otherwise: its entry is never replaced.
TEST_CASE("a change on a leader that is cut off has an unknown outcome in the end",
          "[replica][forwarding]") {
  Passing passing;
  passing.group.isolate(passing.leader);
  MembershipChange change;
  change.update.push_back({passing.asked, "elsewhere:1", {}});
  passing.group.replica(passing.leader).change_membership(change, passing.teller("change"));
  passing.group.run_for(default_deadline - milliseconds(20));
  CHECK(passing.told.empty());
  passing.group.run_for(milliseconds(40));
  CHECK(passing.told == Lines{"change: unknown_outcome"});
}

// Its process stays up and its links stay whole, so that nothing but an answer tells the callers.
TEST_CASE("a failed leader carries nothing out that is passed on to it, and the next one does",
          "[RD-06][replica][forwarding]") {
  Passing passing;
  Replica& leader = passing.group.replica(passing.leader);
  passing.group.node(passing.leader).disk.faults().fail_sync_after(0);
  Command last;
  last.bytes = encode(Operation{7, "k", "v"});
  leader.propose(std::move(last), never, passing.teller("last"));
  leader.pump();
  REQUIRE(leader.failure());
  REQUIRE(passing.replica().core().leader() == passing.leader);
  const Index before = leader.core().log().last_index();
  passing.ask();
  passing.group.settle();
  CHECK(passing.told == Lines{"last: unknown_outcome"});
  REQUIRE(passing.group.run_until([&] { return passing.told.size() == 6; }));
  for (const std::string& line : all_done) CHECK(passing.is_told(line));
  CHECK(leader.core().log().last_index() == before);
}

// Would end with unknown_outcome whenever the entry is quicker than the answer.
TEST_CASE("a follower that asks for its own removal waits for the answer",
          "[replica][forwarding]") {
  Passing passing;
  std::optional<ServiceMessage> held;
  passing.group.loses = [&](const ServiceMessage& message) {
    if (std::holds_alternative<ServiceReply>(message.body)) held = message;
    return held.has_value();
  };
  MembershipChange change;
  change.remove = {passing.asked};
  passing.replica().change_membership(change, passing.teller("removal"));
  REQUIRE(passing.group.run_until([&] { return passing.replica().core().removed(); }));
  const Index removal = passing.replica().core().membership().index;
  passing.replica().refused(passing.third, {Refusal::removed, {}, removal, "removed"});
  passing.replica().receive(held.value(), {});
  passing.group.settle();
  CHECK(passing.told == Lines{"removal: done"});
  CHECK(passing.replica().failure());
}

// Would close the connection over which the answer is to come.
TEST_CASE("a removed leader is no stranger while it owes an answer", "[replica][forwarding]") {
  Passing passing;
  passing.group.connect();  // A leader leaves only followers that reach each other.
  passing.group.loses = [](const ServiceMessage& message) {
    return std::holds_alternative<ServiceReply>(message.body);
  };
  MembershipChange change;
  change.remove = {passing.leader};
  passing.replica().change_membership(change, passing.teller("removal"));
  passing.group.settle();
  REQUIRE(passing.replica().core().leader() != passing.leader);
  const std::vector<NodeId>& closed = passing.group.node(passing.asked).outbox.disconnected;
  passing.replica().receive({passing.leader, passing.asked, ReadReply{}}, {});
  CHECK(closed.empty());
  REQUIRE(passing.group.run_until([&] { return !passing.told.empty(); }));
  passing.replica().receive({passing.leader, passing.asked, ReadReply{}}, {});
  CHECK(closed == std::vector{passing.leader});
}

// --- wrong answers ---

// Would take the answer to a read of a former life for that to the present one, or crash on an
// answer that no honest node gives.
TEST_CASE("an answer counts only from the node that was asked, in this life, and of its kind",
          "[RD-05][found-21][replica][forwarding]") {
  Passing passing;
  passing.group.isolate(passing.leader);
  passing.read();
  passing.replica().pump();
  REQUIRE(passing.sent().size() == 1);
  const RequestId id = std::get<ReadRequest>(passing.sent().front().body).id;
  const auto answer = [&](NodeId from, ServiceBody body) {
    passing.replica().receive({from, passing.asked, std::move(body)}, {});
    passing.replica().pump();
    passing.replica().run_completions();
    return !passing.told.empty();
  };
  CHECK_FALSE(answer(passing.third, ReadReply{id, 0, Index{1}}));
  CHECK_FALSE(answer(passing.leader, ReadReply{{BootNumber{9}, id.number}, 0, Index{1}}));
  CHECK_FALSE(answer(passing.leader, ReadReply{{id.boot, id.number + 1}, 0, Index{1}}));
  // The first question of a former directory, in whose first life this node is again.
  CHECK_FALSE(answer(passing.leader, ReadReply{{id.boot, 1}, 0, Index{1}}));
  CHECK_FALSE(answer(passing.leader, ProposeReply{id, 0, {}, "reply"}));
  CHECK_FALSE(answer(passing.leader, ServiceReply{id, 0, {}, {}, {}, {}}));
  CHECK(answer(passing.leader, ReadReply{id, 0, Index{1}}));
  CHECK(passing.told == Lines{"read: done"});
}

// Would be taken for an empty reply, or end as an error although the session has the reply.
TEST_CASE("a reply that found no room is asked for again by who has a session",
          "[replica][forwarding][sessions]") {
  Passing passing;
  passing.group.isolate(passing.leader);
  passing.propose();
  passing.propose("client");
  passing.replica().pump();
  for (const ServiceMessage& question : std::exchange(passing.sent(), {})) {
    const RequestId id = std::get<ProposeRequest>(question.body).id;
    passing.replica().receive({passing.leader, passing.asked, ProposeReply{id, 0, {}, {}}}, {});
  }
  passing.replica().pump();
  CHECK(passing.sent().empty());
  passing.replica().run_completions();
  CHECK(passing.told == Lines{"proposal: unknown_outcome"});
  passing.group.heal();
  REQUIRE(passing.group.run_until([&] { return passing.told.size() == 2; }, milliseconds(500)));
  CHECK(passing.told.back() == "numbered proposal: done");
}

// Would be sent again, and could then be applied after a later command of this node.
TEST_CASE("a command that found no room for its session is not forwarded again",
          "[replica][forwarding][sessions]") {
  Passing passing;
  passing.group.isolate(passing.leader);
  passing.propose("client");
  passing.replica().pump();
  const bool is_first_attempt = GENERATE(true, false);
  if (!is_first_attempt) {
    passing.replica().peer_lost(passing.leader);
    passing.replica().peer_connected(passing.leader);
    const Term term = passing.replica().core().term();
    passing.replica().receive({passing.leader, passing.asked, term, Heartbeat{}});
    passing.replica().pump();
  }
  const RequestId id = std::get<ProposeRequest>(passing.sent().back().body).id;
  const ProposeReply reply{id, static_cast<std::uint8_t>(Errc::busy), {}, {}, Cause::sessions_full};
  passing.replica().receive({passing.leader, passing.asked, reply}, {});
  passing.replica().pump();
  passing.replica().run_completions();
  CHECK(passing.told == Lines{std::string("numbered proposal: ") +
                              (is_first_attempt ? "busy" : "unknown_outcome")});
}

// Catches a number in the log that a replica of the last release takes for an expired session's.
TEST_CASE("a single request is sent as number 1 below version 5",
          "[replica][forwarding][sessions]") {
  Passing passing;
  const bool is_raised = GENERATE(false, true);
  if (is_raised) passing.group.connect();
  passing.replica().propose({"name", Session::single_number, encode(Operation{1, "k", "v"})}, never,
                            passing.teller("single"));
  passing.replica().pump();
  CHECK(std::get<ProposeRequest>(passing.sent().back().body).command.is_single() == is_raised);
  REQUIRE(passing.group.run_until([&] { return !passing.told.empty(); }));
  CHECK(passing.told == Lines{"single: done"});
}

// Would make its caller send the command again in another session, and have it executed twice.
TEST_CASE("an expired session leaves open what became of the first attempt",
          "[replica][forwarding][sessions]") {
  Passing passing;
  passing.group.isolate(passing.leader);
  const bool is_first_attempt = GENERATE(true, false);
  passing.propose("client");
  passing.replica().pump();
  RequestId id = std::get<ProposeRequest>(passing.sent().back().body).id;
  if (!is_first_attempt) {
    passing.replica().peer_lost(passing.leader);
    passing.replica().peer_connected(passing.leader);
    const Term term = passing.replica().core().term();
    passing.replica().receive({passing.leader, passing.asked, term, Heartbeat{}});
    passing.replica().pump();
    REQUIRE(passing.sent().size() == 2);
    id = std::get<ProposeRequest>(passing.sent().back().body).id;
  }
  const auto expired = static_cast<std::uint8_t>(Errc::session_expired);
  passing.replica().receive({passing.leader, passing.asked, ProposeReply{id, expired, {}, {}}}, {});
  passing.replica().pump();
  passing.replica().run_completions();
  CHECK(passing.told == Lines{std::string("numbered proposal: ") +
                              (is_first_attempt ? "session_expired" : "unknown_outcome")});
}

// Would refuse writes on one node because of its own disk, although the others have space.
TEST_CASE("without space a follower passes on and a leader goes on until it has handed over",
          "[DU-14][replica][forwarding][space]") {
  Passing passing;
  const auto set_full = [&](NodeId id, bool is_full) {
    passing.group.node(id).storage.full = is_full;
    passing.group.run_for(milliseconds(200));
  };
  const auto answer = [&] {
    passing.told.clear();
    passing.propose();
    passing.group.settle();
    return passing.told;
  };
  set_full(passing.asked, true);
  CHECK(answer() == Lines{"proposal: done"});
  set_full(passing.leader, true);
  CHECK(answer() == Lines{"proposal: storage_full"});
  set_full(passing.asked, false);
  CHECK(answer() == Lines{"proposal: done"});
  CHECK(passing.group.run_until([&] { return passing.group.leader() != passing.leader; }));
  CHECK(answer() == Lines{"proposal: done"});
}

// --- deadlines ---

// Catches a write that overwrites a later, acknowledged one, long after its client gave up.
TEST_CASE("a forwarded request that arrives after its deadline has no effect",
          "[replica][forwarding]") {
  Passing passing;
  // The clocks of two nodes have nothing in common.
  passing.group.node(GENERATE(true, false) ? passing.leader : passing.asked).driver.time +=
      seconds(1000);
  passing.group.run_for(milliseconds(100));
  REQUIRE(passing.group.leader() == passing.leader);
  const Instant deadline = passing.group.node(passing.asked).driver.time + milliseconds(300);
  Duration late = default_deadline + milliseconds(20);
  SECTION("a command") {
    const Command command{GENERATE("", "client"), 1, encode(Operation{1, "k", "v"})};
    passing.replica().propose(command, deadline, passing.teller("proposal"));
    late = milliseconds(320);
  }
  SECTION("a change of members") { passing.change(); }
  SECTION("a transfer") { passing.transfer(); }
  passing.replica().pump();
  const std::vector<ServiceMessage> held = std::exchange(passing.sent(), {});
  REQUIRE(held.size() == 1);
  passing.group.run_for(late);
  REQUIRE(passing.told.size() == 1);

  Replica& leader = passing.group.replica(passing.leader);
  const EntryId last = leader.core().log().last();
  leader.receive(held.front(), {});
  passing.group.run_for(seconds(1));
  CHECK(leader.core().log().last() == last);
}

TEST_CASE("a forwarded request that is slow but in time is carried out", "[replica][forwarding]") {
  Passing passing;
  const Instant deadline = passing.group.node(passing.asked).driver.time + milliseconds(300);
  passing.replica().propose({{}, 0, encode(Operation{1, "k", "v"})}, deadline,
                            passing.teller("proposal"));
  passing.replica().pump();
  const std::vector<ServiceMessage> held = std::exchange(passing.sent(), {});
  passing.group.run_for(milliseconds(280));
  passing.group.replica(passing.leader).receive(held.at(0), {});
  passing.group.settle();
  CHECK(passing.told == Lines{"proposal: done"});
}

TEST_CASE("a request that comes too late holds up no other", "[replica][forwarding]") {
  Passing passing;
  passing.replica().propose({{}, 0, "late"}, passing.group.node(passing.asked).driver.time,
                            passing.teller("late"));
  passing.group.settle();
  passing.read();
  passing.group.settle();
  CHECK(passing.told == Lines{"late: timed_out", "read: done"});
}

TEST_CASE("a request is sent again if the leader's clock was read too long ago",
          "[replica][forwarding]") {
  Passing passing;
  passing.group.node(passing.leader).driver.time += seconds(10);
  const Instant deadline = passing.group.node(passing.asked).driver.time + seconds(1);
  passing.replica().propose({{}, 0, encode(Operation{1, "k", "v"})}, deadline,
                            passing.teller("proposal"));
  REQUIRE(passing.group.run_until([&] { return !passing.told.empty(); }));
  CHECK(passing.told == Lines{"proposal: done"});
}

TEST_CASE("a transfer to the leader ends a pending one, also when a follower is asked",
          "[replica][forwarding][transfer]") {
  Passing passing;
  Replica& leader = passing.group.replica(passing.leader);
  passing.group.isolate(passing.third);
  leader.transfer_leadership(passing.third, [](const Result<void>&) {});
  passing.replica().transfer_leadership(passing.leader, passing.teller("stay"));
  passing.group.settle();
  CHECK(passing.told == Lines{"stay: done"});
  CHECK_FALSE(leader.core().leader_state()->transfer);
}

}  // namespace raft::replica::forwarding_cases
