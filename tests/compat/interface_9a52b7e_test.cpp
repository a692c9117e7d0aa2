// The names that release 9a52b7e added to the interface, and that its examples do not use.
#include <catch2/catch.hpp>
#include <libraft/metrics.hpp>
#include <libraft/node.hpp>
#include <type_traits>

namespace release_9a52b7e {

using Socket = std::unique_ptr<raft::ControlSocket>;

static_assert(std::is_same_v<decltype(&raft::Node::open_control_socket),
                             Socket (raft::Node::*)(std::vector<raft::GroupId>)>);
static_assert(std::is_same_v<decltype(std::declval<raft::Node&>().open_control_socket()), Socket>);

TEST_CASE("a program of 9a52b7e writes the metrics of its groups", "[compat]") {
  std::vector<raft::Status> groups(2);
  groups[0].leader = raft::NodeId{2};
  groups[1].group = raft::GroupId{7};
  groups[1].leader = raft::NodeId{3};
  const std::string text = raft::metrics_text(groups, raft::TransportStatus{});
  CHECK_THAT(text, Catch::Contains("\nraft_leader_id 2\nraft_leader_id{group=\"7\"} 3\n"));
}

}  // namespace release_9a52b7e
