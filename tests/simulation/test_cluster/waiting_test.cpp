// Server::read_when(), while_leading() and stop(), on simulated nodes.
#include <catch2/catch.hpp>
#include <map>
#include <set>
#include <vector>

#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::waiting {

/// Notifies when the count rises, or is replaced.
struct NotifyingCounter final : Counter {
  std::string apply(const raft::AppliedEntry& entry) override {
    if (entry.command == "up") risen.notify();
    return entry.command == "nothing" ? "" : Counter::apply(entry);
  }
  void load(const std::string& saved) override {
    Counter::load(saved);
    risen.notify();
  }

  raft::Notifier risen;
};

raft::sim::Subject notifying() {
  return {.machine = [] { return std::make_unique<NotifyingCounter>(); }};
}

/// A query that gives the node's count once that is at least `least`.
auto reaches(TestCluster& cluster, NodeId id, long least) {
  return [&cluster, id, least]() -> std::optional<long> {
    const long count = cluster.machine<Counter>(id).count;
    return count >= least ? std::optional(count) : std::nullopt;
  };
}

const auto never = [] { return false; };

TEST_CASE("a query returns on every node once it holds", "[waiting]") {
  std::map<NodeId, long> seen;
  TestCluster cluster(counter(), 1);
  for (const NodeId id : cluster.nodes()) {
    cluster.spawn(id, [&, id](Task& task) {
      seen[id] = task.server().read_when(reaches(cluster, id, 2)).value_or(0);
    });
  }
  cluster.node({1}).execute("up");
  cluster.run_for(1min);
  REQUIRE(seen.empty());
  cluster.node({2}).execute("up");
  cluster.await_tasks(100ms);
  CHECK(seen == std::map<NodeId, long>{{{1}, 2}, {{2}, 2}, {{3}, 2}});
}

// Would catch a first run on a follower's stale state, and a timeout of 0 that means 30 s.
TEST_CASE("a query without time left runs once, and sees all earlier writes", "[waiting]") {
  TestCluster cluster(counter(), 1);
  const NodeId leader = cluster.await_leader();
  const NodeId follower = cluster.others(leader).front();
  cluster.delay_link(leader, follower, 100ms);
  cluster.node(leader).execute("up");
  const raft::Duration timeout = GENERATE(raft::Duration{0}, -1s, raft::Duration::min());
  CHECK(cluster.node(follower).read_when(reaches(cluster, follower, 1), timeout) == 1);
  int runs = 0;
  const raft::Duration before = cluster.elapsed();
  CHECK_FALSE(cluster.node(leader).read_when([&] { return ++runs < 0; }, timeout));
  CHECK(runs == 1);
  CHECK(cluster.elapsed() - before < 100ms);
}

TEST_CASE("a wait ends at its timeout, however long that is", "[waiting]") {
  TestCluster cluster(counter(), 1, {.nodes = 1});
  raft::Server& server = cluster.node({1});
  const raft::Duration timeout = GENERATE(raft::Duration{50ms}, 31min);
  const auto end = server.now() + timeout;
  CHECK_FALSE(server.read_when(never, timeout));
  CHECK(server.now() >= end);
  CHECK(server.now() < end + 10ms);
}

TEST_CASE("without a leader a wait fails at its timeout, or outlasts the outage", "[waiting]") {
  bool has_returned = false;
  TestCluster cluster(counter(), 1);
  for (const NodeId id : cluster.others({1})) cluster.kill(id);
  cluster.run_for(5s);
  CHECK(error_of([&] { cluster.node({1}).read_when(never, 2s); }) == Errc::no_leader);
  cluster.spawn({1}, [&](Task& task) {
    has_returned = task.server().read_when(reaches(cluster, {1}, 1)).has_value();
  });
  cluster.run_for(2min);
  cluster.restart({2});
  cluster.node({2}).execute("up");
  cluster.await_tasks(1s);
  CHECK(has_returned);
}

