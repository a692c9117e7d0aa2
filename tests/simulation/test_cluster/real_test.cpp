// The same calls give the same results and error codes on real nodes and on simulated ones.
#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <filesystem>
#include <map>

#include "tests/simulation/test_cluster/counter.hpp"

namespace cluster_test::real {
namespace {

/// Three members, and a node 4 that waits to be added.
struct Nodes {
  std::function<raft::Server&(std::uint64_t)> server;
  std::function<long(std::uint64_t)> count;
  std::function<void(std::uint64_t)> stop;
};

/// A busy machine must not cause an election, or the transfers would fail by chance.
raft::GroupOptions patient_group() {
  raft::GroupOptions options;
  options.timing.election_timeout = 1s;
  options.hand_over_when_slow = false;
  return options;
}

class Story {
 public:
  explicit Story(Nodes nodes) : nodes_(std::move(nodes)) {}

  std::vector<std::string> tell() {
    with_a_majority();
    changing_members();
    without_a_majority();
    return lines_;
  }

 private:
  template <class Call>
  void note(const std::string& what, Call call) {
    try {
      if constexpr (std::is_void_v<decltype(call())>) {
        call();
        lines_.push_back(what + ": done");
      } else {
        lines_.push_back(what + ": " + Catch::Detail::stringify(call()));
      }
    } catch (const raft::Failure& failure) {
      lines_.push_back(what + ": " + raft::to_string(failure.code()));
    }
  }
  raft::Server& at(std::uint64_t id) const { return nodes_.server(id); }
  long read(std::uint64_t id, raft::ReadLevel level, raft::Duration deadline = {}) const {
    return at(id).read(
        level, [&] { return nodes_.count(id); }, deadline);
  }

  void let_time_pass() const {
    error_of([this] { at(2).await_applied({1000}, 10ms); });
  }

  void with_a_majority() {
    using enum raft::ReadLevel;
    note("write", [&] { return at(3).execute("up"); });
    at(3).transfer_leadership(2);  // The rest needs it, so a refusal ends the test with its reason.
    raft::ProposeOptions bound;
    bound.term = at(2).await_leadership();
    note("bound write", [&] { return at(2).propose("up", bound).reply; });
    note("bound write on a follower", [&] { return at(1).propose("up", bound).reply; });
    note("leadership on a follower", [&] { at(1).await_leadership(100ms); });
    const raft::Session session("client", 1);
    const raft::Applied applied = at(1).propose("up", session);
    note("repetition", [&] { return at(3).propose("up", session).reply; });
    note("unknown session", [&] { at(1).propose("up", raft::Session("other", 2)); });
    note("read", [&] { return read(3, linearizable); });
    note("lease read", [&] { return read(1, lease); });
    note("throwing read", [&] { at(1).read([] { throw raft::Failure({Errc::corrupt}); }); });
    note("nested call", [&] { at(1).read([&] { at(1).execute("up"); }); });
    note("applied", [&] { at(3).await_applied(applied.id.index); });
    note("not applied", [&] { at(3).await_applied({1000}, 100ms); });
    note("log", [&] { return at(3).read_log({1}).commands.size(); });
    note("end of the log", [&] { at(3).read_log({1000}, 100, 100ms); });
    note("large write", [&] { at(1).execute(std::string(5 << 20, 'x')); });
    note("newer write", [&] { at(1).execute_at_version(2, "up"); });
    note("long deadline", [&] { at(1).propose("up", raft::Duration(1h)); });
    note("transfer to a stranger", [&] { at(1).transfer_leadership(9); });
  }

  void changing_members() {
    note("add under another id", [&] { at(1).add_member(5, at(4).address()); });
    note("add", [&] { at(1).add_member(4, at(4).address()); });
    note("voters", [&] { return at(1).status().membership.membership->voters().size(); });
    note("write on the new node", [&] { return at(4).execute("up"); });
    note("remove", [&] { at(2).remove_member(4); });
    while (!at(4).status().failure) let_time_pass();
    note("write on the removed node", [&] { at(4).execute("up"); });
    note("remove a stranger", [&] { at(2).remove_member(9); });
  }

  void without_a_majority() {
    using enum raft::ReadLevel;
    nodes_.stop(1);
    note("write with two nodes", [&] { return at(2).execute("up"); });
    nodes_.stop(3);
    note("write on the last leader", [&] { at(2).propose("up", raft::Duration(300ms)); });
    while (at(2).status().leader) let_time_pass();
    note("write without a leader", [&] { at(2).propose("up", raft::Duration(300ms)); });
    note("read without a leader", [&] { read(2, linearizable, 300ms); });
    note("stale read without a leader", [&] { return read(2, stale); });
    note("remove without a leader", [&] { at(2).remove_member(1, 300ms); });
    note("transfer without a leader", [&] { at(2).transfer_leadership(1, 300ms); });
    note("leadership without a leader", [&] { at(2).await_leadership(300ms); });
  }

  Nodes nodes_;
  std::vector<std::string> lines_;
};

std::vector<std::string> simulated_story() {
  TestCluster cluster(counter(), 1, {.group = patient_group()});
  cluster.add_node(raft::wait_to_be_added());
  return Story({[&](std::uint64_t id) -> raft::Server& { return cluster.node({id}); },
                [&](std::uint64_t id) { return cluster.machine<Counter>({id}).count; },
                [&](std::uint64_t id) { cluster.kill({id}); }})
      .tell();
}

std::map<std::uint64_t, std::string> free_addresses() {
  namespace ip = boost::asio::ip;
  boost::asio::io_context context;
  std::vector<ip::tcp::acceptor> acceptors;
  std::map<std::uint64_t, std::string> addresses;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    acceptors.emplace_back(context, ip::tcp::endpoint(ip::make_address("127.0.0.1"), 0));
    addresses[id] = "127.0.0.1:" + std::to_string(acceptors.back().local_endpoint().port());
  }
  return addresses;
}

std::vector<std::string> real_story(const std::string& folder) {
  std::array<Counter, 5> counters;
  std::map<std::uint64_t, raft::Server> servers;
  const auto members = free_addresses();
  for (std::uint64_t id = 1; id <= 4; ++id) {
    raft::ServerOptions options{.id = id, .data_dir = folder + "/" + std::to_string(id)};
    options.group = patient_group();
    options.node.log = [](raft::LogLevel, std::string_view, std::string_view) {};
    if (id <= 3) {
      options.members = members;
    } else {
      options.node.listen = "127.0.0.1:0";
      options.group.founding = raft::wait_to_be_added();
    }
    servers.try_emplace(id, options, counters.at(id));
  }
  return Story({[&](std::uint64_t id) -> raft::Server& { return servers.at(id); },
                [&](std::uint64_t id) { return counters.at(id).count; },
                [&](std::uint64_t id) { servers.erase(id); }})
      .tell();
}

}  // namespace

TEST_CASE("real and simulated servers answer alike, with and without a majority",
          "[test-cluster]") {
  std::string folder = std::filesystem::temp_directory_path() / "libraft-test-XXXXXX";
  REQUIRE(::mkdtemp(folder.data()) != nullptr);
  const std::vector<std::string> real = real_story(folder);
  std::filesystem::remove_all(folder);
  CHECK(simulated_story() == real);
  CHECK_THAT(real, Catch::Contains(std::vector<std::string>{
                       "read: 3", "add: done", "write on the last leader: unknown_outcome",
                       "write without a leader: no_leader"}));
}

}  // namespace cluster_test::real
