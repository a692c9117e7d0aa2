// Groups on real nodes that have lost members: recovery, return, and sleep without a majority.
#include <algorithm>
#include <catch2/catch.hpp>
#include <filesystem>
#include <set>

#include <libraft/offline.hpp>
#include "tests/libraft/node/group_nodes.hpp"

namespace recovery_test {

using boost::system::error_code;
using raft::Errc;

const std::set<std::uint64_t> three{1, 2, 3};

/// Groups 1 and 2 on three nodes, which all have the first word.
struct TwoGroups : test::GroupNodes {
  TwoGroups() {
    for (const std::uint64_t id : three) open(id);
    for (const std::uint64_t number : {1U, 2U}) {
      for (const std::uint64_t id : three) start(id, number, list(three));
      propose(1, number, "first");
      for (const std::uint64_t id : three) run_until([&] { return words(id, number).size() == 1; });
    }
  }
  /// Of group 1, which stops everywhere else.
  std::uint64_t deserted_leader() {
    std::uint64_t leader = 0;
    run_until([&] { return (leader = group(1, 1).status().leader.value) != 0; });
    for (const std::uint64_t id : three) {
      if (id != leader) stop_group(id, 1);
    }
    return leader;
  }
};

// Survivors learn the current term from each other, so it does not tell whose log is newer.
TEST_CASE("the survivor with the highest last term has the acknowledged commands",
          "[node][recovery]") {
  const std::set<std::uint64_t> five{1, 2, 3, 4, 5};
  test::GroupNodes nodes;
  for (const std::uint64_t id : five) nodes.open(id);
  for (const std::uint64_t id : five) nodes.start(id, 1, nodes.list(five));
  nodes.propose(1, 1, "first");
  const auto status = [&](std::uint64_t id) { return nodes.group(id, 1).status(); };
  std::uint64_t stale = 0;
  nodes.run_until([&] {
    const auto all_have_it = [&](std::uint64_t id) { return nodes.words(id, 1).size() == 1; };
    return (stale = status(1).leader.value) != 0 && std::ranges::all_of(five, all_have_it);
  });
  std::set<std::uint64_t> others = five;
  others.erase(stale);
  const raft::Index before = status(stale).last_index;
  for (int times = 0; times < 50; ++times) {
    nodes.group(stale, 1).async_propose("never committed", [](error_code, const raft::Applied&) {});
  }
  for (const std::uint64_t id : others) nodes.stop(id);
  nodes.run_until([&] { return status(stale).role != raft::RoleNow::leader; });
  REQUIRE(status(stale).last_index.value >= before.value + 50);
  nodes.stop(stale);

  for (const std::uint64_t id : others) nodes.open(id);
  for (const std::uint64_t id : others) nodes.start(id, 1);
  const std::uint64_t fresh = *others.begin();
  nodes.propose(fresh, 1, "acknowledged");
  // The other three are a majority without it.
  nodes.run_until([&] { return nodes.words(fresh, 1).size() == 2; });
  others.erase(fresh);
  for (const std::uint64_t id : others) nodes.stop(id);
  nodes.run_until([&] { return status(fresh).role != raft::RoleNow::leader; });
  nodes.open(stale);
  nodes.start(stale, 1);
  nodes.run_until([&] { return status(stale).term == status(fresh).term; });
  REQUIRE(status(stale).last_index > status(fresh).last_index);
  CHECK(status(stale).last_term < status(fresh).last_term);

  for (const std::uint64_t id : {stale, fresh}) {
    const raft::Status last = status(id);
    nodes.stop(id);
    const auto found = raft::inspect(nodes.directory(id), raft::MachineKind::is_volatile).value();
    CHECK(found.groups.at({1}).last_term == last.last_term);
    CHECK_THAT(to_string(found), Catch::Contains("last entry: term " + to_string(last.last_term) +
                                                 ", index " + to_string(last.last_index)));
  }
  test::Words machine(false);
  REQUIRE(nodes.open(fresh).recover_group({1}, {2}, machine));
  CHECK(machine.words() == std::vector<std::string>{"first", "acknowledged"});
}

TEST_CASE("a group without a majority is recovered while another one serves", "[node][recovery]") {
  TwoGroups nodes;
  const std::uint64_t survivor = nodes.deserted_leader();
  const std::uint64_t other = survivor % 3 + 1;
  raft::Node& node = nodes.node(survivor);
  test::Words machine(false);
  CHECK(node.recover_group({1}, {3}, machine).code() == Errc::invalid_argument);
  const raft::Status last = nodes.group(survivor, 1).status();
  nodes.stop_group(survivor, 1);
  CHECK(node.recover_group({1}, {2}, machine).code() == Errc::invalid_argument);
  CHECK(node.recover_group({7}, {3}, machine).code() == Errc::data_missing);
  REQUIRE(node.recover_group({1}, {3}, machine));
  CHECK(node.recover_group({1}, {3}, machine).code() == Errc::conflict);
  CHECK(node.recover_group({1}, {4}, machine).code() == Errc::invalid_argument);  // It is used.

  raft::GroupOptions lost;
  lost.group = {1};
  test::Words unused(false);
  CHECK(node.start_group(lost, unused).code() == Errc::conflict);
  REQUIRE(node.erase_group({1}));
  for (const auto& file :
       std::filesystem::directory_iterator(nodes.directory(survivor) + "/snapshots")) {
    CHECK(file.path().extension() != ".retired");
  }

  nodes.start(survivor, 3);
  nodes.propose(survivor, 3, "second");
  nodes.propose(other, 2, "beside");
  const raft::Status fresh = nodes.group(survivor, 3).status();
  CHECK(fresh.term.value > last.term.value + 1000);
  CHECK(fresh.first_index.value > last.last_index.value + 1000);
  raft::Founding waits;
  waits.wait_to_be_added = true;
  nodes.start(other, 3, waits);
  CHECK(nodes.add(survivor, 3, other).empty());
  CHECK(nodes.read(other, 3) == 2);
}

TEST_CASE("a leader whose followers have stopped the group does not sleep on", "[node][recovery]") {
  TwoGroups nodes;
  const std::uint64_t leader = nodes.deserted_leader();
  nodes.run_until([&] { return nodes.group(leader, 1).status().role != raft::RoleNow::leader; });
  CHECK_FALSE(nodes.group(leader, 1).status().is_asleep);
}

TEST_CASE("a removed replica returns only once erased, and reports no former membership",
          "[node][recovery]") {
  TwoGroups nodes;
  nodes.remove(1, 1, 3);
  nodes.stop_group(3, 1);
  CHECK_THAT(nodes.add(1, 1, 3), Catch::Contains("stopped replica"));
  REQUIRE(nodes.node(3).erase_group({1}));
  const raft::Index removed = nodes.group(1, 1).status().membership.index;
  raft::Founding waits;
  waits.wait_to_be_added = true;
  nodes.start(3, 1, waits);
  raft::Index told;
  nodes.group(3, 1).async_await_membership(
      {}, [&](error_code, const raft::LoggedMembership& logged) { told = logged.index; });
  CHECK(nodes.add(1, 1, 3).empty());
  nodes.run_until([&] { return told != raft::Index{}; });
  CHECK(told > removed);
}

TEST_CASE("commands that wait for the founding keep their order", "[node][recovery]") {
  test::GroupNodes nodes;
  for (const std::uint64_t id : {1U, 2U}) nodes.open(id);
  nodes.start(1, 1, nodes.list({1, 2}));
  const std::vector<std::string> words{"a", "b", "c"};
  raft::Index last;
  for (const std::string& word : words) {
    nodes.group(1, 1).async_propose(
        word, raft::Session(word, 1),
        [&](error_code, const raft::Applied& applied) { last = std::max(last, applied.id.index); });
  }
  nodes.context().poll();
  nodes.start(2, 1, nodes.list({1, 2}));
  nodes.run_until([&] {
    return nodes.words(1, 1).size() == 3 && nodes.group(1, 1).status().pending_proposals == 0;
  });
  CHECK_FALSE(nodes.outcome([&](auto done) { nodes.group(2, 1).async_await_applied(last, done); }));
  CHECK(nodes.words(1, 1) == words);

  CHECK_FALSE(nodes.outcome([&](auto done) { nodes.group(2, 1).async_set_priority(2, done); }));
  nodes.run_until([&] { return nodes.group(2, 1).status().role == raft::RoleNow::leader; });
}

}  // namespace recovery_test
