// When a leader logs an entry for its state machine's deadline, and what the replicas then do.
#include <catch2/catch.hpp>
#include <stdexcept>

#include "tests/libraft/replica/hand_group.hpp"

namespace raft::test::deadlines_cases {

using namespace std::chrono_literals;

/// A command is a number of milliseconds, after which the alarm is due. "now" is due since ever.
struct Alarm final : MemoryMachine {
  Bytes apply(const AppliedEntry& entry) override {
    const Bytes command(entry.command);
    due = command == "now" ? 0s : entry.time.since_founding + 1ms * std::stoi(command);
    return {};
  }
  std::optional<Deadline> next_deadline() const override {
    return due ? std::optional(Deadline({*due}, since_version)) : std::nullopt;
  }
  void on_time(const AppliedEntry& entry) override {
    if (throws) throw std::runtime_error("no time");
    told.push_back(entry.index);
    late = entry.time.since_founding - due.value();
    if (late >= 0s && !is_stuck && told.size() >= batches) due.reset();
  }
  Bytes save() const override { return due ? std::to_string(due->count()) : ""; }
  void load(const Bytes& saved) override {
    due = saved.empty() ? std::nullopt : std::optional(Duration(std::stoll(saved)));
  }

  std::optional<Duration> due;
  std::vector<Index> told;
  Duration late{0};
  std::uint32_t since_version = 1;
  std::size_t batches = 1;  ///< The calls of on_time() that the first alarm needs.
  bool is_stuck = false;
  bool throws = false;
};

struct Alarms {
  explicit Alarms(const GroupOptions& options = {})
      : group(3, options, [](NodeId) { return std::make_unique<Alarm>(); }) {
    const auto keep = [this](LogLevel, std::string_view, std::string_view line) {
      warnings.emplace_back(line);
    };
    for (const NodeId id : group.ids()) {
      HandNode& node = group.node(id);
      node.log = util::Log(keep, LogLevel::warning);
      node.outbox.is_linked = true;
      group.restart(id, options, std::make_unique<Alarm>());
    }
    group.run_for(5s);
    leader = group.leader();
    warnings.clear();
  }

  Alarm& alarm(NodeId id) { return static_cast<Alarm&>(*group.node(id).machine); }
  template <class Field, class Value>
  void set_all(Field Alarm::*field, Value value) {
    for (const NodeId id : group.ids()) alarm(id).*field = value;
  }
  Index last() { return group.replica(leader).status().last_index; }
  /// Returns the command's index.
  Index set(const std::string& command) {
    group.replica(leader).propose({{}, 0, command}, replica::never, [](const Result<Applied>&) {});
    group.settle();
    return last();
  }
  /// Whether a read that begins now, before the next tick, finds an alarm.
  bool reads_alarm(NodeId id, ReadLevel level) {
    bool has_alarm = true;
    const auto told = HandGroup::nobody();
    group.replica(id).read(
        level, replica::never, [&](Index) { has_alarm = alarm(id).due.has_value(); },
        HandGroup::tell(told));
    REQUIRE(group.run_until([&] { return told->has_value(); }));
    REQUIRE(told->value_or(Errc::stopped));
    return has_alarm;
  }

