// The list of a node's problems, and what the log says of it.
#include "kvserver/diagnosis/diagnosis.hpp"

#include <boost/json/parse.hpp>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "kvserver/api/documents.hpp"
#include "kvserver/daemon/caretaker.hpp"

namespace kv::diagnosis_cases {
namespace {

using diagnosis::Finding;
using raft::MemberState;
using Texts = std::vector<std::string>;

// Node 1 leads three healthy voters, as the node `id` sees it.
Facts healthy(std::uint64_t id) {
  auto membership = std::make_shared<raft::Membership>();
  Facts facts;
  for (const std::uint64_t each : {1U, 2U, 3U}) {
    membership->members.emplace_back(raft::NodeId{each}, "host:700" + std::to_string(each));
    facts.status.members.push_back({{each}, MemberState::ok, raft::MemberHealth{}});
  }
  facts.status.id = {id};
  facts.status.role = id == 1 ? raft::RoleNow::leader : raft::RoleNow::follower;
  facts.status.leader = {1};
  facts.status.membership = {{5}, membership};
  facts.status.is_member = true;
  facts.status.voters_reached = 3;
  facts.status.voters_needed = 2;
  facts.status.version.machine = 6;
  facts.state.version = 6;
  facts.state.limit = facts.data_bytes_max = 1000;
  return facts;
}

boost::json::value problems_in_status(const Facts& facts) {
  const std::string body(status_document(facts).body);
  return boost::json::parse(body).at("problems");
}

// Each problem of `/v1/status` as "severity code node".
Texts listed(const Facts& facts) {
  Texts texts;
  const boost::json::value problems = problems_in_status(facts);
  for (const boost::json::value& item : problems.as_array()) {
    const Finding finding = diagnosis::from_json(item);
    CHECK(diagnosis::to_json(finding) == item);
    CHECK_FALSE(finding.remedy.empty());
    texts.push_back(std::string(item.at("severity").as_string()) + " " + finding.code + " " +
                    std::to_string(finding.node));
  }
  return texts;
}

}  // namespace

TEST_CASE("all nodes list the same problems, and none hides another", "[http][diagnosis]") {
  Facts facts = healthy(GENERATE(1U, 2U));
  CHECK(listed(facts).empty());
  facts.state.bytes = facts.state.pins.permanent_bytes = 1001;
  facts.state.full = 1;
  facts.status.members[2].state = MemberState::silent;
  facts.status.members[1].state = MemberState::healing;
  facts.status.members[1].health = raft::MemberHealth{.is_short = true};
  facts.status.comparison = {{80}, raft::StateComparison::Verdict::split, {{1}, {2}}};
  CHECK(listed(facts) == Texts{"critical split 0", "critical cache_full 0", "error healing 2",
                               "error disk_full 2", "error silent 3"});
}

TEST_CASE("a nearly full cache is the cluster's problem, and a refusal one node's",
          "[http][diagnosis]") {
  Facts facts = healthy(2);
  facts.state.bytes = 1000;
  facts.state.pins.permanent_bytes = 899;
  CHECK(listed(facts).empty());
  facts.state.pins.bytes = 1;
  CHECK(listed(facts) == Texts{"warning cache_nearly_full 0"});
  facts.lacks_room = true;
  CHECK(listed(facts) == Texts{"error write_refused 2", "warning cache_nearly_full 0"});
}

TEST_CASE("a node tells an election from a lost majority, and names who is away",
          "[http][diagnosis]") {
  Facts facts = healthy(2);
  facts.status.members[0].state = MemberState::silent;
  facts.transport.peers = {{{1}, "host:7001", false, "Connection refused"}};
  CHECK(listed(facts) == Texts{"error no_leader 0", "error silent 1"});
  CHECK(problems_in_status(facts).at(1).at("detail") ==
        "node 2 does not hear it at host:7001: Connection refused");
  facts.status.members[2].state = MemberState::silent;
  CHECK(listed(facts) == Texts{"critical no_leader 0", "error silent 1", "error silent 3"});
  CHECK_THAT(problems_of(facts, {}).at(0).remedy, Catch::Contains("kvserver help recover"));
  facts = healthy(2);
  facts.status.is_member = false;
  facts.status.leader = {};
  CHECK(listed(facts) == Texts{"error not_member 2"});
}

TEST_CASE("an election that waits for a copy names the node and the command", "[http][diagnosis]") {
  Facts facts = healthy(2);
  facts.status.leader = {};
  facts.status.members[0].state = MemberState::silent;
  facts.status.waits_for_copies = {{3}};
  CHECK(listed(facts) == Texts{"critical copy_waits 3", "error no_leader 0", "error silent 1"});
  CHECK_THAT(problems_of(facts, {}).at(0).remedy, Catch::EndsWith("rm copied"));
  facts = healthy(2);
  facts.status.is_copied = true;
  CHECK(listed(facts) == Texts{"warning copied 2"});
}

TEST_CASE("the problems of a node's disk name none of its files", "[http][diagnosis]") {
  Facts facts = healthy(1);
  facts.status.shortage = raft::Error{raft::Errc::storage_full, "/secret/log"};
  facts.status.snapshot_failure = facts.status.damage = facts.status.shortage;
  facts.status.healing_step = "waiting for space: /secret/kv";
  facts.status.members[0].health = facts.status.members[1].health =
      raft::MemberHealth{.is_short = true};
  CHECK(listed(facts) == Texts{"critical disks_full 0", "error healing 1", "error disk_full 1",
                               "error disk_full 2", "warning snapshot_failing 1"});
  CHECK_THAT(status_document(facts).body, !Catch::Contains("secret"));
  facts = healthy(1);
  facts.status.failure = raft::Error{raft::Errc::storage_failed, "/secret/log"};
  CHECK(listed(facts) == Texts{"error failed 1"});
}

TEST_CASE("a member that holds the cluster below version 4 stops writes", "[http][diagnosis]") {
  Facts facts = healthy(1);
  facts.status.version_waits_for = "node 2 is away";
  CHECK(listed(facts).empty());
  facts.status.version.machine = 3;
  CHECK(listed(facts) == Texts{"critical version_too_old 0"});
  CHECK(problems_in_status(facts).at(0).at("detail") == "node 2 is away");
}

TEST_CASE("a voter compares its limit with the leader's once it has replayed its log",
          "[http][diagnosis]") {
  Facts facts = healthy(2);
  facts.data_bytes_max = 500;
  CHECK(listed(facts) == Texts{"notice max_data_differs 2"});
  facts.data_bytes_max = 499;
  CHECK(listed(facts) == Texts{"warning max_data_small 2"});
  facts.is_replaying = true;
  CHECK(listed(facts).empty());
}

// A line per second would drown all others, and near a threshold there would be one per look.
TEST_CASE("the log reports a problem once, and its end when that lasts", "[http][caretaker]") {
  ProblemLog log;
  const auto lines_in = [&](int seconds, const std::vector<Finding>& problems) {
    Texts all;
    for (int second = 0; second < seconds; ++second) {
      const ProblemLog::Lines lines = log.update(problems);
      all.insert(all.end(), lines.ends.begin(), lines.ends.end());
      all.insert(all.end(), lines.warnings.begin(), lines.warnings.end());
    }
    return all;
  };
  Finding full{.code = "disk_full", .node = 2, .message = "full", .remedy = "free"};
  const Finding silent{
      .code = "silent", .node = 2, .message = "away", .remedy = "start", .log_delay = 3};
  CHECK(lines_in(10, {full}) == Texts{"disk_full: full; free"});
  CHECK(lines_in(4, {}).empty());
  CHECK(lines_in(3, {full, silent}).empty());
  full.message = "fuller";
  CHECK(lines_in(1, {full}) == Texts{"disk_full: fuller; free"});
  CHECK(lines_in(24 * 60 * 60, {full}) == Texts{"disk_full: fuller; free"});
  CHECK(lines_in(3, {silent}).empty());
  CHECK(lines_in(10, {silent}) == Texts{"silent: away; start"});
  CHECK(lines_in(4, {}).empty());
  CHECK(lines_in(10, {}) == Texts{"resolved: fuller", "resolved: away"});
}

}  // namespace kv::diagnosis_cases
