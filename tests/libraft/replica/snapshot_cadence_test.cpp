// When a snapshot is taken: for a peer that would get much log, and after many entries.
#include <array>
#include <catch2/catch.hpp>
#include <functional>
#include <memory>
#include <stdexcept>

#include "tests/libraft/replica/hand_group.hpp"
#include "tests/libraft/replica/texts.hpp"

namespace raft::replica::snapshot_cadence_cases {
namespace {

using namespace raft::test;
using namespace std::chrono_literals;

/// A state of a fixed size.
struct Ballast final : StateMachine {
  static constexpr std::size_t bytes = 80'000;

  Bytes apply(const AppliedEntry&) override { return {}; }
  std::unique_ptr<SnapshotReader> capture() override {
    if (on_capture) on_capture();
    return snapshot_of(Bytes(bytes, 'x'));
  }
  Result<void> restore(SnapshotReader&) override { return {}; }
  bool may_block() const override { return blocks; }

  bool blocks = true;
  std::function<void()> on_capture;
};

GroupOptions without_tail(std::size_t log_bytes = 64'000) {
  GroupOptions options;
  options.retention.trailing_entries = 0;
  options.retention.snapshot_log_bytes = log_bytes;
  return options;
}

/// Three nodes. One is isolated, and needs the leader's snapshot.
struct Absent {
  explicit Absent(const GroupOptions& options = without_tail(), bool blocks = true)
      : group(3, options, [blocks](NodeId) {
          auto machine = std::make_unique<Ballast>();
          machine->blocks = blocks;
          return machine;
        }) {
    group.isolate(behind);
    take_snapshot();
  }

  void write(std::size_t bytes) {
    Command command;
    command.bytes.assign(bytes, 'c');
    bool is_applied = false;
    node.replica->propose(command, never, [&](const Result<Applied>&) { is_applied = true; });
    REQUIRE(group.run_until([&] { return is_applied; }));
  }
  void take_snapshot() {
    write(1);
    const HandGroup::Told told = HandGroup::nobody();
    node.replica->take_snapshot(HandGroup::tell(told));
    REQUIRE(group.run_until([&] { return told->has_value(); }));
    group.run_for(200ms);
    snapshot = node.replica->core().applied_index();
  }
  const core::Progress& peer() { return node.replica->core().leader_state()->peers.at(behind); }
  /// Connects the peer anew, and returns the last index of the snapshot that it is offered.
  Index next_offer(Duration within = 10s) {
    group.hold_jobs(behind);
    group.isolate(behind);
    group.reconnect();
    REQUIRE(group.run_until([&] { return peer().offered.has_value(); }, within));
    return peer().offered->meta.last.index;
  }
  std::uint64_t taken() { return node.replica->status().counters.snapshots_taken; }
  Ballast& machine() { return static_cast<Ballast&>(*node.machine); }

