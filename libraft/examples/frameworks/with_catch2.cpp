// A test with Catch2. Link libraft::sim and Catch2's main().
#include <catch2/catch.hpp>  // Catch2 3 has <catch2/catch_all.hpp>.
#include <libraft/test_cluster.hpp>

#include "../tutorial/counter.hpp"

using namespace std::chrono_literals;

TEST_CASE("a node's task counts until the node loses its power") {
  raft::sim::TestCluster cluster({.machine = [] { return std::make_unique<Counter>(); }},
                                 GENERATE(1U, 2U, 3U));
  int count = 1;
  cluster.spawn({1}, [&](raft::sim::Task& task) {
    for (;; ++count) {
      const std::string reply = task.server().execute("up");
      INFO(cluster.story());
      CHECK(reply == std::to_string(count));
    }
  });
  cluster.run_for(100ms);
  cluster.cut_power();
  cluster.await_tasks();
  CHECK(count > 1);
  CHECK_THROWS_AS(cluster.await_leader(5s), raft::sim::WaitTimeout);
  cluster.finish();
}
