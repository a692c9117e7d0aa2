// Snapshots between whole replicas: beside the log, beside heartbeats, and where there is no room.
#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <memory>
#include <vector>

#include "storage/keys.hpp"
#include "tests/libraft/replica/hand_group.hpp"

namespace raft::replica::snapshot_flow_cases {
namespace {

using namespace raft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;

TunedOptions short_log() {
  TunedOptions options;
  options.retention.trailing_entries = 0;
  options.retention.snapshot_log_bytes = 1;
  options.retention.snapshot_log_entries = 5;
  return options;
}

/// Three nodes, one of which is behind the beginning of the leader's log.
struct Behind {
  explicit Behind(const TunedOptions& options, std::size_t padding = 0)
      : group(3, options,
              [this, padding](NodeId) {
                return std::make_unique<VolatileRegister>(witness, MachineTraits{false, padding});
              }),
        leader(group.leader()),
        behind(group.follower()) {
    group.isolate(behind);
    propose(20);
    group.run_for(seconds(1));
    REQUIRE(core().log().base().last.index > Index{10});
  }

  void propose(int count) {
    for (int i = 0; i < count; ++i) group.propose(++proposed);
  }
  const core::Core& core() { return group.replica(leader).core(); }
  const core::Progress& peer() { return core().leader_state()->peers.at(behind); }
  Status status(NodeId id) { return group.replica(id).status(); }
  bool is_caught_up() {
    return group.replica(behind).core().log().last_index() == core().log().last_index() &&
           status(behind).applied == status(leader).applied;
  }

  NoWitness witness;
  HandGroup group;
  const NodeId leader;
  const NodeId behind;
  std::uint64_t proposed = 0;
};

/// The same with durable machines, which write a snapshot only for a peer.
struct DurableBehind {
  explicit DurableBehind(const TunedOptions& options, std::size_t padding = 0)
      : group(3, options,
              [this, padding](NodeId id) {
                return std::make_unique<DurableRegister>(witness, MachineTraits{false, padding},
                                                         stores[id]);
              }),
        leader(group.leader()),
        behind(group.follower()) {
    group.connect();
    group.isolate(behind);
    write_and_compact();
  }

  void write_and_compact() {
    const Index last = status(leader).last_index;
    for (int i = 0; i < 10; ++i) group.propose(++proposed);
    stores[leader].flush();
    group.run_for(seconds(1));
    REQUIRE(status(leader).first_index > last.next());
  }
  Status status(NodeId id) { return group.replica(id).status(); }
  Replication peer() { return status(leader).member(behind).replication.value(); }
  std::uint64_t copies() { return status(leader).counters.snapshots_taken; }
  bool catches_up_within(Duration time) {
    return group.run_until([&] { return status(behind).applied == status(leader).applied; }, time);
  }
  NodeId other() const { return NodeId{1 + 2 + 3 - leader.value - behind.value}; }
  void lose_chunks() {
    group.loses = [](const ServiceMessage& message) {
      return std::holds_alternative<ChunkRequest>(message.body);
    };
  }
  bool copies_within(Duration time) {
    const std::uint64_t before = copies();
    return group.run_until([&] { return copies() > before; }, time);
  }
  void set_free_bytes(std::uint64_t bytes) {
    group.node(behind).disk.faults().set_free_bytes(bytes);
  }

