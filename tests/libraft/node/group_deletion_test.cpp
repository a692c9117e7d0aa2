// A deleted group stays deleted, whatever the program or the other nodes do afterwards.
#include <algorithm>
#include <catch2/catch.hpp>
#include <filesystem>
#include <mutex>

#include "tests/libraft/node/group_nodes.hpp"

namespace group_deletion_cases {
namespace {

using Catch::Contains;
using raft::Errc;
using test::GroupNodes;
using Ids = std::vector<raft::GroupId>;

/// Groups 1 and 2 on the nodes 1 to 3, each with the word "first".
void form_groups(GroupNodes& nodes) {
  for (std::uint64_t id = 1; id <= 3; ++id) nodes.open(id);
  for (std::uint64_t group = 1; group <= 2; ++group) {
    for (std::uint64_t id = 1; id <= 3; ++id) nodes.start(id, group, nodes.list({1, 2, 3}));
    nodes.propose(1, group, "first");
    for (std::uint64_t id = 1; id <= 3; ++id) REQUIRE(nodes.read(id, group) == 1);
  }
}

void delete_on(GroupNodes& nodes, std::uint64_t id, std::uint64_t group) {
  nodes.stop_group(id, group);
  REQUIRE(nodes.node(id).delete_group({group}));
}

template <class Value>
void check_asks_for_new_id(const raft::Result<Value>& result) {
  REQUIRE_FALSE(result);
  CHECK(result.code() == Errc::conflict);
  CHECK_THAT(result.error().detail, Contains("was deleted") && Contains("a new id"));
}

}  // namespace

TEST_CASE("every way to begin a deleted group asks for a new id", "[node][deletion]") {
  GroupNodes nodes;
  form_groups(nodes);
  REQUIRE_FALSE(nodes.outcome([&](auto done) { nodes.group(1, 2).async_take_snapshot(done); }));
  CHECK(nodes.node(1).delete_group({2}).code() == Errc::invalid_argument);
  delete_on(nodes, 1, 2);
  delete_on(nodes, 1, 9);  // No node has ever had this group.
  CHECK(std::filesystem::is_empty(nodes.directory(1) + "/snapshots"));
  SECTION("at once") {}
  SECTION("after a second deletion") { delete_on(nodes, 1, 2); }
  SECTION("after an erasure") {
    for (const std::uint64_t group : {2U, 9U}) nodes.erase(1, group);
  }
  SECTION("after a restart") {
    nodes.stop(1);
    nodes.open(1);
  }

  nodes.stop_group(1, 1);
  raft::Founding from_backup = test::bootstrap();
  from_backup.backup = nodes.directory(1) + "/backup";
  for (const raft::GroupId group : Ids{{2}, {9}}) {
    test::Words words;
    for (const raft::Founding& how :
         {raft::Founding{}, test::bootstrap(), nodes.list({1}), nodes.list({1, 2, 3}), from_backup,
          test::join(nodes.address(2)), raft::wait_to_be_added()}) {
      check_asks_for_new_id(nodes.node(1).start_group({.group = group, .founding = how}, words));
    }
    check_asks_for_new_id(nodes.node(1).recover_group({1}, group, words));
  }
  CHECK(nodes.node(1).stored_groups().value() == Ids{{1}});
  CHECK_FALSE(nodes.node(1).identity().joining);
  nodes.start(1, 1);
  CHECK(nodes.read(1, 1) == 1);
}

TEST_CASE("a node that misses a deletion does not disturb the group's successor",
          "[node][deletion]") {
  GroupNodes nodes;
  form_groups(nodes);
  nodes.stop(3);
  for (std::uint64_t id = 1; id <= 2; ++id) delete_on(nodes, id, 2);
  for (std::uint64_t id = 1; id <= 2; ++id) nodes.start(id, 3, nodes.list({1, 2}));
  nodes.propose(1, 3, "new");

  for (const raft::GroupId group : nodes.open(3).stored_groups().value()) {
    nodes.start(3, group.value);
  }
  nodes.start(3, 3, test::join(nodes.address(1)));
  nodes.run_until_voters(3, 3, {1, 2, 3});
  CHECK(nodes.read(3, 3) == 1);
  CHECK(nodes.words(3, 3) == std::vector<std::string>{"new"});
  delete_on(nodes, 3, 2);
  CHECK(nodes.node(3).stored_groups().value() == Ids{{1}, {3}});
}

TEST_CASE("a bootstrap on an erased id is refused, and a join repairs it", "[node][deletion]") {
  GroupNodes nodes;
  form_groups(nodes);
  const std::uint64_t id = GENERATE(1U, 3U);
  nodes.erase(id, 2);
  raft::Founding how = nodes.list({1, 2, 3});
  test::Words words;
  const auto started = nodes.node(id).start_group({.group = {2}, .founding = how}, words);
  REQUIRE_FALSE(started);
  CHECK(started.code() == raft::Errc::conflict);
  how.join = {nodes.address(2)};
  nodes.start(id, 2, how);
  nodes.run_until([&] { return nodes.words(id, 2).size() == 1; });
  nodes.propose(id, 2, "repaired");
}

}  // namespace group_deletion_cases
