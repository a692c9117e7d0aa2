// What callers ask of a replica, and what they may throw at it.
#include <catch2/catch.hpp>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "tests/libraft/replica/hand_group.hpp"

namespace raft::replica::requests_cases {
namespace {

using namespace raft::test;
using Lines = std::vector<std::string>;

Command command(std::uint64_t number, std::size_t bytes = 1) {
  Command made;
  made.bytes = encode(Operation{number, "k", Bytes(bytes, 'v')});
  return made;
}

/// Proposes by number and keeps what it is told.
struct Client {
  Replica& replica;
  Lines told{};

  void propose(std::uint64_t number, std::size_t bytes = 1) {
    replica.propose(command(number, bytes), never, [this, number](const Result<Applied>& result) {
      told.push_back(std::to_string(number) +
                     (result ? " done" : std::string(" ") + to_string(result.code())));
    });
  }
};

}  // namespace

// --- what callers throw ---

// Would end the process from a worker thread, or leave the turn half carried out.
TEST_CASE("a read that throws fails alone", "[replica][reads]") {
  for (const bool may_block : {false, true}) {
    NoWitness witness;
    HandGroup group(1, {}, [&](NodeId) {
      return std::make_unique<VolatileRegister>(witness, MachineTraits{may_block, 0});
    });
    Replica& replica = group.replica(group.leader());
    std::vector<std::string> told;
    const auto read = [&](ReadLevel level, Read::Function function) {
      replica.read(level, never, std::move(function), [&told](const Result<void>& result) {
        told.push_back(result ? "done" : result.error().detail);
      });
      group.settle();
    };
    for (const ReadLevel level : {ReadLevel::linearizable, ReadLevel::stale}) {
      read(level, [](Index) { throw std::runtime_error("no such key"); });
      read(level, [](Index) { throw 7; });
      read(level, [](Index) {});
    }
    CHECK(told == Lines{"the read threw: no such key", "the read threw", "done",
                        "the read threw: no such key", "the read threw", "done"});
    CHECK_FALSE(replica.failure());
    group.propose(1);
  }
}

// --- what is passed on ---

TEST_CASE("a follower says busy before the way to the leader is full", "[replica][proposals]") {
  constexpr std::size_t quarter = unlogged_bytes_max / 4 - 100;
  HandGroup group(3);
  Client caller{group.replica(group.follower())};
  for (std::uint64_t number = 1; number <= 5; ++number) caller.propose(number, quarter);
  caller.replica.run_completions();
  CHECK(caller.told == Lines{"5 busy"});
  group.settle();
  caller.propose(6, quarter);
  group.settle();
  CHECK(caller.told == Lines{"5 busy", "1 done", "2 done", "3 done", "4 done", "6 done"});
}

// --- changes of members ---

// Catches a caller that makes one change at a time, and is refused because of a promotion.
TEST_CASE("a change waits for the one that is under way", "[replica][membership]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  const NodeId through = GENERATE(true, false) ? leader : group.follower();
  const auto change = [&](NodeId id, const char* attributes, std::optional<Index> expected) {
    MembershipChange what;
    what.update.push_back({leader, std::nullopt, attributes});
    what.expected_index = expected;
    const HandGroup::Told told = HandGroup::nobody();
    group.replica(id).change_membership(what, HandGroup::tell(told));
    group.settle();
    return told;
  };
  for (const NodeId id : group.ids()) group.node(id).storage.is_slow = id != leader;
  change(leader, "first", {});
  const auto bound = change(through, "bound", group.replica(leader).core().membership().index);
  CHECK(bound->value().code() == Errc::conflict);
  const auto late = change(through, "late", {});
  group.run_for(default_deadline - std::chrono::seconds(1));
  const auto second = change(through, "second", {});
  REQUIRE(group.run_until([&] { return late->has_value(); }));
  CHECK(late->value().code() == Errc::conflict);
  REQUIRE(group.run_until([&] {
    for (const NodeId id : group.ids()) group.node(id).storage.confirm_all();
    return second->has_value();
  }));
  CHECK(second->value());
  CHECK(group.replica(leader).core().membership().membership->find(leader)->attributes == "second");
}

// --- joining ---

// Would leave a newcomer waiting for ever: it was told that it is a member by a leader whose entry
// nobody else has, and a later leader cut it.
TEST_CASE("who joins is told so once the entry that names it is committed", "[replica][joining]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  HandNode& node = group.node(leader);
  std::vector<ServiceReply> replies;
  const auto join = [&] {
    JoinRequest request;
    request.member = {NodeId{4}, InstanceId{4, 1}, "n4", Role::learner, false, {}};
    node.replica->receive(
        ServiceMessage{NodeId{4}, leader, std::move(request)},
        [&](ServiceMessage answer) { replies.push_back(std::get<ServiceReply>(answer.body)); });
    group.settle();
  };
  group.isolate(leader);
  join();
  CHECK(replies.empty());
  join();
  REQUIRE(replies.size() == 1);
  CHECK(static_cast<Errc>(replies.back().error) == Errc::conflict);
  group.heal();
  REQUIRE(group.run_until([&] { return replies.size() == 2; }));
  CHECK(replies.back().error == 0);
  join();
  REQUIRE(replies.size() == 3);
  CHECK(replies.back().error == 0);
}

// Expired would point at the wrong mistake.
TEST_CASE("a session's request without a number is refused", "[replica][sessions]") {
  HandGroup group(1);
  Replica& replica = group.replica(group.leader());
  Command unnumbered = command(1);
  unnumbered.client = "client";
  std::optional<Errc> told;
  replica.propose(std::move(unnumbered), never,
                  [&](const Result<Applied>& result) { told = result.code(); });
  group.settle();
  CHECK(told == Errc::invalid_argument);
}

// Catches locks and rate limits that last longer with each planned change of leader.
TEST_CASE("a transfer of leadership loses none of the log's time", "[replica][transfer]") {
  using std::chrono::seconds;
  test::HandGroup group(3);
  const LogTime begun = group.replica(group.leader()).core().log().last_time();
  for (int round = 0; round < 3; ++round) {
    group.run_for(seconds(8));
    const NodeId next = group.follower();
    const NodeId asked = round == 0 ? next : group.leader();
    group.replica(asked).transfer_leadership(next, [](const Result<void>&) {});
    group.settle();
    REQUIRE(group.leader() == next);
  }
  const LogTime now = group.replica(group.leader()).core().log().last_time();
  CHECK(now.since_founding - begun.since_founding >= seconds(24));
}

TEST_CASE("the only voter records the log's time before it stops", "[replica][transfer]") {
  test::HandGroup group(1);
  Replica& only = group.replica(group.leader());
  group.run_for(std::chrono::seconds(4));
  only.wind_down();
  only.transfer_leadership({}, [](const Result<void>&) {});
  group.settle();
  CHECK(only.core().log().last_time().since_founding >= std::chrono::seconds(4));
  CHECK(only.is_idle());
}

TEST_CASE("members change while all disks are short", "[replica][space]") {
  test::HandGroup group(3);
  group.connect();
  const NodeId asked = GENERATE(true, false) ? group.leader() : group.follower();
  for (const NodeId id : group.ids()) group.node(id).storage.disk.free = 1;
  REQUIRE(group.run_until([&] { return !group.replica(group.leader()).core().has_space(); }));
  MembershipChange change;
  change.demote.push_back(group.follower());
  const auto told = test::HandGroup::nobody();
  group.replica(asked).change_membership(change, test::HandGroup::tell(told));
  REQUIRE(group.run_until([&] { return told->has_value(); }));
  CHECK(**told);
}

}  // namespace raft::replica::requests_cases
