// A state machine that never blocks applies a backlog over several turns, so that its thread can
// serve sockets and timers in between. The clock is a number that each command advances.
#include <algorithm>
#include <catch2/catch.hpp>
#include <chrono>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "replica/host/host.hpp"
#include "tests/libraft/replica/hand_group.hpp"
#include "tests/libraft/replica/text_machine.hpp"

namespace raft::test::backlog_cases {

using namespace std::chrono_literals;

constexpr std::size_t backlog = 1000;
constexpr std::size_t one_job = 64;

/// Records the indexes of its commands. It keeps nothing across a restart.
struct TimedMachine final : DurableStateMachine {
  explicit TimedMachine(Instant& time) : clock(time) {}

  Bytes apply(const AppliedEntry& entry) override {
    clock += each;
    applied.push_back(entry.index);
    return {};
  }
  Result<void> commit(Index, std::span<const MetaRecord>) override {
    if (is_full) return Error{Errc::storage_full, "no space"};
    return {};
  }
  std::unique_ptr<SnapshotReader> capture() override { return snapshot_of({}); }
  Result<void> restore(SnapshotReader&, Index, std::span<const MetaRecord>) override { return {}; }
  Result<std::vector<MetaRecord>> load_meta() override { return std::vector<MetaRecord>{}; }
  Index durable_index() const override { return {}; }
  bool has_prior_state() const override { return false; }
  void request_durable(Index) override {}
  bool may_block() const override { return false; }

  Instant& clock;
  Duration each = 1ms;  ///< The most that the guide allows.
  bool is_full = false;
  std::vector<Index> applied;
};

/// The only voter of each of its groups. Its worker runs no job unless a test says so.
struct LoneHost final : replica::IdentityKeeper {
  struct Group {
    Group(LoneHost& node, const GroupOptions& options)
        : machine(node.process.time),
          storage(node.disk.engine(), options.group),
          files(node.disk.files(), options.group),
          hosted(node.host, options,
                 {machine, storage, node.worker, storage.store, node.disk.engine(), files}) {}

    replica::Replica& replica() { return *hosted.replica(); }
    std::uint64_t batches() { return replica().status().counters.batch_entries.count(); }
    void propose(std::size_t count, const Bytes& command = "c") {
      for (std::size_t number = 0; number < count; ++number) {
        replica().propose({{}, 0, command}, replica::never,
                          [this](Result<Applied> result) { replies.push_back(std::move(result)); });
      }
    }

    TimedMachine machine;
    HandStorage storage;
    storage::SnapshotFiles files;
    replica::HostedGroup hosted;
    std::vector<Result<Applied>> replies;
  };

  std::shared_ptr<const storage::Identity> identity() const override { return own; }
  Result<void> change_identity(const std::function<void(storage::Identity&)>& change) override {
    change(*own);
    return {};
  }
  std::optional<Error> final_error() const override { return std::nullopt; }

  /// Starts a group whose log has so many committed commands.
  Group& start(std::size_t commands) {
    GroupOptions options;
    options.group = GroupId{groups.size()};
    PersistWork log;
    log.entries = history(1, commands + 1);
    const Membership alone{{{own->node, own->instance, "n1", Role::voter, false, {}}}, {}};
    log.entries.front() = std::make_shared<const Entry>(
        Entry{Term{1}, Index{1}, {}, std::make_shared<const Membership>(alone)});
    log.hard_state = HardState{Term{1}, own->node, log.entries.back()->index, Duration{0}};
    HandStorage earlier(disk.engine(), options.group);
    REQUIRE(earlier.store.recover());
    earlier.write(log, [](const replica::Storage::Written&) {});
    Group& group = groups.emplace_back(*this, options);
    REQUIRE(group.hosted.open());
    host.take_in(group.hosted);
    return group;
  }

  Group& lead() {
    Group& group = start(0);
    host.tick();
    settle();
    worker.run_all();
    settle();
    REQUIRE(group.replica().core().is_leader());
    return group;
  }

  std::size_t applied() const {
    std::size_t sum = 0;
    for (const Group& group : groups) sum += group.machine.applied.size();
    return sum;
  }

  /// Runs a turn if the host has asked for one.
  bool turn() {
    if (!std::exchange(process.is_woken, false)) return false;
    const std::size_t before = applied();
    host.turn();
    host.run_completions();
    longest_run = std::max(longest_run, applied() - before);
    return true;
  }

  void settle() {
    while (turn()) continue;
  }

