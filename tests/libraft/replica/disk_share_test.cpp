// A node's disk as one budget: which logs are shortened, and what may be written for that.
#include "replica/snapshots/disk_share.hpp"

#include <catch2/catch.hpp>
#include <memory>

#include "tests/libraft/replica/hand_group.hpp"
#include "tests/libraft/replica/texts.hpp"

namespace raft::replica::disk_share_cases {
namespace {

using namespace raft::test;
using std::chrono::seconds;

constexpr std::uint64_t mib = 1 << 20;
constexpr std::uint64_t needed = storage::low_space_bytes;

/// Three groups of one node.
struct Shares {
  void update(std::uint64_t free) {
    storage.disk.free = free;
    large.update(90 * mib, false, driver.time);
    other.update(60 * mib, false, driver.time);
    small.update(1 * mib, false, driver.time);
  }

  sim::Disk disk;
  HandStorage storage{disk.engine(), history_group};
  HandDriver driver;
  DiskShare large{storage, driver};
  DiskShare other{storage, driver};
  DiskShare small{storage, driver};
};

/// A state of a fixed size that counts its captures.
struct Ballast final : MemoryMachine {
  Ballast(std::size_t size, int& count) : bytes(size), captures(count) {}
  Bytes apply(const AppliedEntry&) override { return {}; }
  Bytes save() const override {
    ++captures;
    return Bytes(bytes, 's');
  }
  void load(const Bytes&) override {}

  const std::size_t bytes;
  int& captures;
};

/// Three replicas with default options.
struct Filled {
  explicit Filled(std::size_t state_bytes = 1)
      : group(3, {}, [this, state_bytes](NodeId) {
          return std::make_unique<Ballast>(state_bytes, captures);
        }) {
    group.connect();
  }

  /// Adds a MiB to the logs.
  void write() {
    for (int count = 0; count < 16; ++count) {
      Command command;
      command.bytes = Bytes(mib / 16, 'v');
      group.replica(leader).propose(std::move(command), never, [](const Result<Applied>&) {});
      group.settle();
    }
  }
  void set_free(NodeId id, std::uint64_t bytes) { group.node(id).storage.disk.free = bytes; }
  Status status(NodeId id) { return group.replica(id).status(); }
  std::uint64_t entries(NodeId id) {
    return status(id).last_index.value + 1 - status(id).first_index.value;
  }