  std::vector<std::string> warnings;
  HandGroup group;
  NodeId leader;
};

TEST_CASE("a deadline gets one entry within a tick, and none before", "[deadlines]") {
  Alarms a;
  const Index set = a.set("3005");
  a.group.run_for(3s);
  CHECK(a.last() == set);
  a.group.run_for(1min);
  CHECK(a.last() == set.next());
  for (const NodeId id : a.group.ids()) {
    CHECK(a.alarm(id).told == std::vector{set.next()});
    CHECK(a.alarm(id).late == 5ms);
  }
  CHECK(a.warnings.empty());
}

TEST_CASE("a new term tells the time, also before the deadline", "[deadlines]") {
  Alarms a;
  const Index set = a.set("60000");
  a.group.isolate(a.leader);
  const NodeId next = a.group.leader();
  CHECK(a.alarm(next).told == std::vector{set.next()});
  CHECK(a.alarm(next).late < 0s);
}

TEST_CASE("a machine without a deadline is not told the time", "[deadlines]") {
  Alarms a;
  a.group.isolate(a.leader);
  CHECK(a.alarm(a.group.leader()).told.empty());
}

// Would catch a leader whose followers were suspended with it, so that no new term begins.
TEST_CASE("the first read after a pause waits for the deadline's entry", "[deadlines]") {
  GroupOptions options;
  options.lease_reads = true;
  Alarms a(options);
  a.set("1000");
  const Term term = a.group.replica(a.leader).status().term;
  const NodeId reader = GENERATE(false, true) ? a.leader : a.group.follower();
  for (const NodeId id : a.group.ids()) a.group.node(id).driver.time += 1min;
  CHECK_FALSE(a.reads_alarm(reader, GENERATE(ReadLevel::linearizable, ReadLevel::lease)));
  CHECK(a.group.replica(a.leader).status().term == term);
}

TEST_CASE("a group sleeps until its deadline is near", "[deadlines]") {
  Alarms a;
  for (const NodeId id : a.group.ids()) a.group.node(id).driver.lets_sleep = true;
  const Index set = a.set("60000");
  a.group.run_for(50s);
  CHECK(a.group.replica(a.leader).is_asleep());
  a.group.run_for(20s);
  CHECK(a.group.replica(a.leader).is_asleep());
  for (const NodeId id : a.group.ids()) {
    CHECK(a.alarm(id).told == std::vector{set.next()});
    CHECK(a.alarm(id).late <= 10ms);
  }
}

// Would catch a leader that takes a machine which works in batches for one that is stuck.
TEST_CASE("timers that share a time get an entry each tick", "[deadlines]") {
  Alarms a;
  a.set_all(&Alarm::batches, 300U);
  const Index set = a.set("10");
  a.group.run_for(3s + 20ms);
  CHECK_FALSE(a.alarm(a.leader).due);
  CHECK(a.last().value - set.value == 300);
  CHECK(a.warnings.empty());
}

TEST_CASE("reads add no entries for a deadline that stays", "[deadlines]") {
  Alarms a;
  a.set_all(&Alarm::is_stuck, true);
  const Index set = a.set("now");
  const Instant begun = a.group.node(a.leader).driver.time;
  for (int reads = 0; reads < 100; ++reads) a.reads_alarm(a.leader, ReadLevel::linearizable);
  const auto ticks = (a.group.node(a.leader).driver.time - begun) / Timing{}.tick;
  CHECK(a.last().value - set.value <= static_cast<std::uint64_t>(ticks) + 1);
}

TEST_CASE("a deadline that does not advance gets an entry a second", "[deadlines]") {
  Alarms a;
  a.set_all(&Alarm::is_stuck, true);
  const Index set = a.set("10");
  a.group.run_for(6s);
  CHECK(a.warnings.size() == 1);
  a.group.run_for(554s);
  CHECK(a.last().value - set.value >= 50'055);
  CHECK(a.last().value - set.value <= 50'065);
  REQUIRE(a.warnings.size() == 1);
  CHECK_THAT(a.warnings.front(), Catch::Contains("deadline does not advance"));

  a.set_all(&Alarm::is_stuck, false);
  a.set("10");
  a.group.run_for(20ms);
  CHECK_FALSE(a.alarm(a.leader).due);
}

// Would catch a leader that takes each new deadline at the same time for one that has stayed.
TEST_CASE("a deadline that ends and returns is not slowed down", "[deadlines]") {
  Alarms a;
  for (int times = 0; times < 20; ++times) {
    a.set("now");
    a.group.run_for(20ms);
    REQUIRE_FALSE(a.alarm(a.leader).due);
  }
  CHECK(a.warnings.empty());
}

TEST_CASE("no further entry is logged while the last one waits for the machine", "[deadlines]") {
  Alarms a;
  const Index set = a.set("100");
  for (const NodeId id : a.group.ids()) a.group.hold_jobs(id);
  a.group.run_for(3s);
  CHECK(a.last() == set.next());
}

TEST_CASE("a held version ignores the deadline until it rises", "[deadlines]") {
  GroupOptions options;
  options.machine_version = 2;
  options.hold_version = GENERATE(ClusterVersion{3, 2}, ClusterVersion{4, 1});
  Alarms a(options);
  a.set_all(&Alarm::since_version, 2U);
  const Index set = a.set("10");
  a.group.run_for(5s);
  CHECK(a.last() == set);
  a.group.isolate(a.leader);
  CHECK(a.alarm(a.group.leader()).told.empty());
  CHECK_FALSE(std::ranges::any_of(a.warnings, [](const std::string& line) {
    return line.find("deadline") != std::string::npos;
  }));

  a.group.heal();
  options.hold_version.reset();
  for (const NodeId id : a.group.ids()) {
    a.group.restart(id, options, std::make_unique<Alarm>());
    a.alarm(id).since_version = 2;
  }
  a.group.run_for(5s);
  for (const NodeId id : a.group.ids()) {
    CHECK(a.alarm(id).told.size() == 1);
    CHECK_FALSE(a.alarm(id).due);
  }
}

TEST_CASE("a deadline of a version that the program lacks is reported", "[deadlines]") {
  Alarms a;
  a.set_all(&Alarm::since_version, 2U);
  a.set("10");
  a.group.run_for(5s);
  REQUIRE(a.warnings.size() == 3);
  CHECK_THAT(a.warnings.front(), Catch::Contains("GroupOptions::machine_version"));
}

TEST_CASE("an exception from on_time() stops the replica", "[deadlines]") {
  Alarms a;
  const NodeId follower = a.group.follower();
  a.alarm(follower).throws = true;
  a.set("10");
  a.group.run_for(1s);
  const Error failure = a.group.replica(follower).failure().value_or(Error{Errc::stopped, ""});
  CHECK(failure.code == Errc::machine_failed);
  CHECK_THAT(failure.detail, Catch::Contains("no time (on_time() at "));
}

// A leader that heals may get a snapshot of its whole log, and then applies nothing.
TEST_CASE("a restore replaces the known deadline", "[deadlines]") {
  Alarm alarm;
  replica::Machine machine(alarm);
  Membership members;
  members.version = {newest_library_version, 1};
  SnapshotMeta meta;
  meta.last = {Term{1}, Index{5}};
  meta.membership = {Index{1}, std::make_shared<const Membership>(members)};
  REQUIRE(machine.restore(meta, Bytes(4, '\0'), *snapshot_of("7")));
  CHECK(machine.next_deadline() == LogTime{7ns});
}

}  // namespace raft::test::deadlines_cases