  HandGroup group;
  HandNode& node = group.node(group.leader());
  const NodeId behind = group.follower();
  Index snapshot;
};

}  // namespace

// --- for a peer ---

TEST_CASE("a peer gets a fresh snapshot if much log follows the newest", "[replica][snapshot]") {
  Absent nodes;
  nodes.write(Ballast::bytes / 6);
  CHECK(nodes.next_offer() == nodes.snapshot.next());
  nodes.group.release_jobs();
  nodes.group.run_for(1s);
  CHECK(nodes.group.replica(nodes.behind).status().applied == nodes.snapshot.next());
  CHECK(nodes.taken() == 2);

  SECTION("and so it does when it needs another one") {
    nodes.group.isolate(nodes.behind);
    nodes.take_snapshot();
    nodes.write(Ballast::bytes / 6);
    nodes.group.run_for(2s);
    CHECK(nodes.next_offer() == nodes.snapshot.next());
  }
}

TEST_CASE("a peer gets the newest snapshot if little log follows it", "[replica][snapshot]") {
  const bool is_little_for_any_state = GENERATE(false, true);
  Absent nodes(is_little_for_any_state ? without_tail(std::size_t{64} << 20) : without_tail());
  nodes.write(is_little_for_any_state ? 500'000 : Ballast::bytes / 10);
  CHECK(nodes.next_offer() == nodes.snapshot);
  CHECK(nodes.taken() == 1);
}

// Under load and over a link that breaks now and then, the peer would never finish a file.
TEST_CASE("an interrupted transfer resumes its file", "[replica][snapshot]") {
  Absent nodes;
  REQUIRE(nodes.next_offer() == nodes.snapshot);
  nodes.write(Ballast::bytes / 2);
  CHECK(nodes.next_offer() == nodes.snapshot);
  CHECK(nodes.taken() == 1);
}

TEST_CASE("a peer waits for its fresh snapshot across a new connection", "[replica][snapshot]") {
  Absent nodes;
  nodes.write(Ballast::bytes / 2);
  nodes.group.hold_jobs(nodes.node.id);
  const bool is_captured = GENERATE(false, true);
  nodes.group.reconnect();
  nodes.group.run_for(200ms);
  if (is_captured) nodes.node.worker.run_one();
  nodes.group.isolate(nodes.behind);
  nodes.group.reconnect();
  nodes.group.run_for(200ms);
  REQUIRE(nodes.peer().state == core::Progress::State::snapshot);
  CHECK_FALSE(nodes.peer().offered);
  nodes.group.release_jobs();
  CHECK(nodes.next_offer() == nodes.snapshot.next());
  CHECK(nodes.taken() == 2);
}

// A capture holds up the leader's commands, and the leader does not hand over during this one.
TEST_CASE("a machine that captures slowly is not captured to save bytes", "[replica][snapshot]") {
  Absent nodes;
  nodes.machine().on_capture = [&] { nodes.node.driver.time += 300ms; };
  nodes.take_snapshot();
  nodes.write(Ballast::bytes / 2);
  nodes.group.run_for(10s);
  CHECK(nodes.next_offer() == nodes.snapshot);
  CHECK(nodes.taken() == 2);
}

TEST_CASE("a machine whose capture was never timed is not captured to save bytes",
          "[replica][snapshot]") {
  Absent nodes;
  const NodeId leader = nodes.node.id;
  for (int restarts = 0; restarts == 0 || nodes.group.leader() != leader; ++restarts) {
    REQUIRE(restarts < 20);
    nodes.group.restart(nodes.group.leader(), without_tail(), std::make_unique<Ballast>());
    nodes.group.isolate(nodes.behind);
    nodes.group.run_for(5s);
  }
  nodes.write(Ballast::bytes / 2);
  CHECK(nodes.next_offer() == nodes.snapshot);
  CHECK(nodes.taken() == 0);
}

TEST_CASE("few groups at once take fresh snapshots", "[replica][snapshot]") {
  Absent nodes;
  nodes.write(Ballast::bytes / 2);
  std::array<Budget::Claim, 4> others;
  for (Budget::Claim& other : others) other.set(nodes.node.driver.shared.early_writes, 1);
  CHECK(nodes.next_offer() == nodes.snapshot);
}

TEST_CASE("a peer gets the newest snapshot if the capture or the write hangs",
          "[replica][snapshot]") {
  Absent nodes;
  nodes.write(Ballast::bytes / 2);
  const Term term = nodes.node.replica->core().term();
  nodes.group.hold_jobs(nodes.node.id);
  const Instant begun = nodes.node.driver.time;
  if (GENERATE(false, true)) {
    nodes.group.reconnect();
    nodes.group.run_for(200ms);
    nodes.node.worker.run_one();
  }
  CHECK(nodes.next_offer(31s) == nodes.snapshot);
  CHECK(nodes.node.driver.time - begun >= 30s);
  CHECK(nodes.node.replica->core().term() == term);
}

TEST_CASE("a peer gets the newest snapshot if no fresh one can be written",
          "[replica][snapshot][space]") {
  Absent nodes;
  nodes.write(Ballast::bytes / 2);
  sim::DiskFaults& faults = nodes.node.disk.faults();
  int captures = 0;
  nodes.machine().on_capture = [&] {
    ++captures;
    faults.set_full(true);
  };
  const bool is_known = GENERATE(false, true);
  // The second has room for the newest file, but not for a larger one.
  const std::uint64_t room = GENERATE(Ballast::bytes / 2, Ballast::bytes * 5 / 4);
  if (is_known) nodes.node.storage.disk = {room + 1000, 1000};
  CHECK(nodes.next_offer() == nodes.snapshot);
  CHECK(captures == (is_known ? 0 : 1));
}

// The capture of a machine that never blocks fails the replica within the request for it.
TEST_CASE("a capture for a peer may throw", "[replica][snapshot]") {
  Absent nodes(without_tail(), false);
  nodes.write(Ballast::bytes / 2);
  nodes.machine().on_capture = [] { throw std::runtime_error("no capture"); };
  nodes.group.reconnect();
  REQUIRE(nodes.group.run_until([&] { return nodes.node.replica->failure().has_value(); }));
  CHECK(nodes.node.replica->failure()->code == Errc::machine_failed);
}

// --- after many entries ---

TEST_CASE("the default limit on entries grows with the snapshot", "[replica][snapshot]") {
  const Retention usual;
  CHECK(log_entries_max(usual, 0) == 500'000);
  CHECK(log_entries_max(usual, 60'000'000) == 500'000);
  CHECK(log_entries_max(usual, 1'000'000'000) == 7'812'500);
  Retention fixed;
  fixed.snapshot_bytes_per_entry = 0;
  CHECK(log_entries_max(fixed, 1'000'000'000) == 500'000);
}

TEST_CASE("a limit on entries that a program has set is fixed", "[replica][snapshot]") {
  Retention own;
  own.snapshot_log_entries = GENERATE(0u, 1000u, 500'000u, 5'000'000u);
  CHECK(log_entries_max(own, 1'000'000'000) == *own.snapshot_log_entries);
}

TEST_CASE("a snapshot is due at the limit that has grown", "[replica][snapshot]") {
  GroupOptions options;
  options.retention.snapshot_log_entries = 10;
  options.retention.snapshot_bytes_per_entry = Ballast::bytes / 100;
  Absent nodes(options);
  const auto taken_after = [&](int entries) {
    for (; entries > 0; --entries) nodes.write(1);
    nodes.group.run_for(200ms);
    return nodes.taken();
  };
  CHECK(taken_after(100) == 1);
  CHECK(taken_after(51) == 2);
}

// --- with a part of the snapshot's size ---

TEST_CASE("the percentage scales both limits, but not below their settings",
          "[replica][snapshot]") {
  const Retention quarter{.snapshot_log_percent = 25};
  CHECK(log_bytes_max({}, 1'000'000'000) == 1'000'000'000);
  CHECK(log_bytes_max(quarter, 1'000'000'000) == 250'000'000);
  CHECK(log_entries_max(quarter, 1'000'000'000) == 1'953'125);
  CHECK(log_bytes_max(quarter, 200'000'000) == quarter.snapshot_log_bytes);
  CHECK(log_entries_max(quarter, 200'000'000) == 500'000);
}

TEST_CASE("a snapshot is due at the percentage of the last one", "[replica][snapshot]") {
  const std::uint32_t percent = GENERATE(10U, 25U, 100U);
  const bool counts_entries = GENERATE(false, true);
  CAPTURE(percent, counts_entries);
  // Either way, the limit is one write for each percent.
  constexpr std::size_t percent_bytes = Ballast::bytes / 100;
  GroupOptions options;
  options.retention.snapshot_log_percent = percent;
  if (counts_entries) {
    options.retention.snapshot_log_entries = 5;
    options.retention.snapshot_bytes_per_entry = percent_bytes;
  } else {
    options.retention.snapshot_log_bytes = 5 * percent_bytes;
  }
  Absent nodes(options);
  const auto taken_after = [&](std::uint32_t writes) {
    for (; writes > 0; --writes) nodes.write(counts_entries ? 1 : percent_bytes);
    nodes.group.run_for(200ms);
    return nodes.taken();
  };
  CHECK(taken_after(percent * 9 / 10) == 1);
  CHECK(taken_after(percent * 7 / 10) == 2);
}

TEST_CASE("the operations of batches count as entries", "[replica][snapshot]") {
  // The snapshot allows 100 operations. The commands' bytes are far below its size.
  constexpr std::size_t command_bytes = 1000;
  GroupOptions options;
  options.retention.snapshot_bytes_per_entry = Ballast::bytes / 100;
  options.retention.snapshot_log_bytes = command_bytes;
  options.retention.count_operations = [](BytesView) -> std::size_t { return 10; };
  std::uint64_t expected = 2;
  SECTION("beyond the limit on bytes") {}
  SECTION("but not below it") {
    options.retention.snapshot_log_bytes = 100 * command_bytes;
    expected = 1;
  }
  SECTION("and only if the program counts them") {
    options.retention.count_operations = nullptr;
    expected = 1;
  }
  Absent nodes(options);
  const auto taken_after = [&](int writes) {
    for (; writes > 0; --writes) nodes.write(command_bytes);
    nodes.group.run_for(200ms);
    return nodes.taken();
  };
  CHECK(taken_after(9) == 1);
  CHECK(taken_after(7) == expected);
}

// Would catch a large state that is rewritten for a little log, and a long log after small values.
TEST_CASE("small batches rewrite large values only after a quarter of their size",
          "[replica][snapshot]") {
  GroupOptions options;
  options.retention.snapshot_bytes_per_entry = Ballast::bytes / 100;
  options.retention.snapshot_log_bytes = 1000;
  options.retention.count_operations = [](BytesView) -> std::size_t { return 10; };
  Absent nodes(options);
  const bool has_large_values = GENERATE(true, false);
  if (has_large_values) nodes.write(2 * Ballast::bytes);
  nodes.take_snapshot();
  const std::uint64_t before = nodes.taken();
  const auto taken_after = [&](int writes) {
    for (; writes > 0; --writes) nodes.write(Ballast::bytes / 100);
    nodes.group.run_for(200ms);
    return nodes.taken() - before;
  };
  CHECK(taken_after(19) == (has_large_values ? 0 : 1));
  if (has_large_values) CHECK(taken_after(20) == 1);
}

// Would catch a longer log, and so a slower start, for values that are near the limit of "large".
TEST_CASE("operations of one size get their snapshots by their number", "[replica][snapshot]") {
  constexpr std::size_t bytes_per_entry = Ballast::bytes / 100;
  GroupOptions options;
  options.retention.snapshot_bytes_per_entry = bytes_per_entry;
  options.retention.snapshot_log_bytes = 100;
  options.retention.count_operations = [](BytesView) -> std::size_t { return 10; };
  Absent nodes(options);
  nodes.take_snapshot();
  const std::size_t bytes = bytes_per_entry * GENERATE(1U, 24U, 25U, 50U) / 100;
  for (int snapshots = 0; snapshots < 10; ++snapshots) {
    int operations = 0;
    for (const auto before = nodes.taken(); nodes.taken() == before; operations += 10) {
      REQUIRE(operations <= 150);
      nodes.write(10 * bytes);
      nodes.group.run_for(200ms);
    }
    CHECK(operations >= 100);
  }
}

// --- after a failure ---

// Would catch a pause that keeps the length to which earlier failures have doubled it.
TEST_CASE("the pause after a failed snapshot is short again after a success",
          "[replica][snapshot]") {
  GroupOptions options;
  options.retention.snapshot_log_entries = 4;
  texts::Texts t(false, options);
  const auto taken = [&] { return t.status(t.leader).counters.snapshots_taken; };
  const auto fail_for = [&](Duration duration, Duration retried_within) {
    const std::uint64_t before = taken();
    t.text[t.leader].is_busy = true;
    t.fill();
    t.group.run_for(duration);
    REQUIRE(taken() == before);
    t.text[t.leader].is_busy = false;
    CHECK(t.group.run_until([&] { return taken() > before; }, retried_within));
  };
  fail_for(20s, 30s);
  fail_for(0s, 3s);
}

}  // namespace raft::replica::snapshot_cadence_cases
