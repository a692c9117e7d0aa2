// Waiting for an index, and reading the applied commands from the log.
#include <catch2/catch.hpp>
#include <string>

#include "tests/libraft/replica/texts.hpp"

namespace raft::test::log_reading_cases {

using namespace texts;

struct Reading {
  Reading(Texts& t, NodeId id, Index from, std::size_t bytes_max = 1000) {
    t.group.replica(id).read_log(from, bytes_max, page, HandGroup::tell(told));
  }

  std::shared_ptr<LogPage> page = std::make_shared<LogPage>();
  HandGroup::Told told = HandGroup::nobody();
};

/// All commands up to what is applied, joined.
std::string read_all_from(Texts& t, NodeId id, Index from, std::size_t bytes_max) {
  std::string text;
  while (from <= t.status(id).applied) {
    const Reading reading(t, id, from, bytes_max);
    REQUIRE(t.await(reading.told));
    for (const LoggedCommand& logged : reading.page->commands) text += logged.command;
    REQUIRE(reading.page->next > from);
    from = reading.page->next;
  }
  return text;
}

void send(Texts& t, const Command& command) {
  t.group.replica(t.leader).propose(command, replica::never, [](const Result<Applied>&) {});
  t.group.run_for(100ms);
}

TEST_CASE("the log gives what was executed, also after a restart", "[log-reading]") {
  Texts t(GENERATE(false, true), {});
  send(t, {"once", 1, "first"});
  send(t, {"once", 1, "first"});
  send(t, {"unknown", 5, "expired"});
  send(t, {{}, 0, "last"});
  const auto bytes_max = GENERATE(as<std::size_t>(), 0, 1000);
  const Reading of_version_1(t, t.follower, Index{1});
  REQUIRE(t.await(of_version_1.told).code() == Errc::compacted);
  const Index raised = of_version_1.page->next;
  CHECK(read_all_from(t, t.follower, raised, bytes_max) == t.expected + "firstlast");
  const auto taken = HandGroup::nobody();
  t.group.replica(t.follower).take_snapshot(HandGroup::tell(taken));
  REQUIRE(t.await(taken));
  t.restart(t.follower);
  t.group.run_for(1s);
  CHECK(read_all_from(t, t.follower, raised, bytes_max) == t.expected + "firstlast");
}

TEST_CASE("the table of skipped commands is bounded, and says what it has forgotten",
          "[log-reading]") {
  replica::SkippedCommands table;
  std::vector<MetaRecord> changes;
  for (std::uint64_t index = 1; index <= replica::skipped_commands_max + 2; ++index) {
    table.add(Index{2 * index}, changes);
  }
  std::map<Bytes, std::optional<Bytes>> store;
  for (const MetaRecord& record : changes) store[record.key] = record.value;
  replica::SkippedCommands loaded;
  for (const auto& [key, value] : store) CHECK((!value || loaded.load({key, value})));
  CHECK(loaded.known_after() == Index{4});
  CHECK(loaded.indexes() == table.indexes());
  CHECK(loaded.indexes().size() == replica::skipped_commands_max);
}

TEST_CASE("a reader and a waiter wait for the index, and end with the group", "[log-reading]") {
  Texts t(false, {});
  const Index next = t.status(t.leader).last_index.next();
  const Reading reading(t, t.follower, next);
  const Reading later(t, t.follower, next.next());
  const auto applied = HandGroup::nobody();
  t.group.replica(t.third).await_applied(next, HandGroup::tell(applied));
  t.group.run_for(40s);
  CHECK_FALSE((reading.told->has_value() || applied->has_value()));
  t.write("news");
  CHECK(t.await(applied));
  REQUIRE(t.await(reading.told));
  REQUIRE(reading.page->commands.size() == 1);
  CHECK(reading.page->commands[0].id.index == next);
  t.group.replica(t.follower).wind_down();
  CHECK(t.await(later.told).code() == Errc::stopped);
  CHECK(later.page->next == next.next());  // A reader that goes on from there repeats nothing.
}

TEST_CASE("what is compacted is an error that says where to go on", "[log-reading]") {
  Texts t(GENERATE(false, true));
  const Reading reading(t, t.follower, Index{1});
  CHECK(t.await(reading.told).code() == Errc::compacted);
  CHECK(reading.page->next == t.status(t.follower).first_index);
}

// A reader that is told to go on with an entry that it has read would read in circles.
TEST_CASE("a read goes on after its entry if only the disk knows of the compaction",
          "[log-reading]") {
  Texts t(false, {});
  t.group.node(t.follower).storage.has_lost_entries = true;
  const Index last = t.status(t.follower).applied;
  const Reading reading(t, t.follower, last);
  CHECK(t.await(reading.told).code() == Errc::compacted);
  CHECK(reading.page->next == last.next());
}

}  // namespace raft::test::log_reading_cases
