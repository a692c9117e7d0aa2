// Groups stop, start again and are erased while their nodes and the other groups run.
#include <boost/asio/executor_work_guard.hpp>
#include <catch2/catch.hpp>
#include <filesystem>

#include "node/group_ports.hpp"
#include "replica/lifecycle/group_phase.hpp"
#include "tests/libraft/node/group_nodes.hpp"
#include "tests/libraft/storage/scripted_engine.hpp"

using boost::system::error_code;
using Catch::Contains;
using raft::Errc;
using test::GroupNodes;
using Ids = std::vector<raft::GroupId>;
using Strings = std::vector<std::string>;

namespace {

const raft::Founding to_be_added{.wait_to_be_added = true};

/// Groups 1 and 2 on the nodes 1 to 3, each with the word "first".
void form_shards(GroupNodes& nodes) {
  for (std::uint64_t id = 1; id <= 3; ++id) nodes.open(id);
  for (std::uint64_t group = 1; group <= 2; ++group) {
    for (std::uint64_t id = 1; id <= 3; ++id) nodes.start(id, group, nodes.list({1, 2, 3}));
    nodes.propose(1, group, "first");
    for (std::uint64_t id = 1; id <= 3; ++id) REQUIRE(nodes.read(id, group) == 1);
  }
}

error_code propose_once(GroupNodes& nodes, raft::Group& group) {
  return nodes.outcome([&](auto done) {
    group.async_propose("once", [done](error_code error, const raft::Applied&) { done(error); });
  });
}

void take_snapshot(GroupNodes& nodes, std::uint64_t id, std::uint64_t group) {
  REQUIRE_FALSE(
      nodes.outcome([&](auto done) { nodes.group(id, group).async_take_snapshot(done); }));
}

}  // namespace

TEST_CASE("a group stops and starts again while the other one serves", "[node][group-life]") {
  GroupNodes nodes;
  form_shards(nodes);
  raft::Group& handle = nodes.group(1, 2);
  CHECK(nodes.node(1).groups() == Ids{{1}, {2}});
  CHECK(nodes.node(1).group({2}) == &handle);
  CHECK(nodes.node(1).erase_group({2}).code() == Errc::invalid_argument);

  nodes.stop_group(1, 2);
  CHECK(nodes.node(1).groups() == Ids{{1}});
  CHECK(nodes.node(1).group({2}) == nullptr);
  CHECK(nodes.node(1).stored_groups().value() == Ids{{1}, {2}});
  CHECK(propose_once(nodes, handle) == Errc::stopped);
  CHECK(handle.status().role == raft::RoleNow::follower);
  CHECK_FALSE(handle.status().leader);
  nodes.stop_group(1, 2);
  nodes.propose(1, 1, "meanwhile");
  nodes.propose(2, 2, "meanwhile");

  nodes.start(1, 2);
  CHECK(&nodes.group(1, 2) == &handle);
  CHECK(nodes.read(1, 2) == 2);
  CHECK(nodes.failures(1).empty());
}

TEST_CASE("a group whose machine has failed claims no leadership and starts again",
          "[node][group-life]") {
  std::atomic<bool> is_logged = false;
  GroupNodes nodes;
  nodes.log = [&](raft::LogLevel, std::string_view, std::string_view line) {
    if (line.starts_with("group 2: the group has failed")) is_logged = true;
  };
  form_shards(nodes);
  const std::uint64_t leader = nodes.group(1, 2).status().leader.value;
  const std::uint64_t other = leader % 3 + 1;
  nodes.machine(leader, 2).before_apply = [] { throw std::runtime_error("a hiccup"); };
  nodes.propose(other, 2, "second");
  nodes.run_until([&] { return nodes.failures(leader).contains(2); });
  CHECK(is_logged);
  CHECK_FALSE(nodes.told_leader(leader, 2));
  CHECK(nodes.group(leader, 2).status().role == raft::RoleNow::follower);
  CHECK_FALSE(nodes.group(leader, 2).status().leader);
  nodes.stop_group(leader, 2);
  nodes.start(leader, 2);
  nodes.propose(leader, 2, "third");
  CHECK(nodes.read(leader, 2) == 3);
}

