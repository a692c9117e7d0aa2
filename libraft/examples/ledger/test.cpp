// Runs a client and the ledger's real interest-paying job (jobs.hpp) in a simulated cluster.
#include <iostream>
#include <libraft/test_cluster.hpp>
#include <stdexcept>

#include "jobs.hpp"

namespace {

using namespace std::chrono_literals;
using raft::sim::Task;
using raft::sim::TestCluster;

void expect(bool is_so, const char* what) {
  if (!is_so) throw std::runtime_error(what);
}

raft::sim::Subject ledger() {
  return {.machine = [] { return std::make_unique<Ledger>(); }, .machine_version = Ledger::version};
}

Cents total(TestCluster& cluster, raft::NodeId id) {
  return cluster.node(id).read([&] { return cluster.machine<Ledger>(id).books().total; });
}

/// Tries the nodes in turn until one answers. Retries reuse `session`, so they are deduplicated.
void deposit(TestCluster& cluster, const raft::Session& session) {
  for (std::uint64_t attempt = 0;; ++attempt) {
    try {
      raft::Server& server = cluster.node({attempt % 3 + 1});
      server.propose(encode(Command(Deposit{"ann", 1})), {session, 1s});
      return;
    } catch (const raft::Failure&) {
      continue;
    }
  }
}

void each_deposit_counts_once(std::uint64_t seed) {
  TestCluster cluster(ledger(), seed);
  cluster.node({1}).execute(encode(Command(Open{"ann"})));
  cluster.spawn([&](Task& task) {
    for (std::uint64_t number = 1; number <= 100; ++number) {
      deposit(cluster, {"till", number});
      task.sleep(100ms);
    }
  });
  cluster.start_faults();
  cluster.await_tasks();
  cluster.stop_faults();
  expect(total(cluster, {1}) == 100, "a deposit is lost or doubled");
  cluster.finish();
}

void interest_moves_with_the_leadership(std::uint64_t seed) {
  TestCluster cluster(ledger(), seed);
  const raft::NodeId old = cluster.await_leader();
  cluster.node(old).execute(encode(Command(Open{"ann"})));
  cluster.node(old).execute(encode(Command(Deposit{"ann", 100})));
  cluster.spawn_at_each_start([](Task& task) {
    pay_interest(task.server(), 10s, [&task](raft::Duration duration) {
      task.sleep(duration);
      return true;
    });
  });
  cluster.run_for(15s);
  expect(total(cluster, old) == 101, "the leader alone must have paid once");
  cluster.pause(old);
  cluster.run_for(15s);
  cluster.resume(old);  // The old leader's interest job is due, but another node leads now.
  cluster.run_for(2s);
  expect(total(cluster, old) == 102, "the new leader alone must have paid again");
  cluster.finish();
}

}  // namespace

int main() {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    try {
      each_deposit_counts_once(seed);
      interest_moves_with_the_leadership(seed);
    } catch (const std::exception& error) {
      std::cerr << "seed " << seed << " fails: " << error.what() << '\n';
      return 1;
    }
  }
}