  std::shared_ptr<storage::Identity> own = std::make_shared<storage::Identity>(
      storage::Identity{NodeId{1}, {1, 1}, {7, 7}, BootNumber{1}, {}});
  sim::Disk disk;
  HandWorker worker;
  HandProcess process;
  replica::Host host{process, *this, {}};
  std::list<Group> groups;
  std::size_t longest_run = 0;  ///< The most commands that one turn has applied.
};

// After an import, a restarted node would answer nothing for seconds.
TEST_CASE("a restart replays its log in short runs", "[replica][backlog]") {
  LoneHost node;
  LoneHost::Group& group = node.start(backlog);
  std::size_t seen_by_read = 0;
  group.replica().read(
      ReadLevel::stale, replica::never, [&](Index) { seen_by_read = node.applied(); },
      [](const Result<void>&) {});
  node.settle();
  node.worker.run_all();  // It reads the log.
  node.settle();
  CHECK(node.applied() == backlog);
  CHECK(node.longest_run == one_job);
  CHECK(seen_by_read == backlog);
}

// A leader would send no heartbeat until its followers elect another one.
TEST_CASE("a leader applies a backlog in short runs, without a worker, and replies in order",
          "[replica][backlog]") {
  LoneHost node;
  LoneHost::Group& group = node.lead();
  group.propose(backlog);
  node.settle();
  CHECK(node.longest_run == one_job);
  std::vector<Index> answered;
  for (const Result<Applied>& reply : group.replies) {
    if (reply) answered.push_back(reply->id.index);
  }
  CHECK(answered.size() == backlog);
  CHECK(answered == group.machine.applied);
}

// A batch of 128 small keys is such a command.
TEST_CASE("a run of large commands ends soon after its time is up", "[replica][backlog]") {
  LoneHost node;
  LoneHost::Group& group = node.lead();
  group.propose(backlog, Bytes(4096, 'c'));
  node.settle();
  CHECK(node.applied() == backlog);
  CHECK(node.longest_run == 16);  // Two jobs of 32 KiB take 16 ms.
}

// Followers that get no entries cannot show that they are quicker than their leader.
TEST_CASE("a new entry does not wait for a backlog", "[replica][backlog]") {
  LoneHost node;
  LoneHost::Group& group = node.lead();
  group.propose(backlog);
  node.turn();
  const std::uint64_t before = group.batches();
  group.propose(1);
  node.turn();
  CHECK(group.batches() == before + 1);
}

TEST_CASE("a backlog does not delay a change of leader", "[replica][backlog]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  const NodeId follower = group.follower();
  for (const NodeId id : group.ids()) group.node(id).driver.is_out_of_time = true;
  for (int count = 0; count < 2; ++count) {
    group.replica(leader).propose({{}, 0, "c"}, replica::never, [](const Result<Applied>&) {});
    group.settle();
  }
  REQUIRE(group.replica(leader).status().applied < group.replica(leader).core().commit());
  group.replica(leader).transfer_leadership(follower, HandGroup::tell(HandGroup::nobody()));
  group.run_for(100ms);
  const core::Core& successor = group.replica(follower).core();
  REQUIRE(successor.is_leader());
  CHECK(successor.commit() == successor.leader_state()->term_start);
}

TEST_CASE("a leader does not take its backlog for a hang", "[replica][backlog]") {
  HandGroup group(3);
  group.connect();
  const NodeId leader = group.leader();
  group.node(leader).driver.is_out_of_time = true;
  group.replica(leader).propose({{}, 0, "c"}, replica::never, [](const Result<Applied>&) {});
  group.run_for(3 * Timing{}.election_timeout);
  CHECK(group.leader() == leader);
  // It still gives way if it stays much slower than the others.
  group.run_for(3 * Timing{}.election_timeout);
  CHECK(group.leader() != leader);
}

// Each job of the leader takes 64 ms, and its timer runs only after every third one. So the reports
// of its followers are old, and prove them quicker only if they may get well ahead.
TEST_CASE("a busy leader that applies much more slowly than its followers hands over",
          "[replica][backlog]") {
  HandGroup group(3);
  group.connect();
  HandNode& slow = group.node(group.leader());
  slow.driver.has_time_for_one_job = true;
  std::size_t replies = 0;
  std::function<void()> call = [&] {
    slow.replica->propose({{}, 0, "c"}, replica::never, [&](const Result<Applied>& result) {
      if (!result || !slow.replica->core().is_leader()) return;
      ++replies;
      call();
    });
  };
  for (std::size_t caller = 0; caller < 5 * one_job; ++caller) call();
  for (int turn = 0; turn < 150 && slow.replica->core().is_leader(); ++turn) {
    slow.driver.is_out_of_time = false;
    for (const NodeId id : group.ids()) {
      group.node(id).driver.time += 64ms;
      if (id != slow.id || turn % 3 == 0) group.replica(id).tick();
    }
    group.settle();
  }
  CHECK(replies > backlog);
  CHECK_FALSE(slow.replica->core().is_leader());
}

// A turn for each job would only cost time.
TEST_CASE("quick commands are applied in one turn, however many they are", "[replica][backlog]") {
  LoneHost node;
  LoneHost::Group& group = node.lead();
  group.machine.each = 5us;
  group.propose(backlog);
  node.settle();
  CHECK(node.longest_run == backlog);
}

// If each read or tick began a run of its own, many of them would hold the thread again.
TEST_CASE("between two runs, reads see the applied index, and nothing is applied",
          "[replica][backlog]") {
  LoneHost node;
  LoneHost::Group& group = node.lead();
  group.propose(backlog);
  node.turn();
  Index read_at;
  group.replica().read(
      ReadLevel::stale, replica::never, [&](Index) { read_at = group.replica().index_of_read(); },
      [](const Result<void>&) {});
  node.host.tick();
  REQUIRE(node.applied() == one_job);
  CHECK(read_at == group.machine.applied.back());
  CHECK(read_at == group.replica().status().applied);
}

// A limit for each group would grow with their number, and a fixed order would starve the last one.
TEST_CASE("the groups of a node share one run in each turn, and take turns", "[replica][backlog]") {
  LoneHost node;
  for (int groups = 0; groups < 3; ++groups) node.lead();
  for (LoneHost::Group& group : node.groups) group.propose(backlog);
  for (int turns = 0; turns < 6; ++turns) node.turn();
  for (LoneHost::Group& group : node.groups) CHECK(group.machine.applied.size() == 2 * one_job);
  node.settle();
  CHECK(node.applied() == 3 * backlog);
  CHECK(node.longest_run == one_job);
}

// Such a job ends with an error, although it has executed its commands.
TEST_CASE("a state machine that waits for space stages a backlog in short runs",
          "[replica][backlog]") {
  LoneHost node;
  LoneHost::Group& group = node.lead();
  group.machine.is_full = true;
  group.propose(backlog);
  node.settle();
  CHECK(node.applied() == backlog);
  CHECK(node.longest_run == one_job);
}

TEST_CASE("a group that stops or fails between two runs applies no more", "[replica][backlog]") {
  LoneHost node;
  LoneHost::Group& group = node.lead();
  group.propose(backlog);
  node.turn();
  SECTION("it stops") {
    node.host.let_go(group.hosted.id());
    CHECK(group.hosted.phase() == replica::HostedGroup::Phase::closed);
  }
  SECTION("it fails") { group.replica().fail({Errc::storage_failed, "a sync has failed"}); }
  node.settle();
  CHECK(node.applied() == one_job);
  REQUIRE(group.replies.size() == backlog);
  CHECK(group.replies[one_job - 1].has_value());
  CHECK(group.replies[one_job].code() == Errc::unknown_outcome);
}

TEST_CASE("a snapshot replaces the entries that wait for the next run", "[replica][backlog]") {
  GroupOptions options;
  options.retention.trailing_entries = 0;
  options.retention.snapshot_log_bytes = 1;
  options.retention.snapshot_log_entries = 5;
  std::map<NodeId, Text> texts;
  HandGroup group(3, options, [&](NodeId id) { return std::make_unique<VolatileText>(texts[id]); });
  const NodeId leader = group.leader();
  const NodeId follower = group.follower();
  group.node(follower).driver.is_out_of_time = true;
  group.propose(1);
  group.run_for(200ms);
  REQUIRE(group.replica(follower).core().apply_queue().handed_out() >
          group.replica(follower).status().applied);
  group.isolate(follower);
  for (std::uint64_t number = 2; number < 30; ++number) group.propose(number);
  group.run_for(1s);
  group.heal();
  REQUIRE(group.run_until(
      [&] { return group.replica(follower).status().counters.snapshots_installed == 1; }));
  group.node(follower).driver.is_out_of_time = false;
  group.propose(30);
  CHECK(group.run_until([&] { return texts[follower].content == texts[leader].content; }));
}

}  // namespace raft::test::backlog_cases
