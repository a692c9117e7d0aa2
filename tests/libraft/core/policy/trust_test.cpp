#include "core/policy/trust.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("a stranger may ask for votes, and lead if none does", "[core][policy][trust]") {
  const Leading group;
  const HardState hard{Term{2}, {}, Index{10}};
  ReceiverView view{group.log, hard, nullptr, n2, true, true};
  const auto believes = [&](NodeId from, MessageBody body, bool is_proven = true) {
    return is_believed({from, n1, Term{3}, std::move(body)}, is_proven, view);
  };
  CHECK(believes(n5, VoteRequest{}));
  CHECK_FALSE(believes(n5, VoteRequest{{}, true}));
  CHECK_FALSE(believes(n5, AppendAccepted{}));
  CHECK_FALSE(believes(n5, Removed{}));
  CHECK_FALSE(believes(n5, Heartbeat{}));
  CHECK(believes(n3, Heartbeat{}));
  CHECK_FALSE(believes(n3, Heartbeat{}, false));
  view.has_leader_now = false;
  CHECK(believes(n5, Heartbeat{}));
}

TEST_CASE("a removed node is known until its removal is committed", "[core][policy][trust]") {
  Leading group;
  append(group.log, Term{2}, members({n1, n2}));
  CHECK(is_known(n3, group.log, Index{10}, nullptr));
  CHECK_FALSE(is_known(n3, group.log, Index{11}, nullptr));
  CHECK(is_known(n3, group.log, Index{11}, &group.leader));
}

TEST_CASE("an answer cannot be ahead of its leader", "[core][policy][trust]") {
  const Leading group;
  CHECK(is_possible({{}, {}, Index{10}}, Index{10}, group.leader, Index{10}));
  CHECK_FALSE(is_possible({{}, {}, Index{11}}, Index{10}, group.leader, Index{10}));
  CHECK_FALSE(is_possible({{}, {}, Index{10}}, Index{11}, group.leader, Index{10}));
  CHECK_FALSE(is_possible({{}, {1}, Index{10}}, Index{10}, group.leader, Index{10}));
}

TEST_CASE("only a committed entry can be contradicted", "[core][policy][trust]") {
  const Leading group;
  CHECK(differs_from_committed({Term{3}, Index{10}}, group.log, Index{10}));
  CHECK_FALSE(differs_from_committed({Term{2}, Index{10}}, group.log, Index{10}));
  CHECK_FALSE(differs_from_committed({Term{3}, Index{10}}, group.log, Index{9}));
  CHECK_FALSE(differs_from_committed({Term{3}, Index{5}}, group.log, Index{10}));
}

}  // namespace raft::core::policy_test
