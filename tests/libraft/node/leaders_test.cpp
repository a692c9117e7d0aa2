// Leaders of real groups: waiting for them, spreading them, and replacing them while groups sleep.
#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <optional>
#include <set>

#include "tests/libraft/node/group_nodes.hpp"

namespace leaders_test {

using boost::system::error_code;
using raft::Errc;

const std::set<std::uint64_t> all{1, 2, 3};

struct Groups : test::GroupNodes {
  void found(std::uint64_t groups) {
    count = groups;
    for (const std::uint64_t id : all) open(id);
    for (const std::uint64_t id : all) {
      for (std::uint64_t number = 1; number <= count; ++number) start(id, number, list(all));
    }
    for (std::uint64_t number = 1; number <= count; ++number) propose(1, number, "first");
    // A majority commits without the third founder.
    for (const std::uint64_t id : all) {
      for (std::uint64_t number = 1; number <= count; ++number) {
        run_until([&] { return group(id, number).status().applied > raft::Index{2}; });
      }
    }
  }
  std::uint64_t leader(std::uint64_t seen_by, std::uint64_t number) {
    return group(seen_by, number).status().leader.value;
  }
  void await_sleep(const std::set<std::uint64_t>& ids) {
    run_until([&] {
      return std::ranges::all_of(ids, [&](std::uint64_t id) {
        for (std::uint64_t number = 1; number <= count; ++number) {
          if (!group(id, number).status().is_asleep) return false;
        }
        return true;
      });
    });
  }

  std::uint64_t count = 0;
};

TEST_CASE("a job follows the leadership, and its proposals stay in their term", "[node][leaders]") {
  Groups nodes;
  nodes.found(1);
  const std::uint64_t first = nodes.leader(1, 1);
  raft::Group& next = nodes.group(first % 3 + 1, 1);
  raft::ProposeOptions bound;
  next.async_await_leadership([&](error_code, raft::Term term) { bound.term = term; });
  const auto transfer = [&](std::uint64_t to) {
    nodes.run_until([&] {  // The target keeps pace.
      return !nodes.outcome([&](auto done) { next.async_transfer_leadership({to}, done); });
    });
  };
  const auto propose = [&] {
    return nodes.outcome([&](auto done) {
      next.async_propose("bound", bound,
                         [done](error_code error, const raft::Applied&) { done(error); });
    });
  };
  transfer(first % 3 + 1);
  nodes.run_until([&] { return bound.term != raft::Term{}; });
  CHECK_FALSE(propose());

  std::optional<error_code> ended;
  next.async_await_leadership_end(bound.term, [&](error_code error) { ended = error; });
  transfer(first);
  nodes.run_until([&] { return ended.has_value(); });
  CHECK(ended == error_code());
  CHECK(propose() == Errc::not_leader);
  CHECK(nodes.read(first, 1) == 2);
}

TEST_CASE("waits end with a change of the membership, and with a stop", "[node][leaders]") {
  Groups nodes;
  nodes.found(1);
  std::optional<error_code> told;
  raft::LoggedMembership last = nodes.group(1, 1).status().membership;
  const auto await_next = [&] {
    nodes.group(1, 1).async_await_membership(
        last.index, [&](error_code error, const raft::LoggedMembership& next) {
          told = error;
          last = next;
        });
  };
  await_next();
  nodes.remove(1, 1, 3);
  nodes.run_until([&] { return told.has_value(); });
  REQUIRE(told == error_code());
  CHECK(last.membership->voters().size() == 2);

  last.index.value += 100;
  await_next();
  nodes.stop_group(1, 1);
  CHECK(told == error_code(Errc::stopped));
}

TEST_CASE("replicas are compared on request", "[node][leaders]") {
  Groups nodes;
  nodes.options.integrity.compare = true;
  nodes.found(2);
  nodes.await_sleep(all);
  raft::StateComparison result;
  CHECK_FALSE(nodes.outcome([&](auto done) {
    nodes.group(2, 1).async_compare(
        [&, done](error_code error, const raft::StateComparison& compared) {
          result = compared;
          done(error);
        });
  }));
  CHECK(result.verdict == raft::StateComparison::Verdict::equal);
  CHECK(result.absent.empty());
}

TEST_CASE("the leaders of many groups spread over the nodes", "[node][leaders]") {
  Groups nodes;
  nodes.options.spread_leaders = true;
  nodes.found(18);
  nodes.run_until([&] {
    std::map<std::uint64_t, int> led;
    for (std::uint64_t number = 1; number <= nodes.count; ++number) ++led[nodes.leader(1, number)];
    return std::ranges::all_of(all, [&](std::uint64_t id) { return led[id] >= 3; });
  });
  nodes.await_sleep(all);
  CHECK(nodes.read(1, 18) == 1);
}

TEST_CASE("groups sleep, wake for a request, and replace a leader that ends", "[node][leaders]") {
  const bool is_node_gone = GENERATE(true, false);
  CAPTURE(is_node_gone);
  Groups nodes;
  nodes.found(3);
  nodes.await_sleep(all);
  const std::uint64_t leader = nodes.leader(1, 2);
  const std::uint64_t follower = leader % 3 + 1;
  nodes.propose(follower, 2, "second");
  nodes.await_sleep(all);

  if (is_node_gone) {
    nodes.stop(leader);
  } else {  // Without time for a transfer.
    REQUIRE_FALSE(
        nodes.outcome([&](auto done) { nodes.node(leader).async_stop_group({2}, {}, done); }));
  }
  nodes.run_until(
      [&] { return nodes.leader(follower, 2) != leader && nodes.leader(follower, 2) != 0; });
  // A member whose node is connected is probed until it has the log.
  if (is_node_gone) nodes.await_sleep({follower});
  CHECK(nodes.read(follower, 2) == 2);
}

}  // namespace leaders_test
