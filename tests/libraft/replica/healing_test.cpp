// Replicas are compared, and one whose state is wrong gets another one.
#include <catch2/catch.hpp>
#include <map>
#include <string>

#include "tests/libraft/replica/texts.hpp"

namespace raft::test::healing::healing_cases {

using namespace std::chrono_literals;
using Catch::Matchers::Contains;
using namespace texts;

TEST_CASE("equal replicas are found equal, through any node", "[healing]") {
  Texts t(GENERATE(false, true));
  for (const NodeId id : t.group.ids()) {
    const Index before = t.status(id).commit;
    const StateComparison result = t.compare(id);
    CHECK(result.verdict == Verdict::equal);
    CHECK(result.index > before);
    CHECK(result.absent.empty());
    CHECK(result.bytes > t.expected.size());
  }
  t.group.run_for(5s);
  for (const NodeId id : t.group.ids()) CHECK(t.status(id).counters.comparisons == 3);
}

TEST_CASE("comparisons follow the log's clock through a change of the leader", "[healing]") {
  TunedOptions options = checked();
  options.integrity.compare_every = 10s;
  Texts t(false, options);
  t.group.run_for(5s);
  CHECK_FALSE(t.status(t.leader).comparison);
  t.group.replica(t.leader).transfer_leadership(t.follower, [](const Result<void>&) {});
  t.group.run_for(6s);
  for (const NodeId id : t.group.ids()) CHECK(t.status(id).counters.comparisons == 1);
  t.group.run_for(20s);
  CHECK(t.status(t.third).counters.comparisons == 3);
}

TEST_CASE("a comparison keeps to its rate, and writes go on beside it", "[healing]") {
  TunedOptions options = checked();
  options.integrity.compare_bytes_per_second = 100'000;
  Texts t(GENERATE(false, true), options);
  t.write(std::string(500'000, 'x'));
  t.group.replica(t.follower).compare([](const Result<void>&) {});
  t.group.run_for(2s);
  t.write("beside");
  t.group.run_for(2s);
  CHECK_FALSE(t.status(t.follower).comparison);
  t.group.run_for(2s);
  CHECK(t.status(t.follower).comparison.value_or(StateComparison{}).verdict == Verdict::equal);
}

TEST_CASE("a replica that differs from the majority heals", "[healing]") {
  Texts t(GENERATE(false, true));
  const NodeId wrong = GENERATE(true, false) ? t.leader : t.follower;
  t.text[wrong].content[3] = '?';
  const std::string bad = t.text[wrong].content;
  const StateComparison result = t.compare(t.third);
  CHECK(result.verdict == Verdict::outvoted);
  CHECK(result.differing == std::vector{wrong});
  t.await_damage(wrong);
  CHECK(t.read(wrong, ReadLevel::stale).code() == Errc::healing);
  CHECK(t.read(wrong, ReadLevel::linearizable).code() == Errc::healing);
  CHECK(t.write_through(wrong, "no").code() == Errc::healing);
  CHECK(t.write_through(t.third, "meanwhile"));
  t.await_healing(wrong);
  if (t.is_durable) {
    CHECK(t.text[wrong].quarantined == std::vector{bad});
  } else {
    CHECK(t.files(wrong, ".damaged").size() == 2);  // Its last snapshot, and its state.
  }
  t.restart(wrong);
  t.group.run_for(1s);
  CHECK(t.text[wrong].content == t.expected);
}

TEST_CASE("a replica that differs does not serve its state after a restart", "[healing]") {
  Texts t(GENERATE(false, true));
  t.text[t.follower].content[3] = '?';
  for (int times = 0; times < 12; ++times) t.write("so that a snapshot has the wrong state");
  t.group.run_for(1s);
  if (t.is_durable) {  // It has a file only while it lends one.
    const ServiceMessage request{t.third, t.follower,
                                 HealRequest{t.status(t.follower).applied, {}}};
    const std::string wrong = std::exchange(t.text[t.follower].content, t.expected);
    t.group.replica(t.follower).receive(request, {});
    t.compare(t.follower);
    t.group.run_for(200ms);
    t.text[t.follower].content = wrong;
    t.group.replica(t.follower).receive(request, {});
    t.group.run_for(200ms);
    REQUIRE(t.files(t.follower, ".snap").size() == 1);
  }
  t.group.replica(t.leader).compare([](const Result<void>&) {});
  t.await_damage(t.follower);
  t.restart(t.follower);
  CHECK(t.read(t.follower, ReadLevel::stale).code() == Errc::healing);
  t.await_healing(t.follower);
  CHECK(t.text[t.follower].quarantined.size() == (t.is_durable ? 1 : 0));
}

TEST_CASE("damage heals, whichever call finds it", "[healing]") {
  Texts t(true);
  const NodeId damaged = GENERATE(true, false) ? t.leader : t.follower;
  SECTION("a read") { t.text[damaged].damage = Error{Errc::corrupt, "a rotten block"}; }
  SECTION("a commit") {
    t.text[damaged].is_rotten = true;
    CHECK(t.write_through(t.third, "once"));
  }
  REQUIRE(t.group.run_until(
      [&] { return t.status(damaged).damage || t.status(damaged).counters.healings > 0; }));
  t.await_healing(damaged);
  CHECK(t.text[damaged].quarantined.size() == 1);
}

TEST_CASE("a digest that cannot be read heals", "[healing]") {
  Texts t(false);
  t.text[t.follower].is_rotten = true;
  CHECK(t.compare(t.leader).absent == std::vector{t.follower});
  t.await_healing(t.follower);
}

TEST_CASE("a start without a usable snapshot heals", "[healing]") {
  Texts t(false);
  storage::FileSystem& folder = t.group.node(t.follower).disk.files();
  const std::string name = t.files(t.follower, ".snap").at(0);
  const bool is_rotten = GENERATE(false, true);
  REQUIRE(folder.remove(name));
  if (is_rotten) REQUIRE(folder.create(name).value()->append("not a snapshot"));
  t.restart(t.follower);
  CHECK(t.status(t.follower).damage);
  t.await_healing(t.follower);
  CHECK(t.files(t.follower, ".damaged").size() == (is_rotten ? 1 : 0));
}

TEST_CASE("without a majority nothing is overwritten, and all nodes say so", "[healing]") {
  Texts t(true);
  t.text[t.follower].content[3] = '?';
  SECTION("three states") {
    t.text[t.third].content[3] = '!';
    t.compare(t.leader);
    t.group.run_for(10s);
    for (const NodeId id : t.group.ids()) {
      CHECK(t.status(id).comparison.value_or(StateComparison{}).verdict == Verdict::split);
      CHECK(t.read(id, ReadLevel::linearizable));
    }
  }
  SECTION("two states and a damaged one, which must not tip the scale") {
    t.text[t.third].damage = Error{Errc::corrupt, "a rotten block"};
    t.group.run_for(10s);
    CHECK(t.status(t.leader).comparison.value_or(StateComparison{}).verdict == Verdict::split);
    CHECK_THAT(t.status(t.third).damage.value_or(Error{}).detail, Contains("no majority agrees"));
  }
  for (const NodeId id : t.group.ids()) {
    CHECK(t.text[id].quarantined.empty());
    CHECK(t.status(id).counters.healings == 0);
  }
}

TEST_CASE("a state is not copied before the other voters have confirmed it", "[healing]") {
  Texts t(true);
  t.compare(t.leader);
  t.group.run_for(1s);
  t.group.isolate(t.third);
  for (const NodeId id : {t.leader, t.follower}) t.group.replica(id).peer_lost(t.third);
  t.text[t.follower] = {};
  t.restart(t.follower);
  t.group.run_for(40s);
  CHECK_THAT(t.status(t.follower).damage.value_or(Error{}).detail, Contains("too few voters"));
  t.group.heal();
  t.restart(t.third);
  t.await_healing(t.follower);
}

// No peer connects and no membership is applied, so only the start can ask for the comparison.
TEST_CASE("the only member confirms its copy after a restart", "[healing]") {
  Texts t(true, checked(), 1);
  REQUIRE(t.group.node(t.leader).files.set_mark(storage::StateMark::copy, true));
  t.restart(t.leader);
  SECTION("at once") {}
  SECTION("once it can hash its state") {
    t.text[t.leader].is_busy = true;
    REQUIRE(t.group.run_until([&] { return t.status(t.leader).comparison.has_value(); }));
    REQUIRE(t.files(t.leader, ".copy").size() == 1);
    t.text[t.leader].is_busy = false;
  }
  CHECK(t.group.run_until([&] { return t.files(t.leader, ".copy").empty(); }));
}

TEST_CASE("a leader replaces a lost snapshot file promptly, also the second time", "[healing]") {
  Texts t(false);
  for (int times = 0; times < 2; ++times) {
    t.take_down(t.follower);
    t.fill();
    for (const std::string& name : t.files(t.leader, ".snap")) {
      REQUIRE(t.group.node(t.leader).disk.files().remove(name));
    }
    t.group.reconnect();
    REQUIRE(t.group.run_until([&] { return t.text[t.follower].content == t.expected; }, 20s));
  }
}

TEST_CASE("a successful transfer causes no extra check of the snapshot file", "[healing]") {
  Texts t(false);
  t.compare(t.leader);
  for (int times = 0; times < 3; ++times) {
    t.take_down(t.follower);
    t.fill();
    t.group.reconnect();
    REQUIRE(t.group.run_until([&] { return t.text[t.follower].content == t.expected; }));
  }
  sim::DiskFaults& faults = t.group.node(t.leader).disk.faults();
  faults.set_reads_fail(true);
  t.compare(t.leader);
  t.group.run_for(1s);
  CHECK(faults.errors(sim::DiskOperation::read) == 0);
}

TEST_CASE("a replica heals from the only other one, also if that is a learner", "[healing]") {
  Texts t(true, checked(), 2);
  if (GENERATE(false, true)) {
    MembershipChange change;
    change.demote = {t.follower};
    t.group.replica(t.leader).change_membership(change, [](const Result<void>&) {});
    t.group.run_for(1s);
  }
  t.text[t.leader] = {};
  t.restart(t.leader);
  t.await_healing(t.leader);
}

TEST_CASE("a replica that has lost most of its data waits for the digests of the others",
          "[healing]") {
  TunedOptions options = checked();
  options.integrity.compare_bytes_per_second = 20'000;
  Texts t(true, options);
  t.write(std::string(1'000'000, 'x'));
  t.group.run_for(1s);
  t.text[t.follower].content = "little";
  t.compare(t.leader);
  t.await_damage(t.follower);
}

TEST_CASE("a replica that is removed while it heals ends", "[healing]") {
  Texts t(true);
  t.group.hold_jobs(t.follower);
  t.text[t.follower].damage = Error{Errc::corrupt, "a rotten block"};
  t.await_damage(t.follower);
  MembershipChange change;
  change.remove = {t.follower};
  t.group.replica(t.leader).change_membership(change, [](const Result<void>&) {});
  t.group.run_for(2s);
  CHECK(t.status(t.follower).is_removed);
  CHECK(t.status(t.follower).failure);
}

TEST_CASE("a store that is behind its log heals, unless it is another node's", "[healing]") {
  Texts t(true);
  const Text older = t.text[t.follower];
  t.fill();
  t.text[t.follower] = older;
  HandNode& node = t.group.node(t.follower);
  TunedOptions options = t.options;
  options.group = history_group;
  const auto opened = replica::Replica::open(
      {node.id, InstanceId{7, 7}, BootNumber{2}}, options, node.storage.store.recover().value(),
      *node.machine,
      {node.outbox, node.storage, node.worker, node.driver, node.files, node.phase, {}});
  CHECK(opened.code() == Errc::data_missing);
  CHECK_THAT(opened.error().detail, Contains("store has applied " + to_string(older.applied)));
  t.restart(t.follower);
  t.await_healing(t.follower);
  CHECK(t.text[t.follower].quarantined == std::vector{older.content});
}

TEST_CASE("a member that does not answer does not hold up a comparison for ever", "[healing]") {
  Texts t(false);
  t.group.isolate(t.third);
  const StateComparison result = t.compare(t.follower);
  CHECK(result.verdict == Verdict::equal);
  CHECK(result.absent == std::vector{t.third});
}

TEST_CASE("a comparison asks a member again, however short the snapshot patience", "[healing]") {
  TunedOptions options = checked();
  options.tuning.snapshot_retry = options.tuning.snapshot_patience = options.timing.heartbeat / 2;
  Texts t(false, options);
  int replies = 0;
  t.group.loses = [&](const ServiceMessage& message) {
    return message.from == t.third && message.to == t.follower &&
           std::holds_alternative<DigestReply>(message.body) && ++replies == 1;
  };
  CHECK(t.compare(t.follower).absent.empty());
  CHECK(replies > 1);
}

TEST_CASE("a comparison does not wait for a member whose disk stands still", "[healing]") {
  Texts t(false);
  t.group.node(t.third).storage.is_stalled = true;
  const auto told = HandGroup::nobody();
  t.group.replica(t.follower).compare(HandGroup::tell(told));
  REQUIRE(
      t.group.run_until([&] { return told->has_value(); }, t.options.tuning.snapshot_patience / 2));
  CHECK(t.status(t.follower).comparison.value().absent == std::vector{t.third});
}

TEST_CASE("a machine is not restored ahead of its log", "[healing]") {
  Texts t(true);
  t.group.node(t.follower).storage.is_stalled = true;
  t.text[t.follower].damage = Error{Errc::corrupt, "a rotten block"};
  t.write("not on that disk");
  t.group.run_for(10s);
  CHECK(t.files(t.follower, ".snap").size() == 1);
  CHECK(t.status(t.follower).damage);
}

TEST_CASE("a replica that may not heal fails", "[healing]") {
  TunedOptions options = checked();
  SECTION("it differs, and healing is off") {
    options.integrity.heal = false;
    Texts t(true, options);
    t.text[t.follower].content[3] = '?';
    t.compare(t.leader);
    t.group.run_for(1s);
    CHECK_THAT(t.status(t.follower).failure.value_or(Error{}).detail, Contains("differs"));
    CHECK(t.text[t.follower].quarantined.empty());
  }
  SECTION("it has no peer") {
    Texts t(true, options, 1);
    t.text[t.leader].damage = Error{Errc::corrupt, "a rotten block"};
    t.group.run_for(1s);
    CHECK(t.status(t.leader).failure);
  }
  SECTION("its disk has failed") {
    Texts t(true, options);
    t.text[t.follower].damage = Error{Errc::storage_failed, "no device"};
    t.group.run_for(1s);
    CHECK(t.status(t.follower).failure);
  }
}

TEST_CASE("comparing is refused where it is off or the cluster is too old", "[healing]") {
  TunedOptions options = checked();
  options.integrity.compare = GENERATE(false, true);
  Text text;
  options.hold_version = ClusterVersion{};
  HandGroup group(1, options, [&](NodeId) { return std::make_unique<VolatileText>(text); });
  const auto told = HandGroup::nobody();
  group.replica(group.leader()).compare(HandGroup::tell(told));
  group.run_for(1s);
  CHECK(told->value_or(Errc::stopped).code() ==
        (options.integrity.compare ? Errc::version_too_old : Errc::invalid_argument));
}

TEST_CASE("digests are judged by a majority of each half, without learners", "[healing]") {
  Membership membership;
  for (std::uint64_t id = 1; id <= 5; ++id) {
    membership.members.emplace_back(NodeId{id}, InstanceId{}, "",
                                    id <= 3 ? Role::voter : Role::learner);
  }
  const auto verdict = [&](const replica::Digests& digests) {
    return replica::judge({digests}, membership).verdict;
  };
  CHECK(verdict({{{1}, 7}, {{4}, 7}, {{5}, 7}}) == Verdict::incomplete);
  CHECK(verdict({{{1}, 7}, {{2}, 8}, {{4}, 7}, {{5}, 7}}) == Verdict::split);
  CHECK(verdict({{{1}, 7}, {{2}, 7}, {{4}, 8}}) == Verdict::outvoted);
  membership.outgoing = {{3}, {4}, {5}};
  CHECK(verdict({{{1}, 7}, {{2}, 7}, {{4}, 8}}) == Verdict::split);
}

}  // namespace raft::test::healing::healing_cases
