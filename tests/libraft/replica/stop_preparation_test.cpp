// The snapshot before a stop: when it is taken, and what the replica does meanwhile.
#include <catch2/catch.hpp>
#include <memory>

#include "tests/libraft/replica/hand_group.hpp"
#include "tests/libraft/replica/texts.hpp"

namespace raft::replica::stop_preparation_cases {
namespace {

using namespace raft::test;
using namespace std::chrono_literals;

struct Blob final : StateMachine {
  Bytes apply(const AppliedEntry&) override { return {}; }
  std::unique_ptr<SnapshotReader> capture() override { return snapshot_of(Bytes(bytes, 'x')); }
  Result<void> restore(SnapshotReader&) override { return {}; }
  bool may_block() const override { return false; }

  std::size_t bytes = 1000;
};

/// Here a log of about 256 KiB counts as long.
TunedOptions scaled_down() {
  TunedOptions options = texts::checked();
  options.retention = {};
  options.retention.trailing_entries = 0;
  options.tuning.start_saving_min = 1ms;
  return options;
}

struct Nodes {
  explicit Nodes(std::uint64_t count = 3)
      : group(count, scaled_down(), [](NodeId) { return std::make_unique<Blob>(); }) {}

  void write(NodeId through, std::size_t bytes) {
    Command command;
    command.bytes.assign(bytes, 'c');
    bool is_applied = false;
    group.replica(through).propose(
        command, never, [&](const Result<Applied>& result) { is_applied = bool{result}; });
    REQUIRE(group.run_until([&] { return is_applied; }));
    group.run_for(200ms);
  }
  HandGroup::Told prepare(NodeId id, Duration budget = 5s) {
    HandGroup::Told told = HandGroup::nobody();
    group.replica(id).prepare_stop(budget, HandGroup::tell(told));
    return told;
  }
  Result<void> await(const HandGroup::Told& told) {
    REQUIRE(group.run_until([&] { return told->has_value(); }));
    return told->value_or(Errc::stopped);
  }
  std::uint64_t taken(NodeId id) { return group.replica(id).status().counters.snapshots_taken; }
  /// Checks that a preparation ends without time passing, and changes nothing.
  void check_nothing_is_done(Duration budget = 5s) {
    const std::uint64_t before = taken(leader);
    const HandGroup::Told told = prepare(leader, budget);
    group.settle();
    CHECK(told->value_or(Errc::timed_out));
    group.run_for(1s);
    CHECK(taken(leader) == before);
    CHECK(group.leader() == leader);
  }

  HandGroup group;
  const NodeId leader = group.leader();
};

constexpr std::size_t long_log = 600'000;

}  // namespace

TEST_CASE("before a stop, a node with a long log hands over and leaves none", "[replica][stop]") {
  Nodes nodes(GENERATE(1U, 3U));
  nodes.write(nodes.leader, long_log);
  const core::Core& core = nodes.group.replica(nodes.leader).core();
  const Index written = core.applied_index();
  CHECK(nodes.await(nodes.prepare(nodes.leader)));
  CHECK(nodes.taken(nodes.leader) == 1);
  CHECK(core.log().base().last.index >= written);
  CHECK(core.is_leader() == (nodes.group.ids().size() == 1));
}

TEST_CASE("a node that prepares its stop serves, and declines to lead", "[replica][stop]") {
  Nodes nodes;
  const NodeId stopping = nodes.group.follower();
  nodes.write(nodes.leader, long_log);
  nodes.group.hold_jobs(stopping);
  const HandGroup::Told told = nodes.prepare(stopping);
  nodes.write(stopping, 10);
  const auto transfer = [&] {
    const HandGroup::Told moved = HandGroup::nobody();
    nodes.group.replica(nodes.leader).transfer_leadership(stopping, HandGroup::tell(moved));
    return nodes.await(moved);
  };
  CHECK(transfer().code() == Errc::conflict);

  SECTION("until the snapshot is on disk, which need not have the later writes") {
    nodes.group.release_jobs();
    CHECK(nodes.await(told));
    CHECK(nodes.taken(stopping) == 1);
  }
  SECTION("until the budget is used up") { CHECK(nodes.await(told).code() == Errc::timed_out); }
  nodes.group.run_for(1s);
  CHECK(transfer());
}

TEST_CASE("a stop is content with the snapshot that is under way", "[replica][stop]") {
  Nodes nodes;
  const NodeId stopping = nodes.group.follower();
  nodes.write(nodes.leader, long_log);
  nodes.group.hold_jobs(stopping);
  nodes.group.replica(stopping).take_snapshot([](const Result<void>&) {});
  nodes.write(nodes.leader, 10);
  const HandGroup::Told told = nodes.prepare(stopping);
  nodes.group.release_jobs();
  CHECK(nodes.await(told));
  nodes.group.run_for(1s);
  CHECK(nodes.taken(stopping) == 1);
}

TEST_CASE("a stop takes no snapshot that does not pay or fit", "[replica][stop]") {
  Nodes nodes;
  HandNode& node = nodes.group.node(nodes.leader);
  const auto snapshot_of_size = [&](std::size_t bytes) {
    static_cast<Blob&>(*node.machine).bytes = bytes;
    nodes.write(nodes.leader, long_log);
    const HandGroup::Told told = HandGroup::nobody();
    node.replica->take_snapshot(HandGroup::tell(told));
    REQUIRE(nodes.await(told));
  };
  SECTION("the log is short") {
    nodes.write(nodes.leader, long_log / 10);
    nodes.check_nothing_is_done();
  }
  SECTION("the last snapshot covers the log") {
    snapshot_of_size(1000);
    nodes.check_nothing_is_done();
  }
  SECTION("the state is much larger than the log") {
    snapshot_of_size(4 * long_log);
    nodes.write(nodes.leader, long_log);
    nodes.check_nothing_is_done();
  }
  SECTION("the budget is too small") {
    snapshot_of_size(long_log);
    nodes.write(nodes.leader, long_log);
    nodes.write(nodes.leader, long_log);
    nodes.check_nothing_is_done(GENERATE(0ms, 1ms));
    CHECK(nodes.await(nodes.prepare(nodes.leader)));
    CHECK(nodes.taken(nodes.leader) == 2);
  }
  SECTION("the snapshot might make the disk short") {
    nodes.write(nodes.leader, long_log);
    node.storage.disk.needed = 1'000'000;
    node.storage.disk.free = node.storage.disk.needed + long_log / 2;
    const HandGroup::Told told = nodes.prepare(nodes.leader);
    nodes.group.settle();
    CHECK(told->value_or(Errc::timed_out));
    CHECK(node.replica->core().is_leader());  // It would have handed over first.
  }
}

TEST_CASE("a durable machine has nothing to prepare for a stop", "[replica][stop]") {
  texts::Texts t(true, scaled_down());
  t.write(std::string(long_log, 'x'));
  const HandGroup::Told told = HandGroup::nobody();
  t.group.replica(t.leader).prepare_stop(5s, HandGroup::tell(told));
  t.group.settle();
  CHECK(told->value_or(Errc::timed_out));
  CHECK(t.group.leader() == t.leader);
}

}  // namespace raft::replica::stop_preparation_cases
