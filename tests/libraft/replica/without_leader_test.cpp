// A moment without a leader, or with one that hands over: nothing was sent yet, so requests wait.
#include <catch2/catch.hpp>
#include <optional>
#include <string>
#include <vector>

#include "tests/libraft/replica/hand_group.hpp"

namespace raft::replica::without_leader_cases {
namespace {

using namespace raft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;
using Lines = std::vector<std::string>;

Command write_of(const Bytes& client = {}, std::size_t bytes = 1) {
  return {client, client.empty() ? 0u : 1u, encode(Operation{1, "k", Bytes(bytes, 'v')})};
}

/// Keeps "what: how it ended: why".
struct Told {
  Lines lines;

  auto teller(const std::string& what) {
    return [this, what](const auto& result) {
      std::string line = what + ": ";
      line += result ? "done" : to_string(result.code());
      if (!result && !result.error().detail.empty()) line += ": " + result.error().detail;
      lines.push_back(std::move(line));
    };
  }
  void ask(Replica& replica, Instant deadline = never) {
    replica.propose(write_of(), deadline, teller("proposal"));
    replica.read(ReadLevel::linearizable, deadline, {}, teller("read"));
  }
};

}  // namespace

// The first call of every program came too early.
TEST_CASE("requests wait for the first leader", "[replica][without-leader]") {
  HandGroup group(3);
  Told told;
  for (const NodeId id : group.ids()) told.ask(group.replica(id));
  MembershipChange change;
  change.update.push_back({NodeId{2}, "elsewhere:1", {}});
  group.replica(NodeId{1}).change_membership(change, told.teller("change"));
  group.replica(NodeId{2}).transfer_leadership(NodeId{2}, told.teller("transfer"));
  group.settle();
  CHECK(told.lines.empty());
  REQUIRE(group.run_until([&] { return told.lines.size() == 8; }));
  for (const std::string& line : told.lines) CHECK(line.ends_with(": done"));
}

TEST_CASE("who waited in vain hears how many voters are missing", "[replica][without-leader]") {
  HandGroup group(3);
  const NodeId cut = group.follower();
  Replica& replica = group.replica(cut);
  for (const NodeId id : group.ids()) group.isolate(id);
  for (const NodeId id : group.ids()) {
    if (id != cut) replica.peer_lost(id);
  }
  Told told;
  told.ask(replica, group.node(cut).driver.time + seconds(3));
  group.run_for(milliseconds(2980));
  CHECK(told.lines.empty());
  CHECK(replica.status().voters_reached == 1);
  CHECK(replica.status().voters_needed == 2);
  group.run_for(milliseconds(40));
  const std::string why = "no_leader: a leader needs 2 voters, and this node reaches 1";
  CHECK(told.lines == Lines{"proposal: " + why, "read: " + why});
}

TEST_CASE("who reaches a majority that elects nobody hears where to look",
          "[replica][without-leader]") {
  HandGroup group(3);
  group.connect();
  const NodeId cut = group.follower();
  for (const NodeId id : group.ids()) group.isolate(id);
  group.run_for(seconds(2));
  Told told;
  told.ask(group.replica(cut), group.node(cut).driver.time + seconds(1));
  group.run_for(seconds(2));
  REQUIRE(told.lines.size() == 2);
  CHECK_THAT(told.lines.back(), Catch::Contains("none is elected") && Catch::Contains("logs"));
}

// Says "not applied" of what was sent to a leader, and may be committed by the next.
TEST_CASE("a command that was sent before stays in doubt", "[replica][without-leader]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  const NodeId asked = group.follower();
  Replica& replica = group.replica(asked);
  Told told;
  const Instant deadline = group.node(asked).driver.time + seconds(1);
  replica.propose(write_of("client"), deadline, told.teller("sent"));
  replica.pump();
  for (const NodeId id : group.ids()) group.isolate(id);
  replica.peer_lost(leader);
  replica.propose(write_of("other"), deadline, told.teller("waits"));
  group.run_for(milliseconds(1020));
  REQUIRE(told.lines.size() == 2);
  CHECK(told.lines.front().starts_with("sent: unknown_outcome"));
  CHECK(told.lines.back().starts_with("waits: no_leader"));
}

TEST_CASE("requests wait while leadership is handed over", "[replica][without-leader]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  const NodeId target = group.follower();
  Told told;
  SECTION("to a node that answers") {}
  SECTION("to one that does not: the leader goes on") { group.isolate(target); }
  group.replica(leader).transfer_leadership(target, [](const Result<void>&) {});
  for (const NodeId id : group.ids()) {
    if (id != target) told.ask(group.replica(id));
  }
  REQUIRE(group.run_until([&] { return told.lines.size() == 4; }, seconds(2)));
  for (const std::string& line : told.lines) CHECK(line.ends_with(": done"));
}

// The entry of a leader that was cut off, replaced by its successor's.
TEST_CASE("a command that another leader's entry displaced is proposed again",
          "[replica][without-leader]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  group.isolate(leader);
  Told told;
  group.replica(leader).propose(write_of(), never, told.teller("proposal"));
  group.run_for(seconds(3));
  CHECK(told.lines.empty());
  group.propose(7);
  group.heal();
  REQUIRE(group.run_until([&] { return !told.lines.empty(); }));
  CHECK(told.lines == Lines{"proposal: done"});
}

TEST_CASE("what waits for a leader is bounded", "[replica][without-leader]") {
  HandGroup group(3);
  Replica& replica = group.replica(NodeId{1});
  constexpr std::size_t quarter = unlogged_bytes_max / 4 - 100;
  Told told;
  for (int i = 0; i < 5; ++i) replica.propose(write_of({}, quarter), never, told.teller("large"));
  replica.run_completions();
  CHECK(told.lines == Lines{"large: busy: too many commands are waiting for the leader"});
}

// --- other ends ---

TEST_CASE("waiting for a leader can be given up", "[replica][without-leader]") {
  HandGroup group(3);
  Replica& replica = group.replica(NodeId{1});
  Told told;
  const Ticket ticket = replica.propose(write_of(), never, told.teller("cancelled"));
  replica.cancel(ticket);
  replica.propose(write_of(), never, told.teller("stopped"));
  replica.wind_down();
  CHECK_FALSE(replica.is_idle());
  replica.stop();
  replica.run_completions();
  REQUIRE(told.lines.size() == 2);
  CHECK(told.lines.front() == "cancelled: timed_out: cancelled");
  CHECK(told.lines.back().starts_with("stopped: stopped"));
  CHECK(replica.is_idle());
}

// A request that chased a changing leader could go round for ever.
TEST_CASE("another node's request does not wait for a leader", "[replica][without-leader]") {
  HandGroup group(3);
  Replica& replica = group.replica(NodeId{1});
  const RequestId id{BootNumber{1}, 1};
  const std::vector<ServiceBody> questions{ProposeRequest{id, write_of()}, ReadRequest{id, false},
                                           ChangeRequest{id, {}}, TransferRequest{id, {}}};
  for (const ServiceBody& question : questions) {
    replica.receive({NodeId{2}, NodeId{1}, question}, {});
  }
  replica.pump();
  replica.run_completions();
  const auto& answers = group.node(NodeId{1}).outbox.services;
  REQUIRE(answers.size() == 4);
  const auto not_leader = static_cast<std::uint8_t>(Errc::not_leader);
  CHECK(std::get<ProposeReply>(answers[0].body).error == not_leader);
  CHECK(std::get<ReadReply>(answers[1].body).error == not_leader);
  CHECK(std::get<ServiceReply>(answers[2].body).error == not_leader);
  CHECK(std::get<ServiceReply>(answers[3].body).error == not_leader);
  CHECK(replica.is_idle());
}

// Each turn that answered a caller was followed by an empty one.
TEST_CASE("a turn that answers callers asks for no other one", "[replica][without-leader]") {
  HandGroup group(1);
  Replica& replica = group.replica(group.leader());
  group.settle();
  Told told;
  told.ask(replica);
  const int wakes = group.node(NodeId{1}).driver.wakes;
  replica.pump();
  CHECK(group.node(NodeId{1}).driver.wakes == wakes);
  replica.run_completions();
  CHECK(told.lines == Lines{"read: done", "proposal: done"});
}

}  // namespace raft::replica::without_leader_cases
