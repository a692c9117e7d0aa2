#include "core/policy/spares.hpp"

#include <catch2/catch.hpp>

#include "tests/libraft/core/policy/fixture.hpp"

namespace raft::core::policy_test {

TEST_CASE("a peer that a commit did not need becomes a spare", "[core][policy][spares]") {
  Leading group;
  group.peer(n2).match = Index{11};
  group.peer(n2).next = group.peer(n3).next = Index{12};
  choose_append_spares(group.leader.peers, Index{11}, true, start);
  CHECK_FALSE(group.peer(n2).spare.for_appends);
  CHECK(group.peer(n3).spare.for_appends);
  bool is_allowed = true;
  SECTION("unless the leader allows none") { is_allowed = false; }
  SECTION("unless it has clients") { group.peer(n3).spare.has_clients_until = start + 1ms; }
  SECTION("unless it is probed") { group.peer(n3).state = Progress::State::probe; }
  choose_append_spares(group.leader.peers, Index{11}, is_allowed, start);
  CHECK_FALSE(group.peer(n3).spare.for_appends);
}

TEST_CASE("a voter that a read round did not need becomes a spare", "[core][policy][spares]") {
  Leading group(members({n1, n2, n3}, {n4}));
  group.peer(n2).acked_round = {1};
  choose_read_spares(group.leader.peers, group.membership(), {1}, true, start);
  for (const NodeId id : {n2, n3, n4}) CHECK(group.peer(id).spare.for_reads == (id == n3));
}

TEST_CASE("spares are recalled when a message is full", "[core][policy][spares]") {
  DeferredBytes deferred(100);
  deferred.appended(99);
  CHECK_FALSE(deferred.is_recall_due());
  deferred.appended(1);
  CHECK(deferred.is_recall_due());
  deferred.recalled();
  CHECK_FALSE(deferred.is_recall_due());
}

}  // namespace raft::core::policy_test
