#include "core/policy/copies.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("the vote of a copy counts only if all voters agree", "[core][policy][copies]") {
  const Membership three = members({n1, n2, n3});
  CHECK(tally(three, {{n1, true}, {n2, true}}, {}) == Verdict::won);
  CHECK(tally(three, {{n1, true}, {n2, true}}, {n2}) == Verdict::pending);
  CHECK(tally(three, {{n1, true}, {n2, true}, {n3, false}}, {n2}) == Verdict::lost);
  CHECK(tally(three, {{n1, true}, {n2, true}, {n3, true}}, {n2, n3}) == Verdict::won);
}

TEST_CASE("the answers of a copy count once its barrier is confirmed", "[core][policy][copies]") {
  Leading group;
  Leader& leader = group.leader;
  Progress& copy = group.peer(n2);
  copy.report.health.is_copied = true;
  leader.reads.begin(Index{10}, start);
  set_barrier(copy, leader, Index{11});
  leader.reads.confirm();  // This round had begun before.
  CHECK(barrier_needs_round(leader));
  leader.reads.begin(Index{10}, start);
  CHECK_FALSE(barrier_needs_round(leader));
  const auto match = [](NodeId id) { return id == n3 ? Index{10} : Index{12}; };
  const auto has = [](NodeId id) { return id != n3; };
  CHECK(quorum_index(group.membership(), match, leader) == Index{10});
  CHECK_FALSE(is_quorum(group.membership(), has, leader));
  leader.reads.confirm();
  CHECK(quorum_index(group.membership(), match, leader) == Index{12});
  CHECK(is_quorum(group.membership(), has, leader));
  CHECK_FALSE(has_passed_barrier(copy, leader));
  copy.shown = Index{11};
  CHECK(has_passed_barrier(copy, leader));
}

TEST_CASE("a node stays a copy until a leader releases it", "[core][policy][copies]") {
  CopyStatus status;
  status.set(true);
  status.voter_answered(n1, true, start);
  status.voter_answered(n2, false, start);
  CHECK(status.blocking_copies(members({n1, n2, n3}), start) == std::vector{n1});
  CHECK(status.blocking_copies(members({n1, n2, n3}), start + 1ms).empty());
  LeaderMark mark;
  status.leader_heard(mark);
  CHECK(status.is_copied());
  mark.has_caught_up = true;
  status.leader_heard(mark);
  CHECK_FALSE(status.is_copied());
}

}  // namespace raft::core::policy_test
