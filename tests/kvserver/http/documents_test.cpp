// The documents about a node and its cluster, and the lines of health.
#include "kvserver/api/documents.hpp"

#include <boost/json/parse.hpp>
#include <catch2/catch.hpp>

#include "kvserver/daemon/find_cluster.hpp"

namespace kv::documents_cases {
namespace {

raft::Member member(std::uint64_t id, raft::Role role = raft::Role::voter) {
  raft::Member member;
  member.id = {id};
  member.instance = {id, id};
  member.address = "127.0.0.1:700" + std::to_string(id);
  member.attributes = "127.0.0.1:600" + std::to_string(id);
  member.role = role;
  return member;
}

// Node 1 leads 2 and the learner 3.
Facts facts_of_leader() {
  auto membership = std::make_shared<raft::Membership>();
  membership->members = {member(1), member(2), member(3, raft::Role::learner)};
  Facts facts;
  facts.status.id = {1};
  facts.status.role = raft::RoleNow::leader;
  facts.status.term = {7};
  facts.status.leader = {1};
  facts.status.commit = {90};
  facts.status.applied = {89};
  facts.status.last_index = {100};
  facts.status.membership = {{5}, membership};
  facts.status.is_member = true;
  const raft::Replication peer{.match = {97}, .since_contact = std::chrono::milliseconds(12)};
  facts.status.members = {{.id = {1}}, {.id = {2}, .replication = peer}, {.id = {3}}};
  facts.identity = {{1}, {1, 1}, {0xabc, 0xdef}, {4}};
  return facts;
}

boost::json::value json(const Response& response) {
  return boost::json::parse({response.body.data(), response.body.size()});
}

}  // namespace

TEST_CASE("the status document says where a node stands", "[http][documents]") {
  const Response response = status_document(facts_of_leader());
  CHECK(response.status == 200);
  CHECK(response.content_type == "application/json");
  const auto body = json(response);
  CHECK(body.at("id") == 1);
  CHECK(body.at("role") == "leader");
  CHECK(body.at("term") == 7);
  CHECK(body.at("leader") == 1);
  CHECK(body.at("commit") == 90);
  CHECK(body.at("applied") == 89);
  CHECK(body.at("last_index") == 100);
  CHECK(body.at("peers").at(0).at("lag") == 3);
  CHECK(body.at("peers").at(0).at("last_contact_ms") == 12);
  CHECK(body.at("cluster") == "0000000000000abc0000000000000def");
}

TEST_CASE("the documents name the versions of the cluster and its members", "[http][documents]") {
  Facts facts = facts_of_leader();
  const raft::ClusterVersion newest{2, 2};
  const raft::ClusterVersion first{1, 1};
  facts.status.members = {{.id = {1}, .newest = newest, .accepted = first},
                          {.id = {2}, .newest = first, .accepted = first},
                          {.id = {3}}};
  facts.status.version_waits_for = "node 2 runs version 1";
  const auto status = json(status_document(facts));
  CHECK(status.at("cluster_version") == 1);
  CHECK(status.at("max_version") == 6);
  CHECK(status.at("version_waits_for") == "node 2 runs version 1");
  const auto cluster = json(cluster_document(facts));
  CHECK(cluster.at("cluster_version") == 1);
  const auto& members = cluster.at("members").as_array();
  CHECK(members[0].at("max_version") == 2);
  CHECK(members[0].at("hold_version") == 1);
  CHECK(members[1].at("max_version") == 1);
  CHECK_FALSE(members[1].as_object().contains("hold_version"));
  CHECK_FALSE(members[2].as_object().contains("max_version"));
  CHECK_THAT(metrics_text(facts, {}), Catch::Contains("\nkv_cluster_version 1\n") &&
                                          Catch::Contains("\nkv_max_version 6\n") &&
                                          Catch::Contains("_max_version{peer=\"2\"} 1\n"));
}

TEST_CASE("a voter that hangs with an open connection is not reached", "[http][documents]") {
  Facts facts = facts_of_leader();
  facts.status.voters_reached = 2;
  CHECK(json(status_document(facts)).at("voters_reached") == 2);
  facts.status.members[1].state = raft::MemberState::silent;
  const auto body = json(status_document(facts));
  CHECK(body.at("voters_reached") == 1);
  CHECK(body.at("silent").at(0) == 2);
}

TEST_CASE("a follower does not count a voter that hangs as reached", "[http][documents]") {
  Facts facts = facts_of_leader();
  facts.status.role = raft::RoleNow::follower;
  facts.status.voters_reached = 2;
  facts.status.members = {{{1}}, {{2}, raft::MemberState::silent}};
  const auto body = json(status_document(facts));
  CHECK(body.at("voters_reached") == 1);
  CHECK(body.at("silent").at(0) == 2);
}

TEST_CASE("a node that heals says so, without its files, and is not ready", "[http][documents]") {
  Facts facts = facts_of_leader();
  facts.is_current = true;
  CHECK(ready_document(facts).status == 200);
  facts.status.damage = raft::Error{raft::Errc::corrupt, "/secret/kv/7.sst"};
  facts.status.comparison = {
      {80}, raft::StateComparison::Verdict::outvoted, {{1}}, {{3}}, 500, std::chrono::seconds(2)};
  CHECK(ready_document(facts).status == 503);
  CHECK_THAT(ready_document(facts).body, Catch::Contains("[-]storage healing"));
  CHECK_THAT(status_document(facts).body,
             Catch::Contains(R"("storage":"healing","comparison":{"index":80,"verdict":"outvoted",)"
                             R"("differing":[1],"absent":[3],"bytes":500,"age_ms":2000})") &&
                 !Catch::Contains("secret"));
  CHECK_THAT(metrics_text(facts, {}), Catch::Contains("\nraft_healing 1\n") &&
                                          Catch::Contains("\nraft_comparison_age_seconds 2\n") &&
                                          Catch::Contains("{verdict=\"outvoted\"} 1\n") &&
                                          Catch::Contains("{verdict=\"split\"} 0\n"));
}

TEST_CASE("a node that heals says what it waits for", "[http][documents]") {
  Facts facts = facts_of_leader();
  facts.status.damage = raft::Error{
      raft::Errc::corrupt, "/secret/7.sst is bad; waiting for space: /secret/x: the disk is full"};
  facts.status.healing_step = "waiting for space: /secret/x: the disk is full";
  const std::string step = "waiting for space: a file: the disk is full";
  CHECK(json(status_document(facts)).at("healing") == step.c_str());
  CHECK_THAT(ready_document(facts).body, Catch::Contains("[-]storage healing: " + step + "\n"));
}

TEST_CASE("the documents and the metrics show the state of each member", "[http][documents]") {
  Facts facts = facts_of_leader();
  raft::MemberStatus& second = facts.status.members[1];
  const auto shown = [&] { return json(cluster_document(facts)).at("members").at(1); };
  const auto check_state = [&](raft::MemberState value, const std::string& state) {
    second.state = value;
    CHECK(shown().at("health") == state.c_str());
    CHECK_THAT(metrics_text(facts, {}),
               Catch::Contains(R"(raft_member_health{peer="2",state=")" + state + "\"} 1\n"));
  };
  CHECK_FALSE(shown().as_object().contains("health"));
  second.health = raft::MemberHealth{.sync_time = std::chrono::milliseconds(200)};
  CHECK(shown().at("sync_us") == 200'000);
  check_state(raft::MemberState::ok, "ok");
  check_state(raft::MemberState::slow, "slow");
  check_state(raft::MemberState::storage_full, "storage_full");
  check_state(raft::MemberState::restoring, "restoring");
  check_state(raft::MemberState::healing, "healing");
  check_state(raft::MemberState::silent, "silent");

  CHECK_THAT(metrics_text(facts, {}), Catch::Contains("raft_comparison_absent{peer=\"2\"} 0\n"));
  facts.status.comparison = {{80}, raft::StateComparison::Verdict::equal, {}, {{2}}};
  CHECK_THAT(metrics_text(facts, {}), Catch::Contains("raft_comparison_absent{peer=\"2\"} 1\n"));
}

TEST_CASE("the cluster document names all members and their roles", "[http][documents]") {
  const auto body = json(cluster_document(facts_of_leader()));
  const auto& members = body.at("members").as_array();
  REQUIRE(members.size() == 3);
  CHECK(members[0].at("role") == "leader");
  CHECK(members[1].at("role") == "voter");
  CHECK(members[1].at("match") == 97);
  CHECK(members[1].at("raft") == "127.0.0.1:7002");
  CHECK(members[1].at("http") == "127.0.0.1:6002");
  CHECK(members[2].at("role") == "learner");
  CHECK(body.at("membership_index") == 5);
  CHECK(body.as_object().if_contains("joint") == nullptr);
}

TEST_CASE("both halves are shown while the membership is joint", "[http][documents]") {
  Facts facts = facts_of_leader();
  auto joint = std::make_shared<raft::Membership>(*facts.status.membership.membership);
  joint->outgoing = {{1}};
  facts.status.membership.membership = joint;
  const auto body = json(cluster_document(facts));
  CHECK(body.at("joint").at("incoming") == boost::json::parse("[1,2]"));
  CHECK(body.at("joint").at("outgoing") == boost::json::parse("[1]"));
}

TEST_CASE("the leader is named, or the lack of one", "[http][documents]") {
  Facts facts = facts_of_leader();
  facts.status.leader = {2};
  CHECK(leader_document(facts).body == "{\"id\":2,\"http\":\"127.0.0.1:6002\"}\n");
  facts.status.leader = {};
  CHECK(leader_document(facts).status == 503);
}

TEST_CASE("who wants to join reads what the join document writes", "[http][documents]") {
  Facts facts = facts_of_leader();
  facts.status.leader = {2};
  facts.identity.address = "127.0.0.1:8001";
  const auto target = parse_join_target(join_document(facts).body);
  REQUIRE(target);
  CHECK(target->cluster == raft::ClusterId{0xabc, 0xdef});
  // Who answers is certainly there, whatever the membership says; then the leader.
  CHECK(target->raft ==
        std::vector<std::string>{"127.0.0.1:8001", "127.0.0.1:7002", "127.0.0.1:7003"});
  facts.identity.cluster = {};
  CHECK(join_document(facts).status == 503);
  for (const char* bad : {"", "{}", "[]", R"({"cluster":"x","raft":["h:1"]})",
                          R"({"cluster":"00000000000000000000000000000000","raft":["h:1"]})",
                          R"({"cluster":"0000000000000abc0000000000000def","raft":[]})",
                          R"({"cluster":"0000000000000abc0000000000000def","raft":[1]})"}) {
    CHECK_FALSE(parse_join_target(bad));
  }
}

TEST_CASE("a ready node has a leader, is a member, keeps up and serves", "[http][documents][O08]") {
  Facts good = facts_of_leader();
  good.is_current = true;
  CHECK(ready_document(good).status == 200);
  CHECK(ready_document(good).body ==
        "[+]leader ok\n[+]member ok\n[+]applied ok\n[+]storage ok\n[+]serving ok\n");
  Facts facts = good;
  facts.status.leader = {};
  CHECK(ready_document(facts).status == 503);
  CHECK(ready_document(facts).body.starts_with("[-]leader this node has not joined"));
  facts.status.voters_reached = 1;
  facts.status.voters_needed = 2;
  CHECK(ready_document(facts).body.starts_with(
      "[-]leader the majority is lost: a leader needs 2 voters, and this node reaches 1\n"));
  facts.status.voters_reached = 3;
  CHECK(ready_document(facts).body.starts_with("[-]leader an election is under way"));
  facts = good;
  facts.status.is_member = false;
  CHECK(ready_document(facts).status == 503);
  facts = good;
  facts.is_current = false;
  CHECK(ready_document(facts).status == 503);
  facts = good;
  facts.draining = true;
  CHECK(ready_document(facts).status == 503);
  facts = good;
  facts.status.failure = raft::Error{raft::Errc::storage_failed, "/secret/path"};
  CHECK(ready_document(facts).status == 503);
  // Paths are for the log.
  CHECK(health_document(facts).body.find("/secret") == std::string::npos);
  CHECK(status_document(facts).body.find("/secret") == std::string::npos);
}

// A full disk is neither well nor the end: balancers and people must see it while it lasts.
TEST_CASE("a full disk is shown as long as it is full", "[http][documents][O06]") {
  Facts facts = facts_of_leader();
  CHECK(status_document(facts).body.find(R"("storage":"ok")") != std::string::npos);
  facts.status.shortage = raft::Error{raft::Errc::storage_full, "no space"};
  CHECK(ready_document(facts).status == 503);
  CHECK(ready_document(facts).body.find("[-]storage storage_full\n") != std::string::npos);
  CHECK(live_document(facts).status == 200);
  CHECK(status_document(facts).body.find(R"("storage":"storage_full")") != std::string::npos);
  facts.status.failure = raft::Error{raft::Errc::storage_failed, {}};
  CHECK(status_document(facts).body.find(R"("storage":"storage_failed")") != std::string::npos);
}

TEST_CASE("the status document tells how much room the disk has", "[http][documents]") {
  Facts facts = facts_of_leader();
  CHECK(json(status_document(facts)).at("disk") ==
        boost::json::parse(R"({"writes_paused":false})"));
  facts.free_bytes = 5'000'000'000;
  facts.status.shortage = raft::Error{raft::Errc::storage_full, "no space"};
  CHECK(json(status_document(facts)).at("disk") ==
        boost::json::parse(R"({"free_bytes":5000000000,"writes_paused":true})"));
}

// A liveness probe that fails without a quorum makes the supervisor kill the last good nodes.
TEST_CASE("a node without a quorum is alive", "[http][documents][O08]") {
  Facts facts = facts_of_leader();
  facts.status.leader = {};
  facts.status.is_member = false;
  CHECK(live_document(facts).status == 200);
  CHECK(health_document(facts).status == 503);
}

}  // namespace kv::documents_cases
