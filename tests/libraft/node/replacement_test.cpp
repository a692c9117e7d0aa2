// Nodes of several groups whose disks are replaced.
#include <catch2/catch.hpp>
#include <chrono>
#include <filesystem>

#include "tests/libraft/node/group_nodes.hpp"

namespace test::replacement_cases {

using Catch::Contains;
using Nodes = std::set<std::uint64_t>;

/// This is more groups than a node can list in its handshake.
constexpr std::uint64_t many = 25;

void found(GroupNodes& nodes, std::uint64_t group, const Nodes& ids) {
  for (const std::uint64_t id : ids) nodes.start(id, group, nodes.list(ids));
  nodes.propose(*ids.begin(), group, "first");
  for (const std::uint64_t id : ids) REQUIRE(nodes.read(id, group) == 1);
}

void found_two_groups(GroupNodes& nodes) {
  for (std::uint64_t id = 1; id <= 3; ++id) nodes.open(id);
  for (std::uint64_t group = 1; group <= 2; ++group) found(nodes, group, {1, 2, 3});
}

void replace_disk(GroupNodes& nodes, std::uint64_t id) {
  nodes.stop(id);
  std::filesystem::rename(nodes.directory(id), nodes.directory(id) + "-old");
  nodes.open(id);
}

void rejoin(GroupNodes& nodes, std::uint64_t id, std::uint64_t group, const Nodes& voters) {
  nodes.remove(1, group, id);
  nodes.start(id, group, join(nodes.address(1)));
  nodes.run_until_voters(id, group, voters);
}

/// Lets time pass in which something wrong would happen.
void watch(GroupNodes& nodes) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(1500);
  nodes.run_until([&] { return std::chrono::steady_clock::now() > end; });
}

TEST_CASE("a replacement at a new address joins its groups in any order", "[node][replacement]") {
  const std::uint64_t first = GENERATE(1u, 2u);
  GroupNodes nodes;
  found_two_groups(nodes);
  nodes.move(3);
  replace_disk(nodes, 3);
  for (const std::uint64_t group : {first, 3 - first}) {
    rejoin(nodes, 3, group, {1, 2, 3});
    CHECK(nodes.read(3, group) == 1);
  }
}

TEST_CASE("a replaced node that founds a lost group again cannot add its members",
          "[node][replacement]") {
  GroupNodes nodes;
  found_two_groups(nodes);
  replace_disk(nodes, 3);
  rejoin(nodes, 3, 1, {1, 2, 3});
  nodes.start(3, 2, bootstrap());
  nodes.propose(3, 2, "another history");
  const std::string refusal = "node 3 has another data directory: if the replica on node ";
  CHECK_THAT(nodes.add(3, 2, 2), Contains(refusal + "2 is out of date, erase it first"));
  CHECK(nodes.read(2, 2) == 1);
  // The last replica has no leader.
  nodes.stop_group(2, 2);
  nodes.run_until([&] { return !nodes.group(1, 2).status().leader; });
  CHECK_THAT(nodes.add(3, 2, 1),
             Contains(refusal) && Contains("if node 3 created the group again, erase it there"));
  CHECK(nodes.failures(1).empty());
}

TEST_CASE("a removed node that founds a lost group again cannot add a member without a leader",
          "[node][replacement]") {
  GroupNodes nodes;
  found_two_groups(nodes);
  replace_disk(nodes, 3);
  rejoin(nodes, 3, 1, {1, 2, 3});
  nodes.remove(1, 2, 3);
  nodes.run_until_voters(1, 2, {1, 2});
  nodes.stop_group(2, 2);
  nodes.run_until([&] { return !nodes.group(1, 2).status().leader; });
  nodes.start(3, 2, bootstrap());
  nodes.propose(3, 2, "another history");
  CHECK_THAT(nodes.add(3, 2, 1), Contains("node 1 runs another group of this id"));
}

TEST_CASE("a replica that has missed its removal is erased before a new member adds it",
          "[node][replacement]") {
  GroupNodes nodes;
  for (std::uint64_t id = 1; id <= 4; ++id) nodes.open(id);
  found(nodes, 1, {1, 2, 3});
  nodes.stop(3);
  nodes.remove(1, 1, 3);
  nodes.start(4, 1, join(nodes.address(1)));
  nodes.run_until_voters(4, 1, {1, 2, 4});
  for (const std::uint64_t id : {1u, 2u}) nodes.remove(4, 1, id);
  nodes.run_until_voters(4, 1, {4});
  for (const std::uint64_t id : {1u, 2u}) nodes.stop(id);
  nodes.propose(4, 1, "second");
  nodes.open(3);
  nodes.start(3, 1);
  const std::string refusal = nodes.add(4, 1, 3);
  CHECK_THAT(refusal, Contains("has missed its removal") && Contains("erase it first"));
  // A member that was only down while node 4 joined gives the same answer, and must keep its data.
  CHECK_THAT(refusal, Contains("if node 3 is still a member, try again"));
  nodes.erase(3, 1);
  nodes.start(3, 1, raft::wait_to_be_added());
  CHECK(nodes.add(4, 1, 3) == "");
  CHECK(nodes.read(3, 1) == 2);
}

