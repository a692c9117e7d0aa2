// A test with GoogleTest. Link libraft::sim and GTest::gtest_main.
#include <gtest/gtest.h>

#include <libraft/test_cluster.hpp>
#include <memory>

#include "../tutorial/counter.hpp"

using raft::sim::TestCluster;

struct CounterTest : testing::Test {
  void TearDown() override { cluster->finish(); }

  raft::sim::Subject subject{.machine = [] { return std::make_unique<Counter>(); }};
  std::unique_ptr<TestCluster> cluster = std::make_unique<TestCluster>(subject, /*seed=*/1);
};

TEST_F(CounterTest, RestartsFromASnapshot) {
  cluster->node({1}).execute("up");
  cluster->take_snapshot({1});
  cluster->restart({1});
  const std::string reply = cluster->node({1}).execute("up");
  EXPECT_EQ(reply, "2") << cluster->story();
}
