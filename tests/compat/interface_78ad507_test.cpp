// The names that release 78ad507 added to the interface, and that its examples do not use.
#include <catch2/catch.hpp>
#include <libraft/node.hpp>
#include <libraft/ordered_map.hpp>
#include <type_traits>

namespace release_78ad507 {

static_assert(std::is_same_v<decltype(&raft::Node::delete_group),
                             raft::Result<void> (raft::Node::*)(raft::GroupId)>);

TEST_CASE("a program of 78ad507 restores a map in the memory of one copy", "[compat]") {
  const std::unique_ptr<raft::OrderedMap> source = raft::make_memory_map();
  source->select("key");
  source->put("value");
  const std::unique_ptr<raft::OrderedMap> map = raft::make_single_copy_memory_map();
  REQUIRE(map->restore(*source->capture()));
  CHECK(map->find("key") == "value");
}

}  // namespace release_78ad507