// The caller may destroy its machine once the stop has completed.
TEST_CASE("the stop of a group waits for its machine, and answers what is pending",
          "[node][group-life]") {
  GroupNodes nodes;
  test::Gate gate;
  nodes.open(1);
  nodes.start(1, 1, test::bootstrap(), true);
  nodes.start(1, 2, test::bootstrap(), true);
  nodes.machine(1, 2).before_apply = gate.pass();
  std::optional<error_code> proposed;
  nodes.group(1, 2).async_propose("held", [&](error_code error, auto&&) { proposed = error; });
  nodes.run_until([&] { return gate.arrived() == 1; });
  std::optional<error_code> stopped;
  nodes.node(1).async_stop_group({2}, {}, [&](error_code error) { stopped = error; });
  nodes.run_until([&] { return proposed.has_value(); });
  CHECK(*proposed == Errc::unknown_outcome);
  nodes.propose(1, 1, "meanwhile");
  CHECK_FALSE(stopped);
  CHECK(nodes.node(1).erase_group({2}).code() == Errc::invalid_argument);

  SECTION("until the machine returns") {
    gate.open();
    nodes.run_until([&] { return stopped.has_value(); });
    CHECK_FALSE(*stopped);
    nodes.start(1, 2);
    CHECK(nodes.read(1, 2) == 1);
  }
  SECTION("or the node stops") {
    CHECK_FALSE(nodes.outcome([&](auto done) { nodes.node(1).async_stop({}, done); }));
    CHECK(stopped == error_code(Errc::stopped));
  }
}

// The flag is relaxed, so that ThreadSanitizer sees a worker that reads what the stop changes.
TEST_CASE("the stop of a group waits for a backup that is being captured", "[node][group-life]") {
  std::atomic<bool> is_capturing{false};
  GroupNodes nodes;
  test::Gate gate;
  nodes.open(1);
  nodes.start(1, 1, test::bootstrap(), true);
  nodes.propose(1, 1, "first");
  nodes.machine(1, 1).before_capture = [&, pass = gate.pass()] {
    is_capturing.store(true, std::memory_order_relaxed);
    pass();
  };
  raft::Group& group = nodes.group(1, 1);
  std::optional<error_code> backed_up;
  group.async_backup(raft::ReadLevel::stale, std::chrono::minutes(1),
                     [&](error_code error, auto) { backed_up = error; });
  nodes.run_until([&] { return is_capturing.load(std::memory_order_relaxed); });
  std::optional<error_code> stopped;
  nodes.node(1).async_stop_group({1}, {}, [&](error_code error) { stopped = error; });
  nodes.run_until([&] { return group.status().failure.has_value(); });
  CHECK_FALSE(backed_up);
  CHECK_FALSE(stopped);
  gate.open();
  nodes.run_until([&] { return backed_up.has_value() && stopped.has_value(); });
  CHECK(*backed_up == Errc::stopped);
  CHECK_FALSE(*stopped);
}

// Catches a stop that waits for space which only another group needs.
TEST_CASE("on a full disk a group that stops waits only for its own writes", "[node][group-life]") {
  using raft::replica::lifecycle::GroupPhase;
  boost::asio::io_context context;
  const test::TemporaryFolder folder;
  raft::ScriptedEngine engine;
  engine.answer(Errc::storage_full);
  const auto alive = std::make_shared<int>();
  raft::node::Confirmations confirmations(raft::node::Strand(context.get_executor()), alive);
  raft::storage::StorageThread thread(
      engine, folder.path(),
      {.low_bytes = 0, .reserve_bytes = 0, .retry_after = std::chrono::hours(1)});
  raft::storage::LogStore store(engine, {1});
  raft::node::LogStorage log(confirmations, store, thread);
  raft::node::Workers pool(1);
  raft::node::PoolWorker worker(raft::node::Strand(context.get_executor()), alive, pool);
  GroupPhase writing;
  GroupPhase idle;
  raft::replica::lifecycle::PhasedPorts ports(writing, log, worker);
  raft::PersistWork vote;
  vote.hard_state = raft::HardState{};
  bool is_confirmed = false;
  ports.write(vote, [&](const auto&) { is_confirmed = true; });
  engine.wait_for_writes(1);

  for (GroupPhase* phase : {&writing, &idle}) phase->enter(GroupPhase::Phase::draining);
  const auto work = boost::asio::make_work_guard(context);
  context.poll();
  CHECK(idle.get() == GroupPhase::Phase::closed);
  CHECK(writing.get() == GroupPhase::Phase::draining);
  thread.wait_no_more();
  while (writing.get() != GroupPhase::Phase::closed)
    REQUIRE(context.run_one_for(raft::patience) == 1);
  CHECK_FALSE(is_confirmed);
}

