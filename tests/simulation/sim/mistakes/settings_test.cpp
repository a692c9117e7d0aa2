// No field of a test is ignored silently, and a field that is merely unused stays allowed.
#include <catch2/catch.hpp>

#include <libraft/test_cluster.hpp>
#include "sim/run/settings.hpp"
#include "tests/simulation/sim/mistakes/counters.hpp"

namespace raft::sim::mistakes::settings_cases {

using Catch::Contains;

Subject sound(Kind kind) { return counters(Mistake::none, kind, 2); }

/// Empty: the run passes.
std::string verdict(const Subject& subject, const std::set<Fault>& faults = {Fault::upgrade},
                    std::uint64_t seed = 1) {
  const auto found =
      run(seed, {.nodes = 3, .operations = 150, .faults = faults}, subject).violations;
  if (found.empty()) return {};
  return found.front().invariant + ": " + found.front().what + found.front().explanation;
}

void check_refusal(const Subject& subject, const std::string& words) {
  CHECK_THAT(verdict(subject), Contains("settings: ") && Contains(words));
  CHECK_THROWS_WITH(TestCluster(subject, 1, {.starts_earlier = true}), Contains(words));
}

TEST_CASE("an earlier machine of the wrong kind is refused where it should run", "[settings]") {
  Subject in_memory = sound(Kind::in_memory);
  Subject durable = sound(Kind::durable);
  std::swap(in_memory.earlier_machine, durable.earlier_machine);
  std::swap(in_memory.earlier_durable_machine, durable.earlier_durable_machine);
  check_refusal(durable, "needs Subject::earlier_durable_machine");
  check_refusal(in_memory, "needs Subject::earlier_machine");
  CHECK(verdict(durable, {}) == "");
  TestCluster(durable, 1).finish();
}

TEST_CASE("the fields of a store are refused beside a volatile machine", "[settings]") {
  const auto machine = sound(Kind::in_memory).machine;
  check_refusal({.machine = machine, .durable_machine = sound(Kind::durable).durable_machine},
                "set only one");
}

TEST_CASE("a search refuses what it would not test", "[settings]") {
  Subject subject = sound(Kind::durable);
  CHECK_THAT(verdict(subject, {Fault::damage}), Contains("settings: Options::faults"));
  subject.machine_version = 1;
  CHECK_THAT(verdict(subject), Contains("raise Subject::machine_version"));
  subject.registers.emplace();
  CHECK_THAT(verdict(subject), Contains("settings: Subject::registers"));
  subject.command = {};
  CHECK_THAT(verdict(subject), Contains("settings: Subject::command"));
  subject.machine_version = 0;
  CHECK_THAT(verdict(subject), Contains("machine_version must be at least 1"));
}

TEST_CASE("a cluster refuses the options that it would overwrite", "[settings]") {
  const auto start = [](const GroupOptions& group) {
    TestCluster(sound(Kind::in_memory), 1, {.group = group}).finish();
  };
  CHECK_NOTHROW(start({.founding = {.from_store = true}}));  // A program may leave it set.
  CHECK_THROWS_WITH(start({.founding = {.backup = "file"}}), Contains("backup"));
  CHECK_THROWS_WITH(start({.machine_version = 3}), Contains("contradicts"));
  CHECK_NOTHROW(start({.founding = bootstrap_alone(), .machine_version = 2}));
}

// One function may build the subjects of both kinds.
TEST_CASE("a store's settings beside a volatile machine only get a note", "[settings]") {
  Subject subject = sound(Kind::in_memory);
  subject.fills_disk = subject.tears_appends = true;
  CHECK_NOTHROW(TestCluster(subject, 1).finish());
  CHECK_THAT(unused_settings(subject, {}).at(0), Contains("durable_machine"));
}

TEST_CASE("a search with fewer faults names what it leaves unused", "[settings]") {
  Subject subject = sound(Kind::durable);
  subject.tears_appends = true;
  CHECK(unused_settings(subject, {}).empty());
  const auto notes = unused_settings(subject, {.faults = {Fault::crash, Fault::damage}});
  REQUIRE(notes.size() == 3);
  CHECK_THAT(notes[0], Contains("Fault::upgrade"));
  CHECK_THAT(notes[1], Contains("Fault::unsynced_loss"));
  CHECK_THAT(notes[2], Catch::EndsWith("faults: damage"));
}

TEST_CASE("a register that cannot be read does not pass as linearizable", "[settings]") {
  Subject subject = register_subject();
  subject.registers->value_of = [](const StateMachine&, const Bytes&) -> std::optional<Bytes> {
    throw std::bad_cast();
  };
  CHECK_THAT(verdict(subject), Contains("D9: Registers::value_of threw"));
}

TEST_CASE("a one-way upgrade excuses a converted store, and nothing else", "[settings]") {
  const Mistake mistake = GENERATE(Mistake::converts_store_early, Mistake::omits_version_of_command,
                                   Mistake::saves_new_format_behind_digest);
  Subject subject = counters(mistake, Kind::durable, 2);
  std::uint64_t seed = 1;
  while (verdict(subject, {Fault::upgrade}, seed).empty()) REQUIRE(++seed <= 200);
  subject.upgrades_one_way = true;
  const std::string found = verdict(subject, {Fault::upgrade}, seed);
  CHECK(found.substr(0, 7) == (mistake == Mistake::converts_store_early ? "" : "upgrade"));
}

TEST_CASE("a report names the command that has stopped an earlier node", "[settings]") {
  TestCluster cluster(counters(Mistake::omits_version_of_command, Kind::in_memory, 2), 1,
                      {.starts_earlier = true});
  CHECK_THROWS(cluster.node({1}).execute("=key"));
  CHECK_THROWS_WITH(cluster.finish(), Contains("(command =key)") && Contains("see step 3"));
}

TEST_CASE("a cluster finds a snapshot that is too new without a transfer", "[settings]") {
  const Kind kind = GENERATE(Kind::in_memory, Kind::durable);
  TestCluster cluster(counters(Mistake::saves_new_format_behind_digest, kind, 2), 1,
                      {.starts_earlier = true});
  cluster.node({1}).execute("+key");
  for (const NodeId id : cluster.nodes()) cluster.upgrade(id);
  CHECK_THROWS_WITH(cluster.finish(), Contains("violates upgrade") && Contains("see step 4"));
}

}  // namespace raft::sim::mistakes::settings_cases
