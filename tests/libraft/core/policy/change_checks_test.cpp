#include "core/policy/change_checks.hpp"

#include <catch2/catch.hpp>

#include "core/membership_change.hpp"
#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

namespace {

std::optional<Objection::Kind> objection_to_removing(NodeId id, const LeaderView& view) {
  MembershipChange change;
  change.remove = {id};
  const auto objection = objection_to_change(*enter(view.membership, change), view);
  return objection ? std::optional(objection->kind) : std::nullopt;
}

}  // namespace

TEST_CASE("only the troubled voter of three may be removed", "[core][policy][change]") {
  Leading group;
  CHECK_FALSE(objection_to_removing(n2, group.view()));
  auto expected = Objection::Kind::no_writing_majority;
  SECTION("it is down") {
    group.peer(n3).contact.lost();
    expected = Objection::Kind::no_majority;
  }
  SECTION("its disk is full") { group.peer(n3).report.is_full = true; }
  SECTION("it heals") { group.peer(n3).report.health.state = Health::State::healing; }
  CHECK(objection_to_removing(n2, group.view()) == expected);
  CHECK_FALSE(objection_to_removing(n3, group.view()));
}

TEST_CASE("the last member with a sound state stays", "[core][policy][change]") {
  Leading group;
  group.own.state = group.peer(n3).report.health.state = Health::State::healing;
  CHECK(objection_to_removing(n2, group.view()) == Objection::Kind::no_sound_member);
}

TEST_CASE("a leader stays while all other voters decline", "[core][policy][change]") {
  Leading group;
  const LoggedMembership next{Index{10}, std::make_shared<const Membership>(members({n2, n3}))};
  group.peer(n2).report.has_declined = true;
  CHECK_FALSE(objection_to_removing(n1, group.view()));
  CHECK_FALSE(waits_for_successor(group.leader, n1, next));
  group.peer(n3).report.has_declined = true;
  CHECK(objection_to_removing(n1, group.view()) == Objection::Kind::no_successor);
  CHECK(waits_for_successor(group.leader, n1, next));
  group.leader.is_change_forced = true;
  CHECK_FALSE(waits_for_successor(group.leader, n1, next));
}

}  // namespace raft::core::policy_test
