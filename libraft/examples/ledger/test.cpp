// Runs a client and the ledger's real job that plans interest (jobs.hpp) in a simulated cluster.
#include <iostream>
#include <libraft/test_cluster.hpp>
#include <stdexcept>

#include "jobs.hpp"
#include "ledger_v2.hpp"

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

/// The new release takes over the books of the earlier one, and then pays without any client.
void interest_is_paid_through_an_upgrade_and_an_outage(std::uint64_t seed) {
  raft::sim::Subject subject = ledger();
  subject.earlier_machine = [] { return std::make_unique<LedgerV2>(); };
  TestCluster cluster(subject, seed, {.starts_earlier = true});
  cluster.node({1}).execute(encode(Command(Open{"ann"})));
  cluster.node({1}).execute(encode(Command(Deposit{"ann", 100})));
  cluster.take_snapshot({1});
  cluster.spawn_at_each_start([](Task& task) {
    plan_interest(task.server(), 20s, [&task](raft::Duration duration) {
      task.sleep(duration);
      return true;
    });
  });
  for (const raft::NodeId id : cluster.nodes()) cluster.upgrade(id);
  cluster.run_for(30s);
  expect(total(cluster, {1}) == 101, "the first period must be paid once");
  cluster.cut_power();
  cluster.run_for(40s);
  for (const raft::NodeId id : cluster.nodes()) cluster.restart(id);
  expect(total(cluster, {1}) == 103, "the first read must see the two periods of the outage");
  cluster.finish();
}

/// The feed's copy gets no on_time(), and must pay a year of short periods at its next command.
void a_copy_needs_only_the_commands() {
  const auto entry = [](raft::Duration time, std::string_view command = {}) {
    return raft::AppliedEntry{.time = {time}, .command = command, .version = {.machine = 3}};
  };
  Ledger told;
  Ledger copy;
  const auto apply = [&](raft::Duration time, const Command& command) {
    for (Ledger* one : {&told, &copy}) one->apply(entry(time, encode(command)));
    expect(told.save() == copy.save(), "the books depend on the calls of on_time()");
  };
  apply(0s, Open{"ann"});
  apply(0s, Deposit{"ann", 100});
  apply(0s, PlanInterest{1, 7});
  for (raft::Duration time = 0ms; time < 1min; time += 5ms) told.on_time(entry(time));
  apply(365 * 24h, Open{"bob"});
  expect(copy.books().total > total_max / 2, "the periods were not paid");
}

}  // namespace

int main() {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    try {
      each_deposit_counts_once(seed);
      interest_is_paid_through_an_upgrade_and_an_outage(seed);
      if (seed == 1) a_copy_needs_only_the_commands();
    } catch (const std::exception& error) {
      std::cerr << "seed " << seed << " fails: " << error.what() << '\n';
      return 1;
    }
  }
}
