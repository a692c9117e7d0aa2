// What a service does through Server alone: members, leaders, reads, deadlines, backups, a feed.
#include <catch2/catch.hpp>
#include <chrono>
#include <filesystem>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "tests/libraft/node/services.hpp"
#include "tests/support/wait_until.hpp"

namespace service_cases {
namespace {

using Catch::Contains;
using Catch::StartsWith;
using raft::ReadLevel;
using test::failure_of;

constexpr raft::Duration soon = std::chrono::milliseconds(100);

}  // namespace

TEST_CASE("any server changes the members and the leader, and its status shows it", "[service]") {
  test::Services servers;
  servers.start_cluster(2);
  CHECK(servers.members(1) == "1 2");
  const std::string third = servers.start(3, raft::wait_to_be_added()).address();
  servers[2].add_learner(3, third);
  CHECK(servers.members(2) == "1 2 | 3 learner");
  servers[2].add_member(3, third);
  CHECK(servers.members(2) == "1 2 3");
  servers[2].add_member(3, third);
  CHECK(servers.members(2) == "1 2 3");

  // The leader refuses until the new voter has reached the other one, and keeps pace.
  const auto hand_over = [&] { servers[2].transfer_leadership(3); };
  const auto until = std::chrono::steady_clock::now() + raft::default_deadline;
  while (failure_of(hand_over) != "no failure") REQUIRE(std::chrono::steady_clock::now() < until);
  servers.count(2);  // Through the new leader.
  CHECK(servers[2].status().leader == raft::NodeId{3});
  CHECK(servers[3].await_leadership() == servers[3].status().term);
  CHECK(servers[3].status().member({3}).health.has_value());
  CHECK_FALSE(servers[3].status().member({9}).health.has_value());

  servers[2].remove_member(3);
  CHECK(servers.members(2) == "1 2");
  CHECK_THAT(failure_of([&] { servers.count(3); }), StartsWith("removed: "));
  servers.count(1);  // A change that went to the removed leader would end with an unknown outcome.
  raft::MembershipChange change;
  change.demote.push_back({1});
  servers[1].change_membership(change);
  CHECK(servers.members(1) == "2 | 1 learner");
  CHECK(servers[1].execute("still") == "1");
}

TEST_CASE("the leader is removed although its machine is too slow to answer", "[service]") {
  test::Services servers;
  servers.start_cluster(3);
  std::promise<void> held;
  std::promise<void> released;
  const auto hold = [&] {
    held.set_value();
    released.get_future().wait();
  };
  // The read may end with `removed`.
  const std::jthread holder([&] { failure_of([&] { servers[1].read(ReadLevel::stale, hold); }); });
  held.get_future().wait();
  CHECK(failure_of([&] { servers[2].remove_member(1); }) == "no failure");
  released.set_value();
  CHECK(servers.members(2) == "2 3");
}

TEST_CASE("a server that joins through a member gets the state", "[service]") {
  test::Services servers;
  servers.start(1, raft::bootstrap_alone()).execute("one");
  servers.start(2, raft::join_through({servers[1].address()}));
  CHECK(servers.count(2) == 1);
}

TEST_CASE("a server says why it refuses a request", "[service]") {
  test::Services servers;
  raft::Server& one = servers.start(1, raft::bootstrap_alone());
  const std::string second = servers.start(2, raft::wait_to_be_added()).address();
  CHECK(failure_of([&] { one.add_member(5, second); }) ==
        "conflict: node 2 answers at " + second + ", not node 5");
  CHECK(failure_of([&] { one.remove_member(1); }) == "invalid_argument: no voter would be left");
  CHECK_THAT(failure_of([&] { one.transfer_leadership(7); }),
             StartsWith("invalid_argument: ") && Contains("node 7 is no member"));
  CHECK(failure_of([&] { one.add_member(0, second); }) == "invalid_argument: 0 is no id of a node");
  CHECK_THAT(failure_of([&] { one.execute(std::string(std::size_t{5} << 20, 'x')); }),
             StartsWith("too_large: ") && Contains("5242880 bytes"));
  CHECK_THAT(failure_of([&] { one.remove_member(9, -soon); }), Contains("must not be negative"));
  raft::ProposeOptions bound;
  bound.term = one.await_leadership().next();
  CHECK_THAT(failure_of([&] { one.propose("late", bound); }), StartsWith("not_leader: "));
  servers.stop(2);
  CHECK_THAT(failure_of([&] { one.add_member(2, second, soon); }), Contains(second));
  CHECK(servers.members(1) == "1");
}

// Catches a call that waits for `patience`, or for ever, in place of its own deadline.
TEST_CASE("without a majority each call ends at its deadline, and stale reads go on", "[service]") {
  test::Services servers;
  servers.options.patience = std::chrono::minutes(30);
  servers.start_cluster(2);
  raft::Server& one = servers[1];
  const raft::Index last = one.propose("one").id.index;
  servers.stop(2);
  test_support::wait_until([&] { return !one.status().leader; });

  const auto began = std::chrono::steady_clock::now();
  const auto too_late = Catch::Matches("timed_out: .*within the deadline.*");
  CHECK_THAT(failure_of([&] { one.propose("two", soon); }), StartsWith("no_leader: ") &&
                                                                Contains("needs 2 voters") &&
                                                                Contains("node 2 at 127.0.0.1:"));
  CHECK_THAT(failure_of([&] { servers.count(1, ReadLevel::lease, soon); }),
             StartsWith("no_leader"));
  CHECK_THAT(failure_of([&] { one.backup(servers.path("backup"), soon); }),
             StartsWith("no_leader"));
  CHECK_THAT(failure_of([&] { one.remove_member(2, soon); }), too_late);
  CHECK_THAT(failure_of([&] { one.transfer_leadership(1, soon); }), too_late);
  CHECK_THAT(failure_of([&] { one.await_leadership(soon); }), too_late);
  CHECK_THAT(failure_of([&] { one.await_applied({last.value + 99}, soon); }), too_late);
  CHECK_THAT(failure_of([&] { one.read_log({last.value + 99}, 100, soon); }), too_late);
  CHECK(std::chrono::steady_clock::now() - began < raft::default_deadline);
  CHECK(servers.count(1, ReadLevel::stale) == 1);
  CHECK_FALSE(std::filesystem::exists(servers.path("backup")));
}

TEST_CASE("a client's session and its index serve on another server", "[service]") {
  test::Services servers;
  servers.start_cluster(2);
  const raft::Session once("client", 1);
  const raft::Applied applied = servers[1].propose("one", once);
  servers[2].await_applied(applied.id.index);
  CHECK(servers.count(2, ReadLevel::stale) == 1);
  CHECK(servers[2].propose("one", once).reply == applied.reply);
  CHECK(servers.count(2) == 1);
  CHECK_THAT(failure_of([&] { servers[1].propose("two", raft::Session("stranger", 2)); }),
             StartsWith("session_expired: "));
}

TEST_CASE("a server's backup begins a new cluster, and replaces nothing but a file", "[service]") {
  test::Services servers;
  raft::Server& one = servers.start(1, raft::bootstrap_alone());
  one.execute("one");
  one.backup(servers.path("backup"));
  const raft::Index second = one.propose("two").id.index;
  CHECK(one.backup(servers.path("backup")) >= second);
  CHECK_THAT(failure_of([&] { one.backup(servers.path("1")); }), Contains("no regular file"));
  CHECK_THAT(failure_of([&] { one.backup(servers.path("no/folder")); }), Contains("no/folder"));
  CHECK(one.execute("three") == "3");

  raft::Founding restored = raft::bootstrap_alone();
  restored.backup = servers.path("backup");
  CHECK(servers.start(2, restored).execute("three") == "3");
}

TEST_CASE("backups from several threads to one path are all whole", "[service]") {
  test::Services servers;
  raft::Server& one = servers.start(1, raft::bootstrap_alone());
  const raft::Index written = one.propose(std::string(200'000, 'w')).id.index;
  std::vector<std::future<raft::Index>> backups(8);
  for (auto& backup : backups) {
    backup = std::async(std::launch::async, [&] { return one.backup(servers.path("backup")); });
  }
  for (auto& backup : backups) CHECK(backup.get() >= written);
}

// Catches an index that is not that of the state which the read sees.
TEST_CASE("a feed that starts over while commands go on misses and repeats none", "[service]") {
  test::Services servers;
  servers.options.group.retention = {.snapshot_log_entries = 20, .trailing_entries = 5};
  raft::Server& one = servers.start(1, raft::bootstrap_alone());
  std::size_t written = 0;
  const auto read_first = [&] { one.read_log({1}); };
  do {
    one.execute(std::to_string(written++));
  } while (failure_of(read_first) == "no failure");
  REQUIRE_THAT(failure_of(read_first), StartsWith("compacted: ") && Contains("entry 1 is gone"));

  const std::size_t total = written + 200;
  auto writer = std::async(std::launch::async, [&] {
    while (written < total) one.execute(std::to_string(written++));
  });
  std::vector<std::string> seen;
  raft::Index next{1};
  while (seen.size() < total) {
    try {
      const raft::LogPage page = one.read_log(next);
      for (const raft::LoggedCommand& logged : page.commands) {
        REQUIRE(logged.command == std::to_string(seen.size()));
        seen.push_back(logged.command);
      }
      next = page.next;
    } catch (const raft::Failure& failure) {
      REQUIRE(failure.code() == raft::Errc::compacted);
      next = one.read(ReadLevel::stale, [&](raft::Index applied) {
        seen = servers.words(1);
        return applied.next();
      });
    }
  }
  writer.get();
  CHECK(seen == one.read([&] { return servers.words(1); }));
}

TEST_CASE("a logged command has the version that was in force for it", "[service]") {
  test::Services servers;
  const raft::Index old = servers.start(1, raft::bootstrap_alone()).propose("old").id.index;
  servers.stop(1);
  servers.options.group.machine_version = 2;
  raft::Server& one = servers.start(1, raft::bootstrap_alone());
  test_support::wait_until([&] { return one.status().version.machine >= 2; });
  const raft::Index young = one.propose("new").id.index;
  const raft::LogPage page = one.read_log(old);
  REQUIRE(page.commands.size() == 2);
  CHECK(page.commands[0].version.machine == 1);
  CHECK(page.commands[1].version == one.status().version);
  CHECK(one.read_log(young).commands.at(0).version.machine == 2);
}

}  // namespace service_cases