TEST_CASE("slow machines do not hold up that of another group", "[node][group-life]") {
  GroupNodes nodes;
  test::Gate gate;
  nodes.open(1);
  for (std::uint64_t group = 1; group <= 5; ++group) nodes.start(1, group, test::bootstrap(), true);
  for (std::uint64_t group = 1; group <= 4; ++group) {
    nodes.machine(1, group).before_apply = gate.pass();
    nodes.group(1, group).async_propose("held", [](error_code, const raft::Applied&) {});
  }
  nodes.run_until([&] { return gate.arrived() == 4; });
  nodes.propose(1, 5, "quick");
  CHECK(nodes.read(1, 5) == 1);
}

// The returning replica reads its own removal in the log, with and without having had it before.
TEST_CASE("a shard moves to another node and back without a restart", "[node][group-life]") {
  GroupNodes nodes;
  form_shards(nodes);
  nodes.open(4);
  nodes.start(4, 2, to_be_added);
  REQUIRE(nodes.add(1, 2, 4).empty());
  nodes.run_until_voters(1, 2, {1, 2, 3, 4});
  const bool hears_of_removal = GENERATE(true, false);
  if (!hears_of_removal) nodes.stop_group(3, 2);
  nodes.remove(1, 2, 3);
  if (hears_of_removal) nodes.run_until([&] { return nodes.failures(3).contains(2); });
  nodes.erase(3, 2);
  CHECK(nodes.node(3).stored_groups().value() == Ids{{1}});
  // It fills an append, so the removal reaches the returning replica before its new membership.
  const std::string away(std::size_t{1} << 20, 'a');
  nodes.propose(4, 2, away);

  if (GENERATE(true, false)) {
    nodes.start(3, 2, to_be_added);
    REQUIRE(nodes.add(1, 2, 3).empty());
  } else {
    nodes.start(3, 2, test::join(nodes.address(1)));
  }
  nodes.run_until_voters(1, 2, {1, 2, 3, 4});
  nodes.remove(1, 2, 4);
  nodes.stop(1);
  nodes.propose(3, 2, "back");
  CHECK(nodes.read(3, 2) == 3);
  CHECK((nodes.words(3, 2) == Strings{"first", away, "back"}));
  nodes.propose(3, 1, "all the time");
  CHECK(nodes.failures(3).empty());
}

// Node 3 never learns that group 2 has removed it and node 2.
TEST_CASE("a replica that was left behind does not lock a replaced node out of other groups",
          "[node][group-life]") {
  GroupNodes nodes;
  form_shards(nodes);
  nodes.stop_group(3, 2);
  nodes.remove(1, 2, 3);
  nodes.remove(1, 2, 2);
  nodes.remove(1, 1, 2);
  nodes.run_until_voters(3, 1, {1, 3});
  nodes.stop(2);
  std::filesystem::remove_all(nodes.directory(2));
  nodes.erase(1, 2);
  nodes.start(3, 2);

  nodes.open(2);
  nodes.start(2, 1, test::join(nodes.address(1)));
  nodes.run_until_voters(2, 1, {1, 2, 3});
  nodes.stop(1);
  nodes.propose(3, 1, "with the replacement");
  CHECK(nodes.read(2, 1) == 2);
}

TEST_CASE("a wiped node serves the group that has replaced it, and no other",
          "[node][group-life]") {
  std::atomic<bool> is_told = false;
  GroupNodes nodes;
  nodes.log = [&](raft::LogLevel, std::string_view, std::string_view line) {
    if (line.find("group 2: ignoring the connected node 2") != line.npos) is_told = true;
  };
  form_shards(nodes);
  nodes.stop(2);
  std::filesystem::remove_all(nodes.directory(2));
  nodes.remove(1, 1, 2);
  nodes.open(2);
  nodes.start(2, 2, to_be_added);
  nodes.start(2, 1, test::join(nodes.address(1)));
  nodes.run_until_voters(2, 1, {1, 2, 3});
  nodes.propose(1, 2, "without the replacement");
  nodes.run_until([&] { return is_told.load(); });
  CHECK(nodes.group(2, 2).status().last_index == raft::Index{});

  nodes.remove(1, 2, 2);
  CHECK(nodes.add(1, 2, 2) == "");
  nodes.run_until_voters(2, 2, {1, 2, 3});
  CHECK(nodes.read(2, 2) == 2);
}