TEST_CASE("a node of many groups cannot take over a group whose id it has used again",
          "[node][replacement]") {
  GroupNodes nodes;
  nodes.log = [](auto...) {};
  for (std::uint64_t id = 1; id <= 3; ++id) nodes.open(id);
  found(nodes, 1, {1, 2, 3});
  found(nodes, many, {1, 2});
  nodes.stop_group(2, many);
  nodes.run_until([&] { return !nodes.group(1, many).status().leader; });
  for (std::uint64_t group = 2; group <= many; ++group) nodes.start(3, group, bootstrap());
  nodes.propose(3, many, "another history");
  REQUIRE_THAT(nodes.add(3, many, 1), Contains("node 1 runs another group of this id"));
  nodes.start(2, many);
  CHECK(nodes.read(1, many) == 1);
  CHECK(nodes.words(1, many).front() == "first");
}

TEST_CASE("a node of many groups gets a new disk, and a shard moves away and back",
          "[node][replacement]") {
  GroupNodes nodes;
  nodes.log = [](auto...) {};
  const auto for_all_groups = [](const auto& step) {
    for (std::uint64_t group = 1; group <= many; ++group) step(group);
  };
  for (std::uint64_t id = 1; id <= 4; ++id) nodes.open(id);
  found(nodes, 0, {1, 2, 3, 4});
  for_all_groups([&](std::uint64_t group) {
    for (const std::uint64_t id : {3u, 2u, 1u}) nodes.start(id, group, nodes.list({1, 2, 3}));
  });
  for_all_groups([&](std::uint64_t group) { nodes.propose(2, group, "first"); });

  replace_disk(nodes, 3);
  for_all_groups([&](std::uint64_t group) { nodes.remove(1, group, 3); });
  rejoin(nodes, 3, 0, {1, 2, 3, 4});
  for_all_groups([&](std::uint64_t group) {
    const bool joins = group % 2 == 0;
    nodes.start(3, group, joins ? join(nodes.address(1)) : raft::wait_to_be_added());
    if (!joins) REQUIRE(nodes.add(1, group, 3) == "");
  });
  for_all_groups([&](std::uint64_t group) { nodes.run_until_voters(3, group, {1, 2, 3}); });

  for (const auto& [from, to] : {std::pair(3u, 4u), std::pair(4u, 3u)}) {
    nodes.start(to, many, raft::wait_to_be_added());
    REQUIRE(nodes.add(from, many, to) == "");
    nodes.run_until_voters(to, many, {1, 2, 3, 4});
    nodes.remove(1, many, from);
    nodes.erase(from, many);
  }
  for_all_groups([&](std::uint64_t group) { CHECK(nodes.read(3, group) == 1); });
  CHECK(nodes.failures(3).empty());
}

TEST_CASE("a replaced disk that returns does not stop a group whose id was used before",
          "[node][replacement]") {
  GroupNodes nodes;
  for (std::uint64_t id = 1; id <= 5; ++id) nodes.open(id);
  found(nodes, 1, {1, 2, 3, 4, 5});
  found(nodes, 2, {1, 2, 3});
  found(nodes, 7, {1, 2, 3, 4});
  nodes.remove(1, 7, 4);
  nodes.run_until_voters(3, 7, {1, 2, 3});
  for (const char* word : {"so that", "the commit", "is on disk"}) nodes.propose(3, 7, word);
  replace_disk(nodes, 3);
  for (const std::uint64_t id : {1u, 2u, 4u}) nodes.erase(id, 7);
  rejoin(nodes, 3, 2, {1, 2, 3});
  // Two nodes that never had the group use its id again. Node 4 may not bootstrap it, so it waits.
  for (const std::uint64_t id : {3u, 5u}) nodes.start(id, 7, nodes.list({3, 4, 5}));
  nodes.start(4, 7, raft::wait_to_be_added());
  nodes.propose(3, 7, "first");
  for (const std::uint64_t id : {4u, 5u}) REQUIRE(nodes.read(id, 7) == 1);

  nodes.stop(3);
  std::filesystem::remove_all(nodes.directory(3));
  std::filesystem::rename(nodes.directory(3) + "-old", nodes.directory(3));
  nodes.open(3);
  for (const std::uint64_t group : {7u, 1u}) nodes.start(3, group);
  nodes.run_until([&] { return nodes.group(4, 1).status().voters_reached == 5; });
  watch(nodes);
  REQUIRE(nodes.failures(4).empty());
  nodes.propose(4, 7, "second");
}

}  // namespace test::replacement_cases
