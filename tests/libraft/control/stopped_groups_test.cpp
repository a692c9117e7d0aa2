// The status and the metrics name a group that has data on the node, but does not run.
#include <boost/asio/use_future.hpp>

#include "tests/libraft/control/single_node.hpp"

namespace control_tests::stopped_groups {

using Catch::Contains;

struct Unloadable final : MemoryMachine {
  Bytes apply(const AppliedEntry&) override { return {}; }
  Bytes save() const override { return {}; }
  void load(const Bytes&) override { throw std::runtime_error("the store is damaged"); }
};

void check_names(const std::string& directory, bool is_named) {
  const Reply status = ask({"status", directory});
  INFO(status.output);
  CHECK(status.code == Exit::done);
  CHECK(Contains("group 7: NOT RUNNING").match(status.output) == is_named);
  CHECK_THAT(ask({"status", directory, "--group=0"}).output, !Contains("NOT RUNNING"));
  CHECK_THAT(
      ask({"metrics", directory}).output,
      Contains(is_named ? "\nraft_groups_not_running 1\n" : "\nraft_groups_not_running 0\n"));
}

TEST_CASE("a stored group is named for as long as it does not run", "[control]") {
  const test::Scratch scratch;
  const std::string directory = scratch / "node";
  const GroupOptions shard{.group = {7}, .founding = bootstrap_alone()};
  {
    Counter counter;
    Server server(alone_in(directory), counter);
    server.execute("count");
    Node& node = server.node();
    CHECK_FALSE(node.start_group({.group = {7}}, std::make_unique<Counter>()));
    check_names(directory, false);

    Group* const group = node.start_group(shard, std::make_unique<Counter>()).value();
    group->async_read_barrier(ReadLevel::linearizable, 1min, boost::asio::use_future).get();
    group->async_take_snapshot(boost::asio::use_future).get();
    check_names(directory, false);
    node.async_stop_group({7}, 1s, boost::asio::use_future).get();
    check_names(directory, true);
  }
  Counter counter;
  Server server(alone_in(directory), counter);
  server.execute("count");
  check_names(directory, true);
  CHECK_FALSE(server.node().start_group(shard, std::make_unique<Unloadable>()));
  check_names(directory, true);

  SECTION("it is erased") { REQUIRE(server.node().erase_group({7})); }
  SECTION("it is deleted") { REQUIRE(server.node().delete_group({7})); }
  check_names(directory, false);
}

}  // namespace control_tests::stopped_groups
