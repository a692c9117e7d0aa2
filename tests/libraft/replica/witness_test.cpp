// One wrong state never overwrites a right one, and healing ends or says why not.
#include <catch2/catch.hpp>

#include "tests/libraft/replica/texts.hpp"

namespace raft::test::witness_cases {

using namespace texts;
using Catch::Matchers::Contains;

Result<void> trust(Texts& t, NodeId through, NodeId trusted) {
  const auto told = HandGroup::nobody();
  t.group.replica(through).trust_state(trusted, HandGroup::tell(told));
  return t.await(told);
}

/// The state in the kept snapshot with the highest index.
std::string newest_kept(Texts& t, NodeId id) {
  const storage::FileSystem& folder = t.group.node(id).disk.files();
  const std::string name = t.files(id, ".damaged").back();
  REQUIRE(storage::verify_snapshot(folder, name));
  storage::SnapshotFiles::Contents kept(folder, name,
                                        storage::read_snapshot_head(folder, name).value());
  return read_all(kept).value();
}

/// The leader is wrong, the third node has a copy of that, and only the follower is right.
void spread_wrong_state(Texts& t) {
  t.take_down(t.third);
  t.text[t.leader].content[3] = '?';
  t.fill();
  t.group.heal();
  t.restart(t.third);
  REQUIRE(t.group.run_until([&] { return t.text[t.third].content == t.text[t.leader].content; }));
  t.group.run_for(5s);
}

TEST_CASE("a copy of a wrong state outvotes nobody, until a person decides", "[healing]") {
  Texts t(GENERATE(false, true));
  CHECK(trust(t, t.leader, t.leader).code() == Errc::conflict);
  spread_wrong_state(t);
  CHECK(t.verdict(t.leader) == Verdict::split);  // The copy has asked for that comparison.
  for (const NodeId id : {t.third, t.follower}) {
    t.restart(id);
    CHECK(t.verdict(id) == Verdict::split);
    t.group.run_for(1s);
  }
  const StateComparison again = t.compare(t.follower);
  CHECK(again.verdict == Verdict::split);
  CHECK(again.copies == std::vector{t.third});

  t.take_down(t.follower);
  t.fill();
  CHECK(t.compare(t.leader).verdict == Verdict::split);
  CHECK(trust(t, t.leader, t.follower).code() == Errc::unknown_outcome);
  t.group.heal();
  t.restart(t.follower);
  t.group.run_for(5s);
  CHECK(t.text[t.follower].content == t.expected);

  CHECK(trust(t, t.leader, NodeId{9}).code() == Errc::invalid_argument);
  CHECK(trust(t, GENERATE(true, false) ? t.third : t.follower, t.follower));
  t.group.run_for(30s);
  for (const NodeId id : t.group.ids()) {
    CHECK(t.text[id].content == t.expected);
    CHECK(t.compare(id).verdict == Verdict::equal);
    CHECK(t.files(id, ".split").size() + t.files(id, ".copy").size() == 0);
  }
  CHECK(t.status(t.follower).counters.healings == 0);
}

// Catches "no effect" for a trust that the member may yet answer, and that others then follow.
TEST_CASE("the outcome of trusting a member whose disk stands still is unknown", "[healing]") {
  Texts t(false);
  spread_wrong_state(t);
  t.group.node(t.follower).storage.is_stalled = true;
  CHECK(trust(t, t.leader, t.follower).code() == Errc::unknown_outcome);
}

TEST_CASE("a state in dispute is kept if a snapshot has to replace it", "[healing]") {
  TunedOptions options = checked();
  options.retention.log_hold_bytes_max = 1;
  Texts t(true, options);
  spread_wrong_state(t);
  const std::string right = t.expected;
  t.take_down(t.follower);
  t.fill();
  t.group.heal();
  t.restart(t.follower);
  t.group.run_for(5s);
  CHECK(t.text[t.follower].quarantined == std::vector{right});
  t.take_down(t.follower);
  t.fill();
  t.group.heal();
  t.restart(t.follower);
  t.group.run_for(5s);
  CHECK(t.text[t.follower].quarantined == std::vector{right});
  CHECK(t.compare(t.leader).verdict == Verdict::split);  // Although all states are equal now.
  CHECK(trust(t, t.leader, t.follower).code() == Errc::conflict);
  CHECK(trust(t, t.leader, t.leader));
}

// Catches a wrong leader's snapshot that overwrites the trusted state, and is then trusted too.
TEST_CASE("a dispute begins again if a member that has lost it sends its snapshot", "[healing]") {
  TunedOptions options = checked();
  options.retention.log_hold_bytes_max = 1;
  Texts t(true, options);
  spread_wrong_state(t);
  const std::string right = t.expected;
  t.group.loses = [&](const ServiceMessage& message) {
    return message.from == t.follower && std::holds_alternative<DigestReply>(message.body);
  };
  REQUIRE(trust(t, t.follower, t.follower));
  if (GENERATE(false, true)) {  // A comparison that settles nothing changes nothing.
    t.group.loses = [&](const ServiceMessage& message) {
      return (message.from == t.follower || message.to == t.follower) &&
             std::holds_alternative<DigestReply>(message.body);
    };
    t.group.replica(t.leader).peer_lost(t.follower);
    REQUIRE(t.group.run_until([&] { return t.status(t.leader).counters.comparisons == 2; }));
    t.group.replica(t.leader).peer_connected(t.follower);
    t.group.replica(t.follower).compare([](const Result<void>&) {});
    t.group.run_for(2s);
    t.group.isolate(t.follower);
    for (const NodeId id : {t.leader, t.third}) t.group.replica(t.follower).peer_lost(id);
    REQUIRE(t.group.run_until([&] { return t.verdict(t.follower) == Verdict::incomplete; }));
  }
  t.take_down(t.follower);
  t.fill();
  t.group.loses = nullptr;
  t.group.reconnect();
  t.group.run_for(5s);
  CHECK(t.text[t.follower].quarantined == std::vector{right});
  CHECK(trust(t, t.leader, t.follower).code() == Errc::conflict);
}

// Catches a start that takes the peer's snapshot, or the restored store, for the state to keep.
TEST_CASE("a state in dispute is kept through a power cut at any step", "[healing]") {
  TunedOptions options = checked();
  options.retention.log_hold_bytes_max = 1;
  const bool is_durable = GENERATE(false, true);
  bool is_cut = true;
  for (std::uint64_t changes = 0; is_cut; ++changes) {
    CAPTURE(is_durable, changes);
    Texts t(is_durable, options);
    spread_wrong_state(t);
    const std::string right = t.expected;
    t.take_down(t.follower);
    t.fill();
    t.group.heal();
    t.restart(t.follower);
    sim::Disk& disk = t.group.node(t.follower).disk;
    disk.faults().power_off_after(changes);
    is_cut = t.group.run_until([&] { return !disk.faults().is_powered(); }, 3s);
    core::Random random(changes);
    disk.power_on(random);
    disk.faults().forget();
    t.restart(t.follower);
    t.group.run_for(3s);
    REQUIRE(trust(t, t.leader, t.leader));
    REQUIRE(t.group.run_until([&] { return !t.status(t.follower).damage; }));
    if (is_durable) {
      CHECK(t.text[t.follower].quarantined == std::vector{right});
    } else {
      REQUIRE_FALSE(t.files(t.follower, ".damaged").empty());
      CHECK(right.starts_with(newest_kept(t, t.follower)));
    }
  }
}

TEST_CASE("a copy is confirmed once a missing member is removed, or answers", "[healing]") {
  TunedOptions options = checked();
  options.tuning.snapshot_patience = 2s;
  Texts t(false, options);
  t.take_down(t.follower);
  t.fill();
  t.group.heal();
  t.restart(t.follower);
  const bool is_dead = GENERATE(true, false);
  is_dead ? t.take_down(t.third) : t.group.isolate(t.third);
  t.group.run_for(5s);
  REQUIRE(t.files(t.follower, ".copy").size() == 1);
  if (is_dead) {
    MembershipChange change;
    change.remove = {t.third};
    t.group.replica(t.leader).change_membership(change, [](const Result<void>&) {});
  } else {
    t.group.heal();
  }
  CHECK(t.group.run_until([&] { return t.files(t.follower, ".copy").empty(); }, 20s));
}

// Catches a member that holds its log for a copy which has long been confirmed.
TEST_CASE("a member that has missed the confirmation of a copy asks again", "[healing]") {
  TunedOptions options = checked();
  options.tuning.snapshot_patience = 2s;
  Texts t(false, options);
  t.take_down(t.third);
  t.fill();
  t.group.heal();
  t.group.loses = [&](const ServiceMessage& message) {
    return message.from == t.follower && message.to == t.leader &&
           std::holds_alternative<DigestReply>(message.body);
  };
  t.restart(t.third);
  t.group.run_for(5s);
  REQUIRE(t.status(t.leader).comparison.value().absent == std::vector{t.follower});
  t.group.loses = nullptr;
  t.group.run_for(15s);
  const Index before = t.status(t.leader).first_index;
  t.fill();
  CHECK(t.status(t.leader).first_index > before);
}

TEST_CASE("a trust that was refused has no effect when its member replays it", "[healing]") {
  TunedOptions options = checked();
  options.retention.snapshot_log_entries = 8;
  Texts t(false, options);
  t.take_down(t.third);
  t.text[t.leader].content[3] = '?';
  t.fill();
  t.fill();
  REQUIRE(t.compare(t.leader).verdict == Verdict::split);
  t.group.run_for(100ms);
  CHECK(trust(t, t.leader, t.third).code() == Errc::unknown_outcome);
  t.group.heal();
  t.restart(t.third);
  t.group.run_for(10s);
  CHECK(t.compare(t.leader).verdict == Verdict::split);
  CHECK(t.text[t.follower].content == t.expected);
}

TEST_CASE("a copy that was confirmed is a witness", "[healing]") {
  Texts t(true);
  t.take_down(t.third);
  t.fill();
  t.group.heal();
  t.restart(t.third);
  t.group.run_for(5s);
  REQUIRE(t.status(t.third).counters.snapshots_installed == 1);
  t.text[t.follower].content[3] = '?';
  CHECK(t.compare(t.leader).verdict == Verdict::outvoted);
  t.await_healing(t.follower);
}

TEST_CASE("a comparison from before the request confirms no source", "[healing]") {
  TunedOptions options = checked();
  options.retention.trailing_entries = 4;
  Texts t(true, options);
  t.take_down(t.third);
  REQUIRE(t.compare(t.leader).verdict == Verdict::equal);
  t.group.run_for(1s);
  t.text[GENERATE(true, false) ? t.leader : t.follower].content[3] = '?';
  t.text[t.third] = {};
  t.group.heal();
  t.restart(t.third);
  t.group.run_for(20s);
  CHECK(t.text[t.third].content.empty());
  CHECK_THAT(t.status(t.third).damage.value_or(Error{}).detail, Contains("no majority agrees"));
}

TEST_CASE("the only voter does not overwrite a learner", "[healing]") {
  Texts t(true, checked(), 2);
  MembershipChange change;
  change.demote = {t.follower};
  t.group.replica(t.leader).change_membership(change, [](const Result<void>&) {});
  t.group.run_for(1s);
  t.text[t.leader].content[3] = '?';
  CHECK(t.compare(t.leader).verdict == Verdict::split);
  t.group.run_for(5s);
  CHECK(t.text[t.follower].content == t.expected);
}

TEST_CASE("a restart does not put a replica that differs back into service", "[healing]") {
  TunedOptions options = checked();
  options.integrity.heal = GENERATE(false, true);
  Texts t(true, options);
  t.text[t.follower].keeps_files = false;
  t.text[t.follower].content[3] = '?';
  t.text[t.follower].is_full = true;
  t.compare(t.leader);
  t.group.run_for(1s);
  if (options.integrity.heal) {
    t.restart(t.follower);
    CHECK(t.read(t.follower, ReadLevel::stale).code() == Errc::healing);
    t.text[t.follower].is_full = false;
    t.await_healing(t.follower);
    CHECK(t.files(t.follower, ".differs").empty());
    return;
  }
  HandNode& node = t.group.node(t.follower);
  options.group = history_group;
  const auto opened = replica::Replica::open(
      {node.id, node.instance, BootNumber{2}}, options, node.storage.store.recover().value(),
      *node.machine,
      {node.outbox, node.storage, node.worker, node.driver, node.files, node.phase, {}});
  REQUIRE(opened.code() == Errc::corrupt);
  CHECK_THAT(opened.error().detail, Contains(".differs"));
}

TEST_CASE("a replica that differs and may not heal fails once its disk has room to note that",
          "[healing]") {
  TunedOptions options = checked();
  options.integrity.heal = false;
  Texts t(true, options);
  t.text[t.follower].content[3] = '?';
  t.group.hold_jobs(t.third);  // The verdict waits for this digest.
  t.group.replica(t.leader).compare([](const Result<void>&) {});
  t.group.run_for(500ms);
  t.group.node(t.follower).disk.faults().set_full(true);
  t.group.release_jobs();
  t.group.run_for(1s);
  CHECK(t.read(t.follower, ReadLevel::stale).code() == Errc::corrupt);
  t.group.node(t.follower).disk.faults().set_full(false);
  t.group.run_for(5s);
  CHECK(t.status(t.follower).failure);
  CHECK(t.files(t.follower, ".differs").size() == 1);
}

TEST_CASE("a state in memory that healing replaces is kept as a backup", "[healing]") {
  Texts t(false);
  t.text[t.follower].content[3] = '?';
  const std::string wrong = t.text[t.follower].content;
  t.compare(t.leader);
  t.await_healing(t.follower);
  CHECK(newest_kept(t, t.follower) == wrong);
}

TEST_CASE("healing passes over a source that is stuck", "[healing]") {
  Texts t(true, checked(), 5);
  const NodeId stuck = t.leader == NodeId{1} ? NodeId{2} : NodeId{1};
  const NodeId wrong = t.leader == NodeId{5} ? NodeId{4} : NodeId{5};
  t.group.hold_jobs(stuck);
  t.text[wrong].content[3] = '?';
  t.compare(t.leader);
  CHECK(t.group.run_until([&] { return t.status(wrong).counters.healings == 1; }, 15s));
}

TEST_CASE("healing passes over a source that cannot catch up, at its pace", "[healing]") {
  TunedOptions options = checked();
  options.tuning.snapshot_patience = 2s;
  Texts t(true, options, 5);
  const NodeId behind = t.leader == NodeId{1} ? NodeId{2} : NodeId{1};
  const NodeId wrong = t.leader == NodeId{5} ? NodeId{4} : NodeId{5};
  t.take_down(behind);
  t.fill();
  // A source without room refuses at once. One whose transfer is stuck lets the healer wait.
  const bool lacks_room = GENERATE(true, false);
  if (lacks_room) t.group.node(behind).disk.faults().set_free_bytes(1 << 20);
  t.group.heal();
  t.restart(behind);
  int questions = 0;
  t.group.loses = [&](const ServiceMessage& message) {
    if (std::holds_alternative<HealRequest>(message.body)) ++questions;
    return message.from == behind && std::holds_alternative<ChunkRequest>(message.body);
  };
  t.text[wrong].content[3] = '?';
  t.group.replica(t.leader).compare([](const Result<void>&) {});
  t.await_damage(wrong);
  const Instant begun = t.group.node(wrong).driver.time;
  CHECK(t.group.run_until([&] { return t.status(wrong).counters.healings == 1; }, 20s));
  CHECK(t.status(behind).counters.snapshots_installed == 0);
  CHECK(questions <= (t.group.node(wrong).driver.time - begun) / options.timing.heartbeat + 2);
}

// With a fixed patience, a state that takes longer to prepare might never be awaited.
TEST_CASE("healing waits twice as long after each source that was too slow", "[healing]") {
  TunedOptions options = checked();
  options.tuning.snapshot_patience = 2s;
  Texts t(true, options);
  NodeId source;
  std::vector<Instant> changes;
  t.group.loses = [&](const ServiceMessage& message) {
    if (!std::holds_alternative<HealRequest>(message.body)) return false;
    if (std::exchange(source, message.to) != message.to) {
      changes.push_back(t.group.node(t.follower).driver.time);
    }
    return true;
  };
  t.text[t.follower].damage = Error{Errc::corrupt, "a rotten block"};
  const auto has_asked_four = [&] {
    const ServiceMessage not_ready{source, t.follower, HealReply{}};
    if (source) t.group.replica(t.follower).receive(not_ready, {});
    return changes.size() == 4;
  };
  REQUIRE(t.group.run_until(has_asked_four, 30s));
  for (std::size_t at = 0; at < 3; ++at) CHECK((changes[at + 1] - changes[at]) / 1s == 2 << at);
}

TEST_CASE("voters that have all lost their states heal from a learner", "[healing]") {
  Texts t(true);
  MembershipChange change;
  change.demote = {t.third};
  t.group.replica(t.leader).change_membership(change, [](const Result<void>&) {});
  t.group.run_for(1s);
  for (const NodeId id : {t.leader, t.follower}) {
    t.text[id] = {};
    t.restart(id);
  }
  t.group.run_for(30s);
  for (const NodeId id : t.group.ids()) CHECK(t.text[id].content == t.expected);
}

TEST_CASE("a replica that starts without space for its restore votes and waits", "[healing]") {
  Texts t(true);
  t.take_down(t.third);
  t.fill();
  t.text[t.third].is_full = true;
  t.group.heal();
  t.restart(t.third);
  REQUIRE(t.group.run_until([&] { return t.status(t.third).shortage.has_value(); }));
  t.restart(t.third);
  CHECK(t.status(t.third).shortage.has_value());
  t.take_down(t.leader);
  t.group.replica(t.third).peer_lost(t.leader);
  CHECK(t.group.leader() == t.follower);
  t.text[t.third].is_full = false;
  CHECK(t.group.run_until([&] { return t.text[t.third].content == t.expected; }));
  CHECK_FALSE(t.status(t.third).shortage.has_value());
}

TEST_CASE("a state in dispute can be trusted after its start has waited for space", "[healing]") {
  Texts t(false);
  spread_wrong_state(t);
  std::unique_ptr<StateMachine> machine = t.machine(t.follower);
  t.text[t.follower].is_full = true;
  t.group.restart(t.follower, t.options, std::move(machine));
  REQUIRE(t.status(t.follower).shortage.has_value());
  t.text[t.follower].is_full = false;
  t.group.run_for(5s);
  CHECK(trust(t, t.leader, t.follower));
}

}  // namespace raft::test::witness_cases
