// Uses the stable parameter that release c03c8b7 added to Core.
#include "tests/release/compat/core_driver.hpp"

namespace core_c03c8b7 {

using namespace core_driver;

TEST_CASE("a leader and the follower that asks for a read are a majority of three", "[compat]") {
  Cluster cluster;
  const EntryId id = cluster.execute(1, "a");
  cluster.stop(2);
  cluster.stop(3);
  const std::uint64_t asked = cluster[1]->request_read(false, cluster.now, NodeId{2}).value();
  const std::uint64_t own = cluster[1]->request_read(false, cluster.now).value();
  cluster.settle();
  CHECK(cluster[1].reports.reads.at(asked) == id.index);
  CHECK_FALSE(cluster[1].reports.reads.contains(own));
}

}  // namespace core_c03c8b7
