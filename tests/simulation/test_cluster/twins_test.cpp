// Server, Node, Group and a simulated node refuse the same times and addresses. Catches a value
// that one of them refuses, and another takes with a different meaning.
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <filesystem>
#include <future>

#include <libraft/node.hpp>
#include "tests/libraft/storage/temporary_folder.hpp"
#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::twins {
namespace {

auto in_future() { return raft::as_result(boost::asio::use_future); }

template <class Value>
bool is_refused(const raft::Result<Value>& result) {
  return !result && result.code() == Errc::invalid_argument;
}

std::string wrong_address() {
  return GENERATE(as<std::string>{}, "wait", "127.0.0.1:0", "127.0.0.1:65536", "0.0.0.0:0", ":0",
                  "[::]:0", "http://127.0.0.1:1");
}

struct Lone {
  raft::TemporaryFolder folder;
  Counter machine;
  raft::Server server{{.id = 1, .data_dir = folder.path(), .members = {{1, "127.0.0.1:0"}}},
                      machine};
};

/// A node whose executor never runs, so that it dials nothing.
struct Unrun {
  raft::Result<void> start(const raft::Founding& founding) {
    Counter machine;
    const auto node = raft::Node::open(context, options);
    if (!node) return node.error();
    const auto group = (*node)->start_group({.founding = founding}, machine);
    return group ? raft::Result<void>{} : group.error();
  }

  raft::TemporaryFolder folder;
  boost::asio::io_context context;
  raft::NodeOptions options{.id = {1}, .data_dir = folder.path() + "/1", .listen = "127.0.0.1:0"};
};

void check_refuses_members_at(const std::string& address, raft::Server& server) {
  CAPTURE(address);
  raft::MembershipChange update;
  update.update.push_back({NodeId{1}, address});
  raft::MembershipChange addition;
  addition.add_learners.emplace_back(NodeId{7}, raft::InstanceId{7, 7}, address);
  CHECK(error_of([&] { server.change_membership(update); }) == Errc::invalid_argument);
  CHECK(error_of([&] { server.change_membership(addition); }) == Errc::invalid_argument);
  CHECK(error_of([&] { server.add_learner(8, address, 1s); }) == Errc::invalid_argument);
  const raft::MembershipPtr members = server.status().membership.membership;
  CHECK(members->find(NodeId{7}) == nullptr);
  CHECK(members->find(NodeId{1})->address != address);
}

}  // namespace

TEST_CASE_METHOD(Lone, "a negative deadline is refused, and nothing is applied", "[twins]") {
  raft::Group& group = server.group();
  CHECK(server.execute("up") == "1");
  for (const raft::Duration deadline : {raft::Duration{-1}, raft::Duration::min()}) {
    const auto level = raft::ReadLevel::stale;
    const auto one = [] { return 1; };
    CHECK(error_of([&] { server.propose("up", {deadline}); }) == Errc::invalid_argument);
    CHECK(is_refused(group.async_propose("up", {deadline}, in_future()).get()));
    CHECK(is_refused(group.async_read_barrier(level, deadline, in_future()).get()));
    CHECK(is_refused(group.async_read(level, deadline, one, in_future()).get()));
    CHECK(is_refused(group.async_backup(level, deadline, in_future()).get()));
  }
  CHECK(group.async_propose("up", {raft::Duration::max()}, in_future()).get().value().reply == "2");
}

TEST_CASE_METHOD(Lone, "a stop with a negative grace stops, and lets requests finish", "[twins]") {
  server.execute("up");
  auto pending = server.group().async_propose("up", in_future());
  SECTION("of the node") { CHECK(server.node().async_stop(-1s, in_future()).get()); }
  SECTION("of a group") { CHECK(server.node().async_stop_group({}, -1s, in_future()).get()); }
  CHECK(pending.get());
}

TEST_CASE_METHOD(Lone, "real and simulated nodes refuse members that no node can dial", "[twins]") {
  const std::string address = wrong_address();
  server.execute("up");
  server.group().async_await_membership(raft::Index{1}, in_future()).wait();
  check_refuses_members_at(address, server);
  std::promise<bool> identified;
  server.node().identify(address,
                         [&](const auto& found) { identified.set_value(is_refused(found)); });
  CHECK(identified.get_future().get());

  TestCluster cluster(counter(), 1);
  check_refuses_members_at(address, cluster.node(NodeId{1}));
  CHECK_THROWS_AS(cluster.add_node(raft::join_through({address})), TestFailure);
  CHECK(cluster.nodes().size() == 3);
}

TEST_CASE("a simulated cluster refuses a wildcard, the id 0 and a negative wait", "[twins]") {
  TestCluster cluster(counter(), 1);
  raft::Server& server = cluster.node(NodeId{1});
  for (const char* wildcard : {"0.0.0.0:7000", ":7000", "[::]:7000", "[0::0%lo]:7000"})
    check_refuses_members_at(wildcard, server);
  CHECK(error_of([&] { server.add_member(0, "n2:7000"); }) == Errc::invalid_argument);
  CHECK_THROWS_WITH(cluster.await([] { return true; }, -1s), Catch::Contains("negative"));
}

TEST_CASE_METHOD(Unrun, "a first start refuses addresses that no node can dial", "[twins]") {
  const std::string address = wrong_address();
  CAPTURE(address);
  options.advertise = address;
  CHECK(is_refused(start(raft::bootstrap_alone())));
  CHECK_FALSE(std::filesystem::exists(options.data_dir));
  options.advertise.clear();
  CHECK(is_refused(start(raft::join_through({"127.0.0.1:1", address}))));
  CHECK(is_refused(start(raft::bootstrap_with({{1, "127.0.0.1:1"}, {2, address}}))));
  options.advertise = address;
  CHECK(is_refused(start(raft::bootstrap_alone())));
  options.advertise.clear();
  CHECK(raft::Node::open(context, options).value()->stored_groups().value().empty());
}

TEST_CASE_METHOD(Unrun, "only a first start refuses a wrong way to begin", "[twins]") {
  const raft::Founding wrong =
      GENERATE(raft::Founding{.join = {"127.0.0.1:1"}, .join_timeout = -1s},
               raft::bootstrap_with({{1, "127.0.0.1:1"}, {2, "127.0.0.1:1"}}),
               raft::join_through({"nowhere"}));
  CHECK(is_refused(start(wrong)));
  REQUIRE(start(raft::bootstrap_alone()));
  CHECK(start(wrong));
}

TEST_CASE_METHOD(Unrun, "a member keeps a wrong address, but takes no new one", "[twins]") {
  REQUIRE(start(raft::bootstrap_with({{1, "127.0.0.1:0"}})));
  options.advertise = "127.0.0.1:0";
  CHECK(start({}));
  options.advertise = "localhost:0";
  CHECK(is_refused(start({})));
}

}  // namespace cluster_test::twins
