// The line that each node logs for a change of the voters or learners.
#include <catch2/catch.hpp>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "replica/members/change_line.hpp"
#include "tests/libraft/replica/texts.hpp"

namespace raft::test::membership_lines_cases {

using namespace texts;
using Lines = std::vector<std::string>;

constexpr NodeId changed{3};

/// Three voters whose lines about members are kept. Node 3 does not lead.
struct Listening {
  explicit Listening(const GroupOptions& options = {}) : t(false, options) {
    for (const NodeId id : t.group.ids()) {
      const auto keep = [this, id](LogLevel, std::string_view, std::string_view line) {
        if (line.starts_with("the members changed at entry "))
          lines[id].emplace_back(line.substr(line.find("voters")));
      };
      t.group.node(id).log = util::Log(keep, LogLevel::info);
      t.restart(id);
    }
    t.group.isolate(changed);
    t.write("elected");
    t.group.reconnect();
    t.group.run_for(1s);
  }

  void make(const MembershipChange& change) {
    const auto told = HandGroup::nobody();
    t.group.replica(t.group.leader()).change_membership(change, HandGroup::tell(told));
    REQUIRE(t.await(told));
    t.group.run_for(1s);
  }
  void make(std::vector<NodeId> MembershipChange::*part) {
    MembershipChange change;
    change.*part = {changed};
    make(change);
  }

  std::map<NodeId, Lines> lines;
  Texts t;
};

const std::string demoted = "voters 1 2, learners 3 (before: voters 1 2 3)";

TEST_CASE("each node logs one line for each change of voters or learners", "[membership-lines]") {
  Listening nodes;
  MembershipChange update;
  update.update.push_back({changed, std::nullopt, "other attributes"});
  nodes.make(update);
  nodes.make(&MembershipChange::demote);
  nodes.make(&MembershipChange::promote);
  nodes.make(&MembershipChange::remove);
  const Lines expected{demoted, "voters 1 2 3 (before: voters 1 2, learners 3)",
                       "voters 1 2 (before: voters 1 2 3)"};
  for (const NodeId id : nodes.t.group.ids()) CHECK(nodes.lines[id] == expected);
}

TEST_CASE("a replay logs no change of members again", "[membership-lines]") {
  Listening nodes;
  nodes.make(&MembershipChange::demote);
  nodes.make(&MembershipChange::promote);
  REQUIRE(nodes.lines[changed].size() == 2);
  nodes.lines.clear();
  for (const NodeId id : nodes.t.group.ids()) nodes.t.restart(id);
  nodes.t.fill();
  CHECK(nodes.lines.empty());
}

TEST_CASE("a node logs a change that it has missed, also from a snapshot", "[membership-lines]") {
  const bool compacts = GENERATE(false, true);
  Listening nodes(compacts ? checked() : GroupOptions{});
  nodes.t.take_down(changed);
  nodes.make(&MembershipChange::demote);
  nodes.t.group.run_for(11s);
  nodes.t.fill();
  nodes.t.group.reconnect();
  nodes.t.group.run_for(5s);
  REQUIRE((nodes.t.status(changed).counters.snapshots_installed > 0) == compacts);
  CHECK(nodes.lines[changed] == Lines{demoted});
}

// Would catch a line for each of 1,000 new groups, or for a group's whole history on a new member.
TEST_CASE("a bootstrap and the changes before a node joined have no line", "[membership-lines]") {
  const auto voters = [](std::uint64_t count) {
    Membership membership;
    for (std::uint64_t id = 1; id <= count; ++id) membership.members.emplace_back(NodeId{id});
    return LoggedMembership{Index{count}, std::make_shared<const Membership>(membership)};
  };
  const auto line = [&](std::uint64_t before, std::uint64_t after) {
    return replica::line_for_change(*voters(before).membership, voters(after), changed, {});
  };
  CHECK_FALSE(line(0, 3));
  CHECK_FALSE(line(1, 2));
  CHECK(line(2, 3) == "the members changed at entry 3: voters 1 2 3 (before: voters 1 2)");
}

}  // namespace raft::test::membership_lines_cases
