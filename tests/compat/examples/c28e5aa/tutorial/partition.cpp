// partition.cpp
#include <iostream>
#include <libraft/test_cluster.hpp>

#include "counter.hpp"

int main() try {
  const raft::sim::Subject subject{.machine = [] { return std::make_unique<Counter>(); }};
  raft::sim::TestCluster cluster(subject, /*seed=*/1);
  const raft::NodeId old = cluster.await_leader();
  cluster.isolate(old);
  try {
    cluster.node(old).execute("up");
  } catch (const raft::Failure& failure) {
    std::cout << "minority: " << raft::to_string(failure.code()) << '\n';
  }
  std::cout << "majority: " << cluster.node(cluster.await_leader()).execute("up") << '\n';
  cluster.heal();
  cluster.await_agreement();
  cluster.finish();
  return cluster.machine<Counter>(old).count == 1 ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
