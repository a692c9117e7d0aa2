#include "core/policy/own_membership.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("a voter campaigns until its removal is committed", "[core][policy][membership]") {
  Log log = log_after({Term{1}, Index{9}}, members({n1, n2, n3}));
  HardState hard{Term{1}, {}, Index{9}};
  OwnMembership own(n3, instance_of(n3), log, hard);
  append(log, Term{1}, members({n1, n2}));
  CHECK(own.may_campaign(log, hard));
  hard.commit = Index{10};
  own.membership_committed(log.membership(), log, hard);
  CHECK(own.is_removed(log));
  CHECK_FALSE(own.may_campaign(log, hard));
  CHECK(OwnMembership(n3, instance_of(n3), log, hard).is_removed(log));
  append(log, Term{1}, members({n1, n2}, {n3}));
  CHECK_FALSE(own.is_removed(log));
}

TEST_CASE("only a member accepts a removal, and only a new one", "[core][policy][membership]") {
  const Log log = log_after({Term{1}, Index{9}}, members({n1, n2, n3}));
  const HardState hard{Term{1}, {}, Index{9}};
  OwnMembership other_directory(n3, instance_of(n4), log, hard);
  CHECK_FALSE(other_directory.accept_removal(Index{10}, log, hard.commit));
  OwnMembership own(n3, instance_of(n3), log, hard);
  CHECK_FALSE(own.accept_removal(Index{9}, log, hard.commit));
  CHECK(own.accept_removal(Index{10}, log, hard.commit));
  CHECK(own.is_removed(log));
}

TEST_CASE("an erased replica returns when it has caught up", "[core][policy][erasure]") {
  Log log = log_after({Term{1}, Index{9}}, members({n1, n2, n3}));
  HardState hard{Term{1}, {}, Index{9}, {}, {Term{1}, {Term{1}, Index{10}}, {}}};
  OwnMembership own(n3, instance_of(n3), log, hard);
  CHECK_FALSE(own.may_campaign(log, hard));
  own.await_entry({Term{1}, Index{11}}, hard);
  for (const Index commit : {Index{10}, Index{11}}) {
    CHECK_FALSE(own.was_named());
    append(log, Term{1}, Noop{});
    hard.commit = commit;
    own.return_if_caught_up(log, hard);
  }
  CHECK(own.was_named());
  CHECK_FALSE(hard.erased);
}

TEST_CASE("only the leader of the erasure's term counts on its entries",
          "[core][policy][erasure]") {
  const Erasure erased{Term{2}, {Term{2}, Index{10}}, {}};
  CHECK(may_count_on_erased_entry(Term{2}, Index{10}, erased));
  CHECK_FALSE(may_count_on_erased_entry(Term{2}, Index{11}, erased));
  CHECK_FALSE(may_count_on_erased_entry(Term{3}, Index{10}, erased));
}

}  // namespace raft::core::policy_test
