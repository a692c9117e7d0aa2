// The names that release 8814f5e added to the interface, and that its examples do not use. Most of
// the test is that this file compiles and links.
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <libraft/offline.hpp>
#include <libraft/ordered_map.hpp>
#include <libraft/raft.hpp>
#include <libraft/server.hpp>
#include <libraft/sim.hpp>
#include <type_traits>

namespace release_8814f5e {

using namespace std::chrono_literals;

/// Compiles only if the value has exactly this type.
template <class Wanted, class Found>
void is(const Found&) {
  static_assert(std::is_same_v<Wanted, Found>);
}

// The functions below are not called. They have external linkage, so the linker resolves them.

void use_requests(raft::Server& server) {
  is<raft::Applied>(server.propose("command"));
  is<raft::Applied>(server.propose("command", {raft::Session("client", 1), 1s}));
  is<raft::Index>(server.read([](raft::Index applied) { return applied; }));
  is<int>(server.read(raft::ReadLevel::stale, [] { return 1; }));
  const auto look = [](raft::Index) {};
  server.read(raft::ReadLevel::linearizable, look, 1s);
  is<raft::LogPage>(server.read_log(raft::Index{1}, 1000, 1s));
  server.await_applied(raft::Index{1});
  server.await_applied(raft::Index{1}, 1s);
  is<raft::Term>(server.await_leadership());
  is<raft::Term>(server.await_leadership(1s));
}

void use_administration(raft::Server& server) {
  is<raft::Status>(std::as_const(server).status());
  is<std::string>(std::as_const(server).address());
  server.add_member(2, "host:1", 1s);
  server.add_learner(3, "host:2");
  server.add_learner(3, "host:2", 1s);
  server.remove_member(2, 1s);
  server.change_membership(raft::MembershipChange{});
  server.change_membership(raft::MembershipChange{}, 1s);
  server.transfer_leadership();
  server.transfer_leadership(2, 1s);
  is<raft::Index>(server.backup("file"));
  is<raft::Index>(server.backup("file", 1s));
}

void use_group(raft::Group& group) {
  using boost::asio::use_future;
  is<raft::Result<raft::Applied>>(group.async_propose("", raft::as_result(use_future)).get());
  group.async_take_snapshot(raft::as_result([](const raft::Result<void>&) {}));
  const auto index = [](raft::Index applied) { return applied; };
  is<raft::Index>(group.async_read(raft::ReadLevel::stale, index, use_future).get());
}

void use_node(raft::Node& node) {
  node.identify("host:1", [](const raft::Result<raft::NodeIdentity>&) {});
  is<bool>(std::as_const(node).recognizes(0xb5));
  is<raft::Result<void>>(node.adopt(3));
  is<std::optional<std::uint64_t>>(std::as_const(node).free_bytes());
}

void use_fields(const raft::Status& status, const raft::GroupFiles& files,
                const raft::LoggedCommand& logged) {
  is<raft::Term>(status.last_term);
  is<std::optional<raft::MemberHealth>>(status.health_of(raft::NodeId{1}));
  is<raft::Term>(files.last_term);
  is<std::string>(files.doubt);
  is<raft::ClusterVersion>(logged.version);
}

void use_map(const raft::OrderedMap& map, const raft::OrderedMap::Visitor& visit) {
  is<raft::Result<void>>(map.get_cached(std::span<const raft::Bytes>{}, visit));
}

void use_simulator(raft::sim::Subject& subject) {
  using Next = std::optional<raft::Bytes>;
  subject.follow_up = [](const raft::sim::Draw&, raft::BytesView, raft::BytesView) {
    return Next{};
  };
  subject.next_attempt = [](raft::BytesView, raft::BytesView) { return Next{}; };
}

struct Retrying : raft::MemoryMachine {
  bool applies_again(const raft::AppliedEntry&, raft::BytesView remembered) const override {
    return remembered == "refused";
  }
};

TEST_CASE("the values that 8814f5e added mean what they meant", "[compat]") {
  const raft::Founding listed = raft::bootstrap_with({{1, "a:1"}, {2, "b:2"}});
  REQUIRE(listed.initial_members.size() == 2);
  CHECK(listed.initial_members[1].id == raft::NodeId{2});
  CHECK(listed.initial_members[1].address == "b:2");
  CHECK(raft::bootstrap_alone().bootstrap);
  CHECK(raft::join_through({"a:1"}).join == std::vector<std::string>{"a:1"});
  CHECK(raft::wait_to_be_added().wait_to_be_added);
  CHECK(raft::GroupOptions{}.hand_over_when_slow);
  CHECK_FALSE(raft::Retention{}.snapshot_bytes_per_entry.has_value());
  CHECK(raft::Retention{.snapshot_bytes_per_entry = 0}.snapshot_bytes_per_entry == 0U);
}

}  // namespace release_8814f5e