  int captures = 0;
  HandGroup group;
  const NodeId leader = group.leader();
  const NodeId follower = group.follower();
};

}  // namespace

TEST_CASE("logs are shortened when they take more than half of their room", "[replica][space]") {
  Shares node;
  node.update(needed + 151 * mib);
  CHECK_FALSE(node.large.log_target());
  node.update(needed + 149 * mib);
  CHECK(node.large.log_target() == 25 * mib);
  CHECK(node.other.log_target() == 25 * mib);
  CHECK_FALSE(node.small.log_target());
  node.update(needed - 151 * mib);
  CHECK(node.small.log_target() == 0U);
}

// Catches groups that each see room for a snapshot, and fill the disk together.
TEST_CASE("early snapshots share half of a short disk", "[replica][space]") {
  Shares node;
  node.update(200 * mib);
  Instant& now = node.driver.time;
  CHECK(node.large.begin_write(0, 150 * mib, now) == 100 * mib);
  CHECK_FALSE(node.other.begin_write(0, 60 * mib, now));
  node.large.wrote(50 * mib);
  CHECK_FALSE(node.other.begin_write(0, 60 * mib, now));
  CHECK(node.small.begin_write(0, mib, now) == mib);
  now += seconds(1);
  node.update(150 * mib);
  CHECK(node.other.begin_write(0, 60 * mib, now) == 60 * mib);
}

TEST_CASE("an early snapshot does not make the disk short", "[replica][space]") {
  Shares node;
  node.update(needed + 30 * mib);
  CHECK_FALSE(node.large.begin_write(40 * mib, 90 * mib, node.driver.time));
  CHECK(node.large.begin_write(20 * mib, 90 * mib, node.driver.time) == 30 * mib);
}

TEST_CASE("early snapshots that do not help become rare", "[replica][space]") {
  Shares node;
  int begun = 0;
  for (int second = 0; second < 120; ++second, node.driver.time += seconds(1)) {
    node.update(200 * mib);
    if (node.large.begin_write(0, mib, node.driver.time)) ++begun;
  }
  CHECK(begun == 8);  // The pause doubles from 1 s to 30 s.
}

TEST_CASE("a replica whose log fills the disk takes a snapshot and drops its tail",
          "[replica][space]") {
  Filled nodes;
  nodes.write();
  const NodeId id = GENERATE(true, false) ? nodes.leader : nodes.follower;
  const bool is_short = GENERATE(true, false);
  nodes.set_free(id, is_short ? needed - mib : needed + mib / 2);
  nodes.group.run_for(seconds(1));
  CHECK(nodes.status(id).counters.snapshots_taken == 1);
  CHECK(nodes.entries(id) <= (is_short ? 0U : 6U));
}

TEST_CASE("a durable machine whose log fills the disk is flushed", "[replica][space]") {
  NoWitness witness;
  RegisterStore store;
  store.on_call = [&](std::string_view call) {
    if (call == "request_durable") store.flush();
  };
  HandGroup group(1, {}, [&](NodeId) {
    return std::make_unique<DurableRegister>(witness, MachineTraits{false, 0}, store);
  });
  for (std::uint64_t number = 1; number <= 10; ++number) group.propose(number);
  group.run_for(seconds(1));
  const Status before = group.replica(NodeId{1}).status();
  REQUIRE(store.durable_index() == Index{});
  group.node(NodeId{1}).storage.disk.free = needed - 100;
  group.run_for(seconds(1));
  CHECK(store.durable_index().value == before.last_index.value);
  CHECK(group.replica(NodeId{1}).status().first_index.value == before.last_index.value + 1);
}

TEST_CASE("a flush that a full store has dropped is requested again", "[replica][space]") {
  NoWitness witness;
  RegisterStore store;
  store.on_call = [&](std::string_view call) {
    if (call == "request_durable" && !store.is_full()) store.flush();
  };
  TunedOptions options;
  options.retention.snapshot_log_entries = 5;
  HandGroup group(1, options, [&](NodeId) {
    return std::make_unique<DurableRegister>(witness, MachineTraits{false, 0}, store);
  });
  replica::Replica& only = group.replica(group.leader());
  const auto write = [&] {
    only.propose({{}, 0, "c"}, replica::never, [](const Result<Applied>&) {});
    group.settle();
  };
  for (int count = 0; count < 10; ++count) write();
  store.set_full(true);
  write();
  group.run_for(seconds(1));
  REQUIRE(store.durable_index() == Index{});
  store.set_full(false);
  group.run_for(seconds(2));
  CHECK(store.durable_index() == only.status().applied);
}

// A follower with a short disk can catch up by entries, but not by a snapshot.
TEST_CASE("a log stays if the disk would be short without it too", "[replica][space]") {
  Filled nodes;
  nodes.write();
  nodes.set_free(nodes.follower, needed - 3 * mib);
  nodes.group.run_for(seconds(5));
  CHECK(nodes.status(nodes.follower).first_index == Index{1});
  CHECK(nodes.status(nodes.follower).counters.snapshots_taken == 0);
}

TEST_CASE("a leader keeps the entries that a live follower lacks", "[replica][space]") {
  Filled nodes;
  nodes.write();
  const Index had = nodes.status(nodes.follower).last_index;
  nodes.group.node(nodes.follower).storage.is_slow = true;
  nodes.write();
  nodes.set_free(nodes.leader, needed - 2 * mib);
  nodes.group.run_for(std::chrono::milliseconds(300));
  CHECK(nodes.status(nodes.leader).first_index == had.next());
  nodes.group.node(nodes.follower).storage.confirm_all();
  nodes.group.run_for(std::chrono::milliseconds(300));
  CHECK(nodes.status(nodes.leader).first_index > had.next());
}

// Catches a restart that strands a member whose disk has no room for a snapshot.
TEST_CASE("the entries that an absent member lacks stay for five minutes", "[replica][space]") {
  Filled nodes;
  const Index had = nodes.status(nodes.follower).last_index;
  std::vector<NodeId> others = nodes.group.ids();
  std::erase(others, nodes.follower);
  nodes.group.isolate(nodes.follower);
  for (const NodeId id : others) nodes.group.replica(id).peer_lost(nodes.follower);
  nodes.write();
  for (const NodeId id : others) nodes.set_free(id, needed + mib / 2);
  nodes.group.run_for(seconds(290));
  for (const NodeId id : others) CHECK(nodes.status(id).first_index <= had.next());
  nodes.group.run_for(seconds(20));
  for (const NodeId id : others) CHECK(nodes.status(id).first_index > had.next());
}

TEST_CASE("a snapshot that would take more space than it frees is given up", "[replica][space]") {
  Filled nodes(2 * mib);
  nodes.write();
  nodes.set_free(nodes.follower, needed - mib);
  nodes.group.run_for(seconds(5));
  CHECK(nodes.captures == 1);  // The same state is not tried again.
  CHECK(nodes.status(nodes.follower).counters.snapshots_taken == 0);
  CHECK(nodes.group.node(nodes.follower).disk.files().names().empty());
  CHECK(nodes.status(nodes.follower).first_index == Index{1});

  const HandGroup::Told asked = HandGroup::nobody();
  nodes.group.replica(nodes.follower).take_snapshot(HandGroup::tell(asked));
  nodes.group.settle();
  CHECK(asked->value_or(Errc::timed_out));
}

// Catches a snapshot that takes the log's reserve at a quota, so that the log never writes again.
TEST_CASE("while the log waits for space, a snapshot must not outgrow the last one",
          "[replica][space]") {
  const bool has_last_one = GENERATE(false, true);
  const bool log_waits = GENERATE(false, true);
  Filled nodes(10 * mib);
  const auto take_snapshot = [&](bool is_full) {
    nodes.write();
    nodes.group.node(nodes.follower).storage.full = is_full;
    const HandGroup::Told asked = HandGroup::nobody();
    nodes.group.replica(nodes.follower).take_snapshot(HandGroup::tell(asked));
    nodes.group.settle();
    return asked->value_or(Errc::timed_out);
  };
  if (has_last_one) REQUIRE(take_snapshot(false));
  const Result<void> taken = take_snapshot(log_waits);
  REQUIRE(taken.has_value() == (has_last_one || !log_waits));
  CHECK(nodes.group.node(nodes.follower).disk.files().names().size() == (taken ? 1U : 0U));
  if (!taken) CHECK(taken.code() == Errc::storage_full);
}

TEST_CASE("a durable machine's snapshot for a peer is written while the log waits for space",
          "[replica][space]") {
  TunedOptions options = texts::checked();
  options.tuning.snapshot_chunk_bytes = 1;
  texts::Texts t(true, options);
  t.take_down(t.third);
  t.fill();
  for (const NodeId id : {t.leader, t.follower}) t.group.node(id).storage.full = true;
  t.group.heal();
  t.restart(t.third);
  CHECK(t.group.run_until([&] { return t.text[t.third].content == t.expected; }));
}

}  // namespace raft::replica::disk_share_cases