  NoWitness witness;
  std::map<NodeId, RegisterStore> stores;
  HandGroup group;
  const NodeId leader;
  const NodeId behind;
  std::uint64_t proposed = 0;
};

}  // namespace

TEST_CASE("a snapshot that arrived is counted as sent and as installed", "[replica][snapshot]") {
  Behind nodes(short_log());
  CHECK(nodes.status(nodes.leader).counters.snapshots_sent == 0);
  nodes.group.heal();
  REQUIRE(nodes.group.run_until([&] { return nodes.is_caught_up(); }));
  nodes.group.run_for(milliseconds(100));
  CHECK(nodes.status(nodes.leader).counters.snapshots_sent == 1);
  CHECK(nodes.status(nodes.behind).counters.snapshots_installed == 1);
}

// A receiver that hears no heartbeat while its chunks come in campaigns, and the leader that is
// about to save it is gone.
TEST_CASE("SN-16 heartbeats flow while a snapshot of many chunks is on its way",
          "[SN-16][replica][snapshot]") {
  Behind nodes(short_log(), std::size_t{10} << 20);
  HandNode& receiver = nodes.group.node(nodes.behind);
  const Term term = nodes.core().term();
  const std::uint64_t campaigns = nodes.status(nodes.behind).counters.elections_started;
  nodes.group.hold_jobs(nodes.behind);
  nodes.group.heal();
  REQUIRE(nodes.group.run_until([&] { return nodes.peer().offered.has_value(); }));
  int steps_with_bytes = 0;
  const auto is_installed = [&] {
    return nodes.status(nodes.behind).counters.snapshots_installed > 0;
  };
  for (int step = 0; step < 500 && !is_installed(); ++step) {
    nodes.group.run_for(milliseconds(20));
    if (!receiver.worker.waiting.empty()) receiver.worker.run_one();
    const Status status = nodes.status(nodes.behind);
    if (status.receiving_bytes > 0) ++steps_with_bytes;
    REQUIRE(status.since_leader_contact <= milliseconds(80));
  }
  REQUIRE(is_installed());
  CHECK(steps_with_bytes > 35);
  CHECK(nodes.core().term() == term);
  CHECK(nodes.status(nodes.behind).counters.elections_started == campaigns);
  nodes.group.release_jobs();
  CHECK(nodes.group.run_until([&] { return nodes.is_caught_up(); }));
}

// A follower that never finishes would keep all of the log that came meanwhile, until the leader's
// disk is full.
TEST_CASE("a transfer that holds too much of the log back is given up and tried again",
          "[replica][snapshot]") {
  TunedOptions options = short_log();
  options.retention.log_hold_bytes_max = 4'000;
  Behind nodes(options);
  nodes.group.hold_jobs(nodes.behind);
  nodes.group.heal();
  REQUIRE(nodes.group.run_until([&] { return nodes.peer().offered.has_value(); }));
  const Index offered = nodes.peer().offered->meta.last.index;
  nodes.propose(10);
  nodes.group.run_for(milliseconds(300));
  // Little is held back, for which the transfer is let go on.
  CHECK(nodes.peer().snapshot.failures() == 0);
  CHECK(nodes.core().log().base().last.index <= offered);
  nodes.propose(60);
  REQUIRE(nodes.group.run_until([&] { return nodes.peer().snapshot.failures() == 1; }, seconds(1)));
  REQUIRE(nodes.group.run_until([&] { return nodes.core().log().base().last.index > offered; },
                                seconds(1)));
  CHECK(core::compaction_limit(nodes.core()) > offered);
  nodes.group.release_jobs();
  REQUIRE(nodes.group.run_until([&] { return nodes.is_caught_up(); }));
  CHECK(nodes.peer().snapshot.failures() == 0);
  nodes.group.run_for(milliseconds(100));
  CHECK(nodes.status(nodes.leader).counters.snapshots_sent == 1);
}

// Would fill the disk with a file that can never be finished, and take the log's room for it; or
// offer, decline and offer again as fast as the network goes.
TEST_CASE("a follower without room declines, is asked less and less, and catches up in the end",
          "[replica][snapshot][space]") {
  Behind nodes(short_log());
  sim::Disk& disk = nodes.group.node(nodes.behind).disk;
  sim::DiskFaults& faults = disk.faults();
  const auto files_before = disk.files().list();
  REQUIRE(files_before);
  faults.set_free_bytes(1'000);
  nodes.group.heal();
  nodes.group.run_for(seconds(20));
  CHECK(nodes.peer().snapshot.failures() >= 4);
  CHECK(nodes.peer().snapshot.failures() <= 6);
  CHECK(nodes.group.leader() == nodes.leader);
  CHECK(*disk.files().list() == *files_before);
  CHECK_FALSE(nodes.group.replica(nodes.behind).failure());
  faults.set_free_bytes(~std::uint64_t{0});
  CHECK(nodes.group.run_until([&] { return nodes.is_caught_up(); }, seconds(20)));
}

TEST_CASE("a leader copies its store once for a follower without room",
          "[replica][snapshot][space]") {
  DurableBehind nodes(short_log());
  nodes.set_free_bytes(storage::low_space_bytes);  // Enough for the log, but for no snapshot.
  nodes.group.heal();
  const bool is_idle = GENERATE(true, false);
  for (int round = 0; round < 6; ++round) {
    nodes.group.run_for(seconds(10));
    if (!is_idle) nodes.write_and_compact();
  }
  CHECK(nodes.copies() == 1);
  CHECK(nodes.peer().snapshot_failed);
  CHECK(nodes.status(nodes.leader).member(nodes.behind).state == MemberState::storage_full);
  CHECK_THAT(nodes.status(nodes.behind).shortage.value().detail, Catch::Contains("snapshot"));

  nodes.set_free_bytes(storage::plenty_bytes);
  CHECK(nodes.catches_up_within(seconds(18)));
  nodes.group.run_for(seconds(1));
  CHECK_FALSE(nodes.peer().snapshot_failed);
  CHECK_FALSE(nodes.status(nodes.behind).shortage);
}

// The follower waits for room for the file that it has declined, which may never come.
TEST_CASE("a follower without room is tried now and then", "[replica][snapshot][space]") {
  DurableBehind nodes(short_log());
  nodes.set_free_bytes(storage::low_space_bytes);
  nodes.group.heal();
  nodes.group.run_for(std::chrono::minutes(6));
  CHECK(nodes.copies() == 2);
}

TEST_CASE("a leader copies its store ever more rarely while transfers fail",
          "[replica][snapshot]") {
  TunedOptions options = short_log();
  options.tuning.snapshot_patience = seconds(2);
  DurableBehind nodes(options, std::size_t{16} << 20);
  nodes.lose_chunks();
  nodes.group.heal();
  nodes.group.run_for(seconds(200));
  CHECK(nodes.copies() == 6);
  CHECK(nodes.peer().snapshot_failed);
  nodes.group.loses = {};
  CHECK(nodes.catches_up_within(seconds(300)));
}

// The earlier copies may have failed on the leader's own disk.
TEST_CASE("a leader that gains space copies its store again soon", "[replica][snapshot][space]") {
  TunedOptions options = short_log();
  options.tuning.snapshot_patience = seconds(2);
  DurableBehind nodes(options, std::size_t{16} << 20);
  std::uint64_t& free = nodes.group.node(nodes.leader).storage.disk.free;
  free = 2 * storage::low_space_bytes;
  nodes.lose_chunks();
  nodes.group.heal();
  for (int copies = 0; copies < 6; ++copies) REQUIRE(nodes.copies_within(seconds(120)));
  nodes.group.run_for(seconds(3));  // The transfer fails, and a long pause begins.
  nodes.group.loses = {};
  const bool gains_space = GENERATE(true, false);
  if (gains_space) free *= 2;
  CHECK(nodes.catches_up_within(seconds(20)) == gains_space);
}

TEST_CASE("a follower that the majority comes to need gets its snapshot at once",
          "[replica][snapshot][pause]") {
  TunedOptions options = short_log();
  options.tuning.snapshot_patience = seconds(2);
  DurableBehind nodes(options, std::size_t{4} << 20);
  nodes.lose_chunks();
  nodes.group.heal();
  for (int copies = 0; copies < 6; ++copies) REQUIRE(nodes.copies_within(seconds(60)));
  nodes.group.run_for(seconds(3));
  nodes.group.loses = {};
  SECTION("the other follower is silent") { nodes.group.isolate(nodes.other()); }
  SECTION("the other follower is being removed") {
    MembershipChange change;
    change.remove = {nodes.other()};
    change.force = true;
    nodes.group.replica(nodes.leader).change_membership(change, [](const Result<void>&) {});
  }
  CHECK(nodes.catches_up_within(seconds(1)));
}

// The state may have shrunk since the follower declined it.
TEST_CASE("a needed follower without room is tried at once, and then every 30 s",
          "[replica][snapshot][pause]") {
  TunedOptions options = short_log();
  options.timing.election_timeout = milliseconds(GENERATE(500, 2000));
  DurableBehind nodes(options);
  nodes.set_free_bytes(storage::low_space_bytes);
  nodes.group.heal();
  nodes.group.run_for(seconds(70));
  SECTION("the other follower is silent") { nodes.group.isolate(nodes.other()); }
  SECTION("the membership stays joint") {
    MembershipChange change;
    change.remove = {nodes.other()};
    change.force = true;
    nodes.group.replica(nodes.leader).change_membership(change, [](const Result<void>&) {});
  }
  REQUIRE(nodes.copies_within(options.timing.election_timeout + milliseconds(200)));
  for (int copies = 0; copies < 4; ++copies) REQUIRE(nodes.copies_within(seconds(30)));
}

TEST_CASE("a follower with room is tried every two minutes", "[replica][snapshot][pause]") {
  TunedOptions options = short_log();
  options.tuning.snapshot_patience = seconds(2);
  DurableBehind nodes(options, std::size_t{16} << 20);
  nodes.lose_chunks();
  nodes.group.heal();
  for (int copies = 0; copies < 8; ++copies) REQUIRE(nodes.copies_within(seconds(120)));
}

// The leader's disk is so slow that a copy takes much longer than its size suggests.
TEST_CASE("a leader spends at most a tenth of its time on copies for a follower that it can spare",
          "[replica][snapshot][pause]") {
  TunedOptions options = short_log();
  options.tuning.snapshot_patience = seconds(2);
  DurableBehind nodes(options, std::size_t{16} << 20);
  GENERATE(true, false) ? nodes.lose_chunks() : nodes.set_free_bytes(storage::low_space_bytes);
  nodes.group.heal();
  nodes.group.run_for(seconds(150));
  const auto& peer =
      nodes.group.replica(nodes.leader).core().leader_state()->peers.at(nodes.behind);
  const auto is_copying = [&] {
    return peer.state == core::Progress::State::snapshot && !peer.offered;
  };
  const Duration copy_time = seconds(20);
  nodes.group.hold_jobs(nodes.leader);
  REQUIRE(nodes.group.run_until(is_copying, seconds(300)));
  nodes.group.run_for(copy_time);
  nodes.group.release_jobs();
  REQUIRE(nodes.copies_within(seconds(1)));
  CHECK_FALSE(nodes.copies_within(9 * copy_time));
}

TEST_CASE("copies for a needed follower that stays full do not pile up",
          "[replica][snapshot][pause]") {
  DurableBehind nodes(short_log());
  nodes.set_free_bytes(storage::low_space_bytes);
  nodes.group.heal();
  const sim::SimulatedFiles& files = nodes.group.node(nodes.leader).disk.files();
  for (int round = 0; round < 4; ++round) {
    nodes.write_and_compact();  // The next file has another name.
    nodes.group.isolate(nodes.other());
    REQUIRE_FALSE(nodes.group.run_until([&] { return files.names().size() > 1; }, seconds(60)));
    REQUIRE(nodes.group.run_until([&] { return files.names().empty(); }, seconds(1)));
    nodes.group.heal();
  }
  CHECK(nodes.copies() <= 4 * 60 / 10);
}

TEST_CASE("a follower that gets room has its snapshot with the next offer",
          "[replica][snapshot][pause]") {
  DurableBehind nodes(short_log());
  nodes.set_free_bytes(storage::low_space_bytes);
  nodes.group.heal();
  nodes.group.run_for(seconds(1));
  if (GENERATE(true, false)) nodes.group.isolate(nodes.other());
  nodes.group.run_for(seconds(GENERATE(40, 45, 50, 270)));
  nodes.set_free_bytes(storage::plenty_bytes);
  CHECK(nodes.catches_up_within(seconds(18)));
}

TEST_CASE("a needed follower waits for a fresh snapshot no longer if the state is large",
          "[replica][snapshot][pause]") {
  TunedOptions options;
  options.retention.trailing_entries = 0;
  options.tuning.snapshot_patience = seconds(2);
  NoWitness witness;
  HandGroup group(3, options, [&](NodeId) {
    return std::make_unique<VolatileRegister>(witness, MachineTraits{false, std::size_t{16} << 20});
  });
  const NodeId leader = group.leader();
  const NodeId behind = group.follower();
  group.isolate(behind);
  group.propose(1);
  group.replica(leader).take_snapshot([](const Result<void>&) {});
  group.run_for(seconds(1));
  for (std::uint64_t number = 2; number < 8; ++number) {
    Command command;
    command.bytes = encode(Operation{number, "k", std::string(500'000, 'v')});
    group.replica(leader).propose(command, never, [](const Result<Applied>&) {});
  }
  group.run_for(seconds(1));
  group.hold_jobs(leader);
  group.reconnect();
  group.run_for(seconds(1));
  const bool is_needed = GENERATE(true, false);
  if (is_needed) group.isolate(NodeId{1 + 2 + 3 - leader.value - behind.value});
  group.run_for(milliseconds(1500));
  CHECK(group.replica(leader).core().leader_state()->peers.at(behind).offered.has_value() ==
        is_needed);
}

// Until then the follower reports a shortage, for which a leader that needs it refuses writes.
TEST_CASE("a restore without space is repeated within 30 s", "[replica][snapshot][pause]") {
  DurableBehind nodes(short_log());
  nodes.stores[nodes.behind].set_full(true);
  nodes.group.heal();
  nodes.group.run_for(seconds(70));
  REQUIRE(nodes.group.replica(nodes.behind).core().apply_queue().is_restoring());
  nodes.stores[nodes.behind].set_full(false);
  CHECK(nodes.catches_up_within(seconds(30)));
}

TEST_CASE("a comparison does not wait for a follower without room", "[replica][snapshot][space]") {
  TunedOptions options = short_log();
  options.integrity.compare = true;
  DurableBehind nodes(options);
  nodes.set_free_bytes(storage::low_space_bytes);
  nodes.group.heal();
  nodes.group.run_for(seconds(1));
  const HandGroup::Told told = HandGroup::nobody();
  nodes.group.replica(nodes.leader).compare(HandGroup::tell(told));
  REQUIRE(nodes.group.run_until([&] { return told->has_value(); }, seconds(2)));
  REQUIRE(told->value());
  CHECK(nodes.status(nodes.leader).comparison.value().absent == std::vector{nodes.behind});
}

// Would write all snapshots at the same moment, on what may be one disk.
TEST_CASE("replicas write their snapshots at different entries", "[replica][snapshot]") {
  NoWitness witness;
  TunedOptions options;
  options.retention.snapshot_log_entries = 40;
  HandGroup group(3, options, [&](NodeId) {
    return std::make_unique<VolatileRegister>(witness, MachineTraits{});
  });
  std::map<NodeId, std::uint64_t> taken;
  int together = 0;
  for (std::uint64_t number = 1; number <= 250; ++number) {
    group.propose(number);
    group.run_for(milliseconds(100));
    int now = 0;
    for (const NodeId id : group.ids()) {
      const std::uint64_t count = group.replica(id).status().counters.snapshots_taken;
      if (std::exchange(taken[id], count) != count) ++now;
    }
    if (now > 1) ++together;
  }
  CHECK(together <= 2);  // By chance, of about fifteen.
  for (const NodeId id : group.ids()) CHECK((taken[id] >= 250 / 61 && taken[id] <= 250 / 40));
}

TEST_CASE("a snapshot on request covers all that was applied at the call", "[replica][snapshot]") {
  Behind nodes(short_log());
  HandGroup& group = nodes.group;
  group.heal();
  REQUIRE(group.run_until([&] { return nodes.is_caught_up(); }));
  const NodeId id = GENERATE(true, false) ? nodes.leader : nodes.behind;
  HandNode& node = group.node(id);
  nodes.propose(1);
  group.hold_jobs(id);
  SECTION("while an earlier request is served") {
    REQUIRE(group.run_until([&] { return nodes.is_caught_up(); }));
    node.replica->take_snapshot([](const Result<void>&) {});
  }
  SECTION("while one is written because the log is long") {
    nodes.propose(20);
    REQUIRE(group.run_until([&] { return !node.worker.waiting.empty(); }));
  }
  nodes.propose(1);
  REQUIRE(group.run_until([&] { return nodes.is_caught_up(); }));
  const Index applied = nodes.status(id).applied;
  std::optional<Index> covered;
  node.replica->take_snapshot([&](const Result<void>& result) {
    REQUIRE(result);
    covered = node.files.newest([](EntryId) { return true; }, {}).value()->index;
  });
  group.release_jobs();
  REQUIRE(group.run_until([&] { return covered.has_value(); }));
  CHECK(covered == applied);
}

// A transfer that finds too little space removes its file, from which the machine is restored.
TEST_CASE("an offer in the turn in which its snapshot is installed begins no transfer",
          "[replica][snapshot]") {
  Behind nodes(short_log());
  HandNode& node = nodes.group.node(nodes.behind);
  nodes.group.hold_jobs(node.id);
  nodes.group.heal();
  const auto has_all = [&] {
    const Status status = nodes.status(node.id);
    return status.receiving_bytes > 0 && status.receiving_bytes == status.receiving_bytes_total;
  };
  REQUIRE(nodes.group.run_until([&] {
    while (!node.worker.waiting.empty() && !has_all()) node.worker.run_one();
    return has_all();
  }));
  SnapshotOffer again{{}, *nodes.peer().offered};
  again.mark.session = {nodes.peer().session.value + 1};
  node.replica->receive({nodes.leader, node.id, nodes.core().term(), again});
  node.worker.run_all();
  node.replica->pump();
  REQUIRE(node.replica->core().apply_queue().is_restoring());
  CHECK(nodes.status(node.id).receiving_bytes_total == 0);
  nodes.group.release_jobs();
  CHECK(nodes.group.run_until([&] { return nodes.is_caught_up(); }));
}

TEST_CASE("a failed read of entries that a snapshot has replaced does no harm",
          "[replica][snapshot]") {
  NoWitness witness;
  TunedOptions options = short_log();
  options.retention.snapshot_log_bytes = 1 << 20;
  const auto machine = [&](NodeId) {
    return std::make_unique<VolatileRegister>(witness, MachineTraits{false, 0});
  };
  HandGroup group(3, options, machine);
  const NodeId behind = group.follower();
  HandNode& node = group.node(behind);
  group.isolate(behind);
  group.hold_jobs(behind);
  group.restart(behind, options, machine(behind));
  group.settle();
  // The read of the committed entries, which a slow worker begins only after the snapshot.
  REQUIRE(node.worker.waiting.size() == 1);
  auto late = std::exchange(node.worker.waiting, {});
  group.release_jobs();
  for (std::uint64_t number = 1; number <= 20; ++number) group.propose(number);
  group.run_for(seconds(1));
  group.heal();
  REQUIRE(
      group.run_until([&] { return node.replica->status().counters.snapshots_installed == 1; }));

  node.storage.unreadable =
      Error{GENERATE(Errc::storage_failed, Errc::corrupt, Errc::storage_full), "no read"};
  node.worker.waiting.push_back(std::move(late.front()));
  group.propose(21);
  group.run_for(seconds(1));
  CHECK_FALSE(node.replica->failure());
  CHECK(node.replica->status().applied == group.replica(group.leader()).status().applied);
}

// Catches a leader that offers the same corrupt file for ever, while it seems healthy.
TEST_CASE("a leader replaces a snapshot that has become corrupt", "[replica][snapshot][rot]") {
  Behind nodes(short_log());
  sim::SimulatedFiles& files = nodes.group.node(nodes.leader).disk.files();
  const std::string name = files.names().at(0);
  const std::size_t bits = 8 * files.look_at(name)->size();
  SECTION("in its head") { files.rot(name, 3); }
  SECTION("in its middle") { files.rot(name, bits / 2); }
  SECTION("in its checksum") { files.rot(name, bits - 1); }
  SECTION("it is gone") { REQUIRE(files.remove(name)); }
  nodes.group.heal();
  CHECK(nodes.group.run_until([&] { return nodes.is_caught_up(); }));
  CHECK(nodes.group.leader() == nodes.leader);
  CHECK(storage::verify_snapshot(files, files.names().at(0)));
}

// A leader otherwise verifies its file at most once a minute.
TEST_CASE("a leader replaces a corrupt snapshot promptly, also the second time",
          "[replica][snapshot][rot]") {
  Behind nodes(short_log());
  sim::SimulatedFiles& files = nodes.group.node(nodes.leader).disk.files();
  for (int times = 0; times < 2; ++times) {
    for (const std::string& name : files.names()) files.rot(name, 4 * files.look_at(name)->size());
    nodes.group.reconnect();
    REQUIRE(nodes.group.run_until([&] { return nodes.is_caught_up(); }, seconds(20)));
    nodes.group.isolate(nodes.behind);
    nodes.propose(20);
    nodes.group.run_for(seconds(1));
  }
}

TEST_CASE("a leader replaces corrupt old entries by a snapshot", "[replica][snapshot][rot]") {
  NoWitness witness;
  std::map<NodeId, RegisterStore> stores;
  const bool is_durable = GENERATE(false, true);
  TunedOptions options;
  options.limits.log_cache_bytes = 0;
  HandGroup group(3, options, [&](NodeId id) -> std::unique_ptr<StateMachine> {
    const MachineTraits traits{false, 0};
    if (is_durable) return std::make_unique<DurableRegister>(witness, traits, stores[id]);
    return std::make_unique<VolatileRegister>(witness, traits);
  });
  const NodeId leader = group.leader();
  const NodeId behind = group.follower();
  group.isolate(behind);
  for (std::uint64_t number = 1; number <= 20; ++number) group.propose(number);
  HandNode& node = group.node(leader);
  node.disk.engine().rot(storage::entry_key(history_group, Index{10}), 100);
  group.heal();
  CHECK(group.run_until([&] {
    if (is_durable && static_cast<DurableRegister&>(*node.machine).take_flush_wanted()) {
      stores[leader].flush();
    }
    return group.replica(behind).status().applied == group.replica(leader).status().applied;
  }));
  CHECK(group.replica(behind).status().counters.snapshots_installed == 1);
  CHECK(storage::LogStore(node.disk.engine(), history_group).recover());
}

}  // namespace raft::replica::snapshot_flow_cases