TEST_CASE("a removed node comes back across restarts", "[node][group-life]") {
  GroupNodes nodes;
  form_shards(nodes);
  nodes.remove(1, 2, 3);
  nodes.run_until([&] { return nodes.failures(3).contains(2); });
  nodes.stop(3);
  REQUIRE(nodes.open(3).stored_groups().value() == Ids{{1}, {2}});
  REQUIRE(nodes.node(3).erase_group({2}));
  nodes.start(3, 1);
  nodes.start(3, 2, test::join(nodes.address(1)));
  nodes.run_until_voters(1, 2, {1, 2, 3});
  nodes.propose(3, 2, "back");
  nodes.stop(3);
  nodes.open(3);
  for (const raft::GroupId group : nodes.node(3).stored_groups().value())
    nodes.start(3, group.value);
  CHECK(nodes.read(3, 2) == 2);
  CHECK(nodes.failures(3).empty());
}

// Its leader counts on the erased entries, and could take the node for an old copy of itself.
TEST_CASE("a member that erases its replica is filled again", "[node][group-life]") {
  GroupNodes nodes;
  form_shards(nodes);
  const std::uint64_t leader = nodes.group(1, 2).status().leader.value;
  const std::uint64_t id = leader % 3 + 1;
  nodes.erase(id, 2);
  if (GENERATE(false, true)) {
    nodes.stop(id);
    nodes.open(id);
    nodes.start(id, 1);
  }
  nodes.run_until([&] { return nodes.group(leader, 2).status().is_asleep; });
  nodes.start(id, 2, to_be_added);
  nodes.run_until([&] { return nodes.words(id, 2) == Strings{"first"}; });
  CHECK(nodes.read(id, 1) == 1);
  CHECK(nodes.failures(id).empty());
}

TEST_CASE("adding a node whose replica cannot serve is refused with the reason",
          "[node][group-life]") {
  GroupNodes nodes;
  form_shards(nodes);
  nodes.remove(1, 2, 3);
  nodes.run_until([&] { return nodes.failures(3).contains(2); });
  CHECK_THAT(nodes.add(1, 2, 3),
             Contains("on node 3 has failed") && Contains("removed from group 2"));

  nodes.start(1, 5, test::bootstrap());
  nodes.start(3, 5, test::bootstrap());
  nodes.propose(3, 5, "another history");
  CHECK_THAT(nodes.add(1, 5, 3), Contains("node 3 runs another group of this id"));
  CHECK(nodes.group(1, 2).status().membership.membership->find({3}) == nullptr);
}

TEST_CASE("a member that has erased its replica does not bootstrap a second history",
          "[node][group-life]") {
  GroupNodes nodes;
  form_shards(nodes);
  nodes.erase(1, 2);
  test::Words words;
  const auto started =
      nodes.node(1).start_group({.group = {2}, .founding = test::bootstrap()}, words);
  REQUIRE_FALSE(started);
  CHECK(started.code() == Errc::conflict);
  nodes.start(1, 2, test::join(nodes.address(2)));
  nodes.run_until([&] { return nodes.words(1, 2) == Strings{"first"}; });
}

TEST_CASE("a volatile machine has no store to found a group on", "[node][group-life]") {
  GroupNodes nodes;
  test::Words words;
  raft::Founding how = GENERATE(test::bootstrap(), to_be_added);
  how.from_store = true;
  const auto started = nodes.open(1).start_group({.group = {1}, .founding = how}, words);
  REQUIRE_FALSE(started);
  CHECK(started.code() == Errc::invalid_argument);
  CHECK_THAT(started.error().detail, Contains("needs a DurableStateMachine"));
  nodes.start(1, 1, test::bootstrap());
  nodes.propose(1, 1, "first");
}