TEST_CASE("a query with a notifier runs again only after a notification", "[waiting]") {
  int runs = 0;
  TestCluster cluster(notifying(), 1);
  for (int consumer = 0; consumer < 10; ++consumer) {
    cluster.spawn({2}, [&](Task& task) {
      const auto& machine = cluster.machine<NotifyingCounter>({2});
      const auto query = [&] { return ++runs > 0 && machine.count == 2; };
      task.server().read_when(query, raft::forever, &machine.risen);
    });
  }
  cluster.run_for(1s);
  for (int command = 0; command < 20; ++command) cluster.node({2}).execute("nothing");
  CHECK(runs == 10);
  cluster.node({2}).execute("up");
  cluster.run_for(1s);
  CHECK(runs == 20);
  cluster.node({2}).execute("up");
  cluster.await_tasks(1s);
}

TEST_CASE("a snapshot wakes a query whose command the node never applies", "[waiting]") {
  const bool has_notifier = GENERATE(false, true);
  TestCluster cluster(notifying(), 1);
  const NodeId leader = cluster.await_leader();
  const NodeId follower = cluster.others(leader).front();
  cluster.spawn(follower, [&](Task& task) {
    const raft::Notifier& risen = cluster.machine<NotifyingCounter>(follower).risen;
    task.server().read_when(reaches(cluster, follower, 1), 1h, has_notifier ? &risen : nullptr);
  });
  cluster.run_for(1s);
  cluster.isolate(follower);
  cluster.run_for(10s);
  cluster.node(leader).execute("up");
  cluster.take_snapshot(leader);
  cluster.heal();
  cluster.await_tasks(10s);
  CHECK(cluster.node(follower).status().counters.snapshots_installed == 1);
}

TEST_CASE("a query's exception reaches its own caller only", "[waiting]") {
  std::optional<Errc> error;
  TestCluster cluster(counter(), 1);
  cluster.spawn({1}, [&](Task& task) { task.server().read_when(reaches(cluster, {1}, 2)); });
  cluster.spawn({1}, [&](Task& task) {
    const auto query = [&]() -> bool {
      if (cluster.machine<Counter>({1}).count == 0) return false;
      throw raft::Failure({Errc::busy, "of the query"});
    };
    error = error_of([&] { task.server().read_when(query); });
  });
  cluster.run_for(1s);
  cluster.node({1}).execute("up");
  cluster.await([&] { return error == Errc::busy; }, 1s);
  cluster.node({1}).execute("up");
  cluster.await_tasks(1s);
}

TEST_CASE("waits and jobs end when their node is removed or killed", "[waiting]") {
  const bool is_killed = GENERATE(false, true);
  std::optional<Errc> of_wait;
  std::optional<Errc> of_job;
  TestCluster cluster(counter(), 1);
  raft::Server& server = cluster.node({3});
  cluster.spawn([&](Task&) { of_wait = error_of([&] { server.read_when(never); }); });
  cluster.spawn([&](Task&) { of_job = error_of([&] { server.while_leading([](auto&) {}); }); });
  cluster.run_for(1s);
  is_killed ? cluster.kill({3}) : cluster.node({1}).remove_member(3);
  cluster.await_tasks(10s);
  CHECK(of_wait == (is_killed ? Errc::stopped : Errc::removed));
  CHECK(of_job == (is_killed ? std::nullopt : std::optional(Errc::removed)));
}

TEST_CASE("stop() ends all waits at once, with or without a leader", "[waiting]") {
  std::vector<std::optional<Errc>> errors;
  TestCluster cluster(counter(), 1);
  const NodeId id = cluster.await_leader();
  raft::Server& server = cluster.node(id);
  if (GENERATE(false, true)) {
    cluster.isolate(id);
    cluster.run_for(5s);
  }
  const auto wait = [&](const std::function<void()>& call) {
    cluster.spawn(id, [&errors, call](Task&) { errors.push_back(error_of(call)); });
  };
  wait([&] { server.read_when(never); });
  wait([&] { server.await_applied({1000}); });
  wait([&] { server.read_log({1000}); });
  cluster.spawn(id, [&](Task&) { server.while_leading([](auto& lead) { lead.sleep(1h); }); });
  cluster.run_for(1s);
  server.stop();
  server.stop();
  cluster.await_tasks(200ms);
  CHECK(errors == std::vector<std::optional<Errc>>(3, Errc::stopped));
  CHECK(error_of([&] { server.execute("up"); }) == Errc::stopped);
  CHECK(error_of([&] { server.read_when(never); }) == Errc::stopped);
}

