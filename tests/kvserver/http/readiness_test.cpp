// `/readyz?allow_full=true`. Catches a full cluster that no load balancer offers, and a node that
// is offered although others are better.
#include <catch2/catch.hpp>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "tests/kvserver/http/service_fixture.hpp"

namespace http_test::readiness_cases {
namespace {

constexpr std::string_view probe = "/readyz?allow_full=true";

/// The status of the follower 1, which is short of space. Both texts have a letter for each member.
/// Roles: v votes, l learns; in a joint membership, n is only a new voter and o only an old one.
/// Disks: F is full, . has space, ? has not told, s was full and is now silent.
raft::Status status_of(std::string_view roles, std::string_view disks) {
  const bool is_joint = roles.find_first_of("no") != std::string_view::npos;
  raft::Membership membership;
  raft::Status status;
  for (std::size_t at = 0; at < roles.size(); ++at) {
    raft::Member& member = membership.members.emplace_back();
    member.id = {at + 1};
    if (roles[at] == 'l') member.role = raft::Role::learner;
    if (roles[at] == 'o') member.role = raft::Role::leaving;
    if (is_joint && (roles[at] == 'v' || roles[at] == 'o'))
      membership.outgoing.push_back(member.id);
    raft::MemberStatus known{member.id};
    if (disks[at] == 's') known.state = raft::MemberState::silent;
    if (disks[at] != '?') known.health = raft::MemberHealth{.is_short = disks[at] != '.'};
    status.members.push_back(known);
  }
  status.id = {1};
  status.leader = {2};
  status.is_member = true;
  status.membership.membership = std::make_shared<const raft::Membership>(std::move(membership));
  status.shortage = raft::Error{raft::Errc::storage_full, "no space"};
  return status;
}

}  // namespace

TEST_CASE("a short node is ready only while no majority has space", "[http][readiness]") {
  struct Row {
    std::string roles;
    std::string disks;
    unsigned status;
  };
  const Row rows[] = {{"v", "F", 200},         {"vv", "F.", 200},       {"vvv", "F..", 503},
                      {"vvv", "F.F", 200},     {"vvv", "FFF", 200},     {"vvv", "F.?", 503},
                      {"vvv", "F.s", 503},     {"vvv", "FFs", 200},     {"vvvv", "FF..", 200},
                      {"vvvvv", "FF...", 503}, {"vvvll", "F..FF", 503}, {"vvvll", "FF...", 200},
                      {"lvvv", "FF..", 503},   {"lvvv", "FFF.", 200},   {"vvon", "F...", 503},
                      {"vvon", "F.F.", 200},   {"vvon", "F..F", 200},   {"ovvn", "F..F", 503}};
  Fixture f;
  for (const Row& row : rows) {
    INFO(row.roles << " " << row.disks);
    f.backend.state = status_of(row.roles, row.disks);
    CHECK(f.serve(Method::get, probe).status == row.status);
    CHECK(f.serve(Method::get, "/readyz").status == 503);
  }
}

TEST_CASE("a full cluster excuses nothing but a shortage", "[http][readiness]") {
  Fixture f;
  raft::Status& status = f.backend.state;
  status = status_of("vvv", "FFF");
  REQUIRE(f.serve(Method::get, probe).status == 200);
  SECTION("failed") { status.failure = raft::Error{raft::Errc::storage_failed, {}}; }
  SECTION("failed for lack of space") { status.failure = status.shortage; }
  SECTION("healing") { status.damage = raft::Error{raft::Errc::corrupt, {}}; }
  SECTION("without a leader") { status.leader = {}; }
  SECTION("unable to read") { f.backend.failure = raft::Errc::timed_out; }
  SECTION("stopping") { f.cache.drain(); }
  CHECK(f.serve(Method::get, probe).status == 503);
}

TEST_CASE("the readiness check ignores all other parameters", "[http][readiness]") {
  Fixture f;
  f.backend.state = status_of("vvv", "FFF");
  f.backend.where.leader = {2};
  CHECK(f.serve(Method::get, "/readyz?probe=1&allow_full&forward=false").status == 200);
  CHECK(f.serve(Method::get, "/readyz?allow_full=false").status == 503);
  CHECK(f.serve(Method::get, "/readyz?allow_full=perhaps").status == 400);
  CHECK(f.serve(Method::get, "/readyz?a=%zz").status == 503);
  CHECK(f.serve(Method::get, "/healthz?allow_full=true").status == 503);
}

}  // namespace http_test::readiness_cases