TEST_CASE("a dropped group leaves no files, and its id is not bootstrapped again",
          "[node][group-life]") {
  GroupNodes nodes;
  form_shards(nodes);
  for (std::uint64_t id = 1; id <= 3; ++id) take_snapshot(nodes, id, 2);
  for (std::uint64_t id = 1; id <= 3; ++id) nodes.erase(id, 2);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    test::Words words;
    const raft::GroupOptions again{.group = {2}, .founding = nodes.list({1, 2, 3})};
    CHECK(nodes.node(id).start_group(again, words).code() == Errc::conflict);
    CHECK(std::filesystem::is_empty(nodes.directory(id) + "/snapshots"));
    CHECK(nodes.node(id).stored_groups().value() == Ids{{1}});
  }
}

TEST_CASE("shards in a ring are founded whatever the order of their starts", "[node][group-life]") {
  const std::map<std::uint64_t, std::set<std::uint64_t>> places{
      {1, {1, 2, 3}}, {2, {2, 3, 4}}, {3, {1, 3, 4}}, {4, {1, 2, 4}}};
  GroupNodes nodes;
  for (std::uint64_t id = 1; id <= 4; ++id) nodes.open(id);
  const auto start_shards_of = [&](std::uint64_t id) {
    for (const auto& [group, ids] : places) {
      if (ids.contains(id)) nodes.start(id, group, nodes.list(ids));
    }
  };
  for (std::uint64_t id = 2; id <= 4; ++id) start_shards_of(id);
  const bool is_first_late = GENERATE(true, false);
  if (is_first_late) nodes.propose(2, 2, "without node 1");
  start_shards_of(1);
  for (const auto& [group, ids] : places) nodes.propose(*ids.rbegin(), group, "founded");
  for (std::uint64_t id = 1; id <= 4; ++id) {
    CHECK(nodes.failures(id).empty());
    CHECK(nodes.node(id).identity().cluster == nodes.node(1).identity().cluster);
  }
}

TEST_CASE("a new node joins its other groups after the first one is erased", "[node][group-life]") {
  GroupNodes nodes;
  nodes.open(1);
  nodes.open(2);
  const raft::Founding both = nodes.list({1, 2});
  nodes.start(2, 1, both);
  nodes.start(2, 2, both);
  nodes.erase(2, 1);
  nodes.start(1, 2, both);
  nodes.propose(2, 2, "founded");
  CHECK(nodes.node(2).identity().cluster == nodes.node(1).identity().cluster);
}

TEST_CASE("groups that share no node are founded in the cluster that they name",
          "[node][group-life]") {
  GroupNodes nodes;
  for (std::uint64_t id = 1; id <= 4; ++id) nodes.open(id);
  const auto found = [&](std::uint64_t group, const std::set<std::uint64_t>& ids) {
    raft::Founding how = nodes.list(ids);
    how.cluster = {7, 7};
    for (const std::uint64_t id : ids) nodes.start(id, group, how);
    nodes.propose(*ids.rbegin(), group, "founded");
  };
  found(1, {1, 2});
  found(2, {3, 4});
  found(3, {2, 3});
  CHECK(nodes.node(4).identity().cluster == raft::ClusterId{7, 7});
}

TEST_CASE("a group that could not begin tells why", "[node][group-life]") {
  GroupNodes nodes;
  for (std::uint64_t id = 1; id <= 3; ++id) nodes.open(id);
  raft::Founding how = nodes.list({1, 2, 3});
  Errc code = Errc::conflict;
  std::string detail = "the lists of members differ";
  if (GENERATE(true, false)) {
    nodes.start(2, 1, nodes.list({2, 3}));
  } else {
    how = {.join = {nodes.address(2)}, .join_timeout = std::chrono::milliseconds(1)};
    code = Errc::timed_out;
    detail = "this node failed to join";
  }
  nodes.start(1, 1, how);
  CHECK(propose_once(nodes, nodes.group(1, 1)) == code);
  CHECK(propose_once(nodes, nodes.group(1, 1)) == code);
  const raft::Status status = nodes.group(1, 1).status();
  REQUIRE(status.failure);
  CHECK_THAT(status.failure->detail, Contains(detail));
}

TEST_CASE("a log sink that throws stops no group", "[node][group-life]") {
  GroupNodes nodes;
  std::atomic<int> thrown{0};
  nodes.log = [&](raft::LogLevel, std::string_view, std::string_view) {
    throw std::runtime_error("line " + std::to_string(++thrown));
  };
  form_shards(nodes);
  nodes.stop(1);
  nodes.propose(2, 1, "after an election");
  CHECK(thrown > 0);
  nodes.stop(2);
  nodes.stop(3);
}