TEST_CASE("a stopped node keeps its machine for its tasks, and can restart", "[waiting]") {
  TestCluster cluster(counter(), 1);
  const NodeId id = cluster.await_leader();
  cluster.spawn(id, [](Task& task) {
    task.server().stop();
    task.sleep(20s);
  });
  cluster.run_for(10s);
  CHECK(cluster.is_up(id));
  CHECK(cluster.await_leader() != id);
  if (GENERATE(false, true)) cluster.await([&] { return !cluster.is_up(id); });
  cluster.restart(id);
  cluster.node(id).execute("up");
  CHECK(cluster.node(id).read_when(reaches(cluster, id, 1)) == 1);
}

// Would catch a job that goes on, or proposes, after its node has been deposed.
TEST_CASE("a job ends with its term, and the next leader's begins", "[waiting]") {
  std::map<NodeId, raft::Term> terms;
  std::vector<std::optional<Errc>> errors;
  TestCluster cluster(counter(), 1);
  cluster.spawn_at_each_start([&](Task& task) {
    task.server().while_leading([&](raft::Leadership& leadership) {
      terms[task.node()] = leadership.term();
      errors.push_back(error_of([&] { leadership.read_when(never); }));
      errors.push_back(error_of([&] { leadership.sleep(1h); }));
      errors.push_back(error_of([&] { leadership.execute("up"); }));
    });
  });
  const NodeId old = cluster.await_leader();
  cluster.run_for(1s);
  REQUIRE(terms.size() == 1);
  GENERATE(false, true) ? cluster.isolate(old) : cluster.node(old).transfer_leadership();
  cluster.run_for(5s);
  CHECK(errors == std::vector<std::optional<Errc>>(3, Errc::not_leader));
  CHECK(terms.at(cluster.await_leader()) > terms.at(old));
  CHECK(count_on(cluster, cluster.await_leader()) == 0);
}

TEST_CASE("a job is repeated only after a temporary failure", "[waiting]") {
  const Errc code = GENERATE(Errc::version_too_old, Errc::storage_full, Errc::too_large);
  int calls = 0;
  std::optional<Errc> error;
  TestCluster cluster(counter(), 1, {.nodes = 1});
  const auto job = [&](raft::Leadership&) {
    if (++calls < 3) throw raft::Failure({code});
  };
  cluster.spawn({1},
                [&](Task& task) { error = error_of([&] { task.server().while_leading(job); }); });
  cluster.run_for(10s);
  cluster.node({1}).stop();
  cluster.await_tasks(1s);
  CHECK(calls == (code == Errc::too_large ? 1 : 3));
  CHECK(error == (code == Errc::too_large ? std::optional(code) : std::nullopt));
}

// The job counts down what a client counts up. Subject::check fails if two jobs take the same unit.
TEST_CASE("jobs and consumers miss nothing under random faults", "[waiting][applications]") {
  std::set<NodeId> have_seen_the_end;
  bool is_over = false;
  TestCluster cluster(counter(), GENERATE(range<std::uint64_t>(1, 9)));
  cluster.spawn_at_each_start([&](Task& task) {
    task.server().while_leading([&](raft::Leadership& leadership) {
      while (leadership.read_when(reaches(cluster, task.node(), 1))) leadership.execute("down");
    });
  });
  cluster.spawn_at_each_start([&](Task& task) {
    const Counter& machine = cluster.machine<Counter>(task.node());
    task.server().read_when([&] { return is_over && machine.count == 0; });
    have_seen_the_end.insert(task.node());
  });
  cluster.start_faults();
  for (int command = 0; command < 50; ++command) {
    error_of([&] { cluster.node({cluster.draw(1, 4)}).propose("up", {1s}); });
    cluster.run_for(100ms);
  }
  cluster.stop_faults();
  cluster.await_agreement();
  is_over = true;
  cluster.node({1}).execute("up");
  cluster.await([&] { return have_seen_the_end.size() == 3; });
}

}  // namespace cluster_test::waiting
