// The test of a partition in the README of release c28e5aa.
#undef NDEBUG
#include <cassert>
#include <libraft/test_cluster.hpp>

struct Counter final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry&) override { return std::to_string(++count); }
  std::string save() const override { return std::to_string(count); }
  void load(const std::string& saved) override { count = std::stol(saved); }
  long count = 0;
};

int main() {
  raft::sim::TestCluster cluster({.machine = [] { return std::make_unique<Counter>(); }},
                                 /*seed=*/1);
  const raft::NodeId old = cluster.await_leader();
  cluster.isolate(old);
  cluster.node(cluster.await_leader())
      .execute("count");  // The other two nodes elect a leader and go on.
  assert(cluster.machine<Counter>(old).count == 0);
  cluster.heal();
  cluster.await_agreement();
  assert(cluster.machine<Counter>(old).count == 1);
  cluster.finish();
}
