// Real nodes whose state machine gets a new command, upgraded one by one.
#include <array>
#include <catch2/catch.hpp>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include <libraft/offline.hpp>
#include <libraft/server.hpp>
#include "tests/libraft/node/durable_words.hpp"
#include "tests/libraft/node/nodes.hpp"
#include "tests/support/wait_until.hpp"

namespace upgrade_test {

using boost::system::error_code;
using Catch::Matchers::Contains;
using raft::ClusterVersion;
using raft::Errc;

constexpr ClusterVersion first{raft::newest_library_version, 1};
constexpr ClusterVersion second{raft::newest_library_version, 2};

/// Version 1 knows "add", version 2 also "double". The reply is the number and the version in
/// force.
class Number final : public raft::MemoryMachine {
 public:
  explicit Number(std::uint32_t release) : release_(release) {}

  template <std::uint32_t release>
  static std::optional<std::uint32_t> version_of(raft::BytesView command) {
    if (command == "throw") throw std::runtime_error("no syntax");
    if (command == "add") return 1;
    if (command == "double" && release >= 2) return 2;
    return std::nullopt;
  }
  raft::KnownCommands known_commands() const override {
    if (!names_commands) return {};
    return release_ >= 2 ? version_of<2> : version_of<1>;
  }

  raft::Bytes apply(const raft::AppliedEntry& entry) override {
    if (entry.command == "add") {
      number += 1;
    } else if (entry.command == "double" && release_ >= 2) {
      number *= 2;
    } else {
      throw raft::NewerFormat("this command");
    }
    return std::to_string(number) + " at " + std::to_string(entry.version.machine);
  }
  raft::Bytes save() const override { return std::to_string(number); }
  void load(const raft::Bytes& saved) override { number = std::stoi(saved); }
  bool may_block() const override { return false; }

  int number = 0;
  bool names_commands = false;

 private:
  std::uint32_t release_;
};

raft::GroupOptions release(std::uint32_t version, raft::Founding founding = {}) {
  raft::GroupOptions options;
  options.machine_version = version;
  options.founding = std::move(founding);
  return options;
}

class Releases {
 public:
  struct Process {
    explicit Process(std::uint32_t version) : machine(version) {}

    Number machine;
    std::optional<raft::Error> failure;
    raft::NodeId leader;  ///< As on_leader_change told it last.
    std::unique_ptr<raft::Node> node;
    raft::Group* group = nullptr;
  };

  /// Ends the node's process, and opens its directory for the next one.
  Process& open(std::uint64_t id, std::uint32_t version) {
    stop(id);
    Process& process = *(processes_[id] = std::make_unique<Process>(version));
    process.machine.names_commands = naming.contains(id);
    raft::NodeOptions options;
    options.id = {id};
    options.data_dir = loop_.directory(id);
    options.listen = "127.0.0.1:0";
    options.log = [](raft::LogLevel, std::string_view, std::string_view) {};
    options.on_failure = [&process](raft::GroupId, const raft::Error& why) {
      process.failure = why;
    };
    options.on_leader_change = [&process](raft::GroupId, raft::NodeId leader, raft::Term) {
      process.leader = leader;
    };
    process.node = raft::Node::open(loop_.context(), options).value();
    return process;
  }
  raft::Result<void> start_group(std::uint64_t id, const raft::GroupOptions& options) {
    Process& process = (*this)[id];
    const auto group = process.node->start_group(options, process.machine);
    if (!group) return group.error();
    process.group = *group;
    return {};
  }
  raft::Result<void> start(std::uint64_t id, const raft::GroupOptions& options) {
    open(id, options.machine_version);
    return start_group(id, options);
  }
  void stop(std::uint64_t id) { processes_.erase(id); }

  /// Founds a cluster of these nodes, and adds 1 to its number.
  void found(const std::map<std::uint64_t, raft::GroupOptions>& founders) {
    raft::Founding list;
    for (const auto& [id, options] : founders) {
      list.initial_members.push_back({{id}, open(id, options.machine_version).node->address()});
    }
    for (auto [id, options] : founders) {
      options.founding = list;
      start_group(id, options).value();
    }
    REQUIRE_THAT(propose(1, "add"), Contains("1 at "));
    // A node restarts at another port, and can tell the others only if it has the members.
    for (const auto& founder : founders) {
      run_until([&] { return status(founder.first).applied > raft::Index{2}; });
    }
  }

  /// The reply, or the name of the error.
  std::string propose(std::uint64_t id, const std::string& command, std::uint32_t version = 1) {
    raft::ProposeOptions options(raft::Session("client-" + std::to_string(++clients_), 1));
    options.machine_version = version;
    std::optional<std::string> answer;
    (*this)[id].group->async_propose(command, options, [&](error_code error, raft::Applied done) {
      answer = error ? raft::to_string(static_cast<Errc>(error.value())) : std::move(done.reply);
    });
    run_until([&] { return answer.has_value(); });
    return answer.value_or("");
  }

  /// "code: text" of the error, for a proposal without a session.
  std::string refusal(std::uint64_t id, const std::string& command) {
    std::optional<raft::Result<raft::Applied>> answer;
    (*this)[id].group->async_propose(
        command, raft::as_result([&](const raft::Result<raft::Applied>& done) { answer = done; }));
    run_until([&] { return answer.has_value(); });
    return *answer ? "none" : raft::to_string(answer->code()) + (": " + answer->error().detail);
  }
  void let_lead(std::uint64_t id) {
    run_until([&] {
      std::optional<error_code> told;
      (*this)[id].group->async_transfer_leadership({id}, [&](error_code error) { told = error; });
      run_until([&] { return told.has_value(); });
      return !*told;
    });
  }

  raft::Status status(std::uint64_t id) { return (*this)[id].group->status(); }
  void run_until(const std::function<bool()>& condition) { loop_.run_until(condition); }
  void await_version(std::uint64_t id, ClusterVersion version) {
    run_until([&] { return status(id).version == version; });
  }
  void await_reason(std::uint64_t id, const std::string& reason) {
    run_until([&] { return status(id).version_waits_for == reason; });
  }
  raft::Error await_failure(std::uint64_t id) {
    run_until([&] { return (*this)[id].failure.has_value(); });
    return (*this)[id].failure.value_or(raft::Error{});
  }

  Process& operator[](std::uint64_t id) { return *processes_.at(id); }
  test::Nodes& loop() { return loop_; }

  std::set<std::uint64_t> naming;  ///< The nodes whose next machines have known_commands().

 private:
  test::Nodes loop_;
  std::map<std::uint64_t, std::unique_ptr<Process>> processes_;
  int clients_ = 0;
};

TEST_CASE("a new command is refused until every member runs its version", "[node][upgrade]") {
  Releases nodes;
  nodes.found({{1, release(1)}, {2, release(1)}, {3, release(1)}});
  nodes.start(3, release(2)).value();
  CHECK(nodes.propose(3, "add") == "2 at 1");
  nodes.start(2, release(2)).value();
  nodes.await_reason(3, "node 1 runs version 1 (libraft 5)");
  CHECK(nodes.propose(2, "double", 2) == "version_too_old");
  CHECK(nodes.propose(3, "double", 2) == "version_too_old");

  nodes.start(2, release(1)).value();  // It may still go back.
  CHECK(nodes.propose(2, "add") == "3 at 1");
  nodes.start(2, release(2)).value();
  CHECK(nodes.propose(2, "add") == "4 at 1");
  nodes.stop(1);
  nodes.await_reason(3, "node 1 is not connected");
  CHECK(nodes.propose(3, "double", 2) == "version_too_old");

  nodes.start(1, release(2)).value();
  for (const std::uint64_t id : {1U, 2U, 3U}) nodes.await_version(id, second);
  CHECK(nodes.propose(1, "double", 2) == "8 at 2");
  CHECK(nodes.status(2).version_waits_for.empty());
}

TEST_CASE("a new cluster begins at the newest version that its founders share", "[node][upgrade]") {
  Releases nodes;
  const std::uint32_t oldest = GENERATE(1U, 2U);
  nodes.found({{1, release(3)}, {2, release(oldest)}, {3, release(3)}});
  const raft::Status status = nodes.status(1);
  CHECK(status.membership.membership->version.machine == oldest);
  CHECK(status.membership.index == raft::Index{1});
}

TEST_CASE("one member that holds the version holds the cluster", "[node][upgrade]") {
  Releases nodes;
  raft::GroupOptions held = release(2);
  held.hold_version = ClusterVersion{};
  nodes.found({{1, release(2)}, {2, release(2)}, {3, held}});
  nodes.await_reason(1, "node 3 holds version 1 (libraft 1)");
  CHECK(nodes.propose(1, "double", 2) == "version_too_old");
  CHECK(nodes.status(1).version == ClusterVersion{});

  nodes.start(3, release(2)).value();
  nodes.await_version(3, second);
  nodes.start(3, held).value();  // Too late: it runs what the cluster runs.
  CHECK(nodes.propose(3, "double", 2) == "2 at 2");
}

TEST_CASE("a learner holds the version back too", "[node][upgrade]") {
  Releases nodes;
  nodes.found({{1, release(1)}, {2, release(1)}});
  raft::Founding waits;
  waits.wait_to_be_added = true;
  nodes.start(3, release(1, waits)).value();
  std::optional<error_code> added;
  nodes.run_until([&] { return nodes.status(2).applied.value > 2; });
  nodes[1].group->async_add_member({{3}, nodes[3].node->address()},
                                   [&](error_code error) { added = error; });
  nodes.run_until([&] { return added.has_value() && nodes.status(3).is_member; });
  nodes.start(2, release(2)).value();
  CHECK(nodes.propose(2, "add") == "2 at 1");
  nodes.start(1, release(2)).value();
  nodes.await_reason(1, "node 3 runs version 1 (libraft 5)");
  CHECK(nodes.propose(1, "double", 2) == "version_too_old");
}

TEST_CASE("an old release is refused at its start and when it joins", "[node][upgrade]") {
  Releases nodes;
  nodes.found({{1, release(2)}, {2, release(2)}, {3, release(2)}});
  CHECK(nodes.propose(3, "double", 2) == "2 at 2");
  nodes.run_until([&] { return nodes[3].machine.number == 2; });
  const auto names_both = [](const raft::Error& why) {
    CHECK(why.code == Errc::newer_format);
    CHECK_THAT(why.detail, Contains("has version 2 (libraft 5)") &&
                               Contains("at most version 1 (libraft 5)") && Contains("is intact"));
  };
  names_both(nodes.start(3, release(1)).error());
  nodes.start(3, release(2)).value();
  CHECK(nodes.propose(3, "add") == "3 at 2");

  nodes.start(4, release(1, test::join(nodes[1].node->address()))).value();
  names_both(nodes.await_failure(4));
  CHECK(nodes.status(1).membership.membership->members.size() == 3);
}

TEST_CASE("an old release that is added stops before it stores anything newer", "[node][upgrade]") {
  Releases nodes;
  nodes.found({{1, release(2)}});
  raft::Founding waits;
  waits.wait_to_be_added = true;
  nodes.start(2, release(1, waits)).value();
  nodes[1].group->async_add_member({{2}, nodes[2].node->address()}, [](error_code) {});
  CHECK(nodes.await_failure(2).code == Errc::newer_format);
  CHECK(nodes[2].machine.number == 0);
  nodes.start(2, release(2, test::join(nodes[1].node->address()))).value();  // It has a new port.
  CHECK(nodes.propose(2, "double", 2) == "2 at 2");
}

// Catches replicas that give different answers because one has skipped a command.
TEST_CASE("a replica stops at a command that it does not know, and continues once upgraded",
          "[node][upgrade]") {
  Releases nodes;
  nodes.found({{1, release(2)}, {2, release(2)}, {3, release(1)}});
  CHECK(nodes.propose(1, "double") == "2 at 1");  // The proposal does not name its version.
  CHECK(nodes.propose(1, "add") == "3 at 1");
  const raft::Error why = nodes.await_failure(3);
  CHECK(why.code == Errc::newer_format);
  CHECK_THAT(why.detail, Contains("command \"double\"") && Contains("is intact"));
  CHECK(nodes[3].machine.number == 1);
  CHECK(nodes.propose(3, "add") == "stopped");

  nodes.start(3, release(2)).value();
  nodes.run_until([&] { return nodes[3].machine.number == 3; });
}

// Catches a job for the leader alone that keeps running on a node whose group has failed.
TEST_CASE("a leader that stops at a command says that it no longer leads", "[node][upgrade]") {
  Releases nodes;
  nodes.found({{1, release(1)}});
  REQUIRE(nodes[1].leader == raft::NodeId{1});
  CHECK(nodes.propose(1, "double") == "unknown_outcome");
  nodes.await_failure(1);
  CHECK_FALSE(nodes[1].leader);
  CHECK_FALSE(nodes.status(1).leader);
  CHECK(nodes.status(1).role == raft::RoleNow::follower);
}

TEST_CASE("snapshots, backups and recovery keep the version", "[node][upgrade]") {
  Releases nodes;
  nodes.found({{1, release(2)}});
  const std::string backup = nodes.loop().directory(0) + ".backup";
  int done = 0;
  nodes[1].group->async_take_snapshot([&](error_code error) { done += error ? 0 : 1; });
  nodes[1].group->async_backup(raft::ReadLevel::linearizable, {},
                               [&](error_code, std::unique_ptr<raft::SnapshotReader> reader) {
                                 std::ofstream(backup) << raft::read_all(*reader).value();
                                 ++done;
                               });
  nodes.run_until([&] { return done == 2; });
  nodes.stop(1);
  CHECK(raft::verify_backup(backup).value().version == second);

  raft::Founding restore = test::bootstrap();
  restore.backup = backup;
  CHECK(nodes.start(2, release(1, restore)).code() == Errc::newer_format);
  raft::GroupOptions held = release(2, restore);
  held.hold_version = first;
  nodes.start(2, held).value();
  CHECK(nodes.propose(2, "double", 2) == "2 at 2");

  raft::Founding with_old;
  with_old.backup = backup;
  with_old.initial_members = {{{3}, nodes.open(3, 2).node->address()},
                              {{4}, nodes.open(4, 1).node->address()}};
  nodes.start_group(3, release(2, with_old)).value();
  nodes.start_group(4, release(1, with_old)).value();
  CHECK(nodes.await_failure(3).code == Errc::newer_format);

  raft::recover(nodes.loop().directory(1), {1}, raft::MachineKind::is_volatile).value();
  const auto found =
      raft::inspect(nodes.loop().directory(1), raft::MachineKind::is_volatile).value();
  CHECK(found.groups.at({}).snapshots.at(0).version == second);
  CHECK_THAT(raft::to_string(found), Contains("cluster version 2 (libraft 5)"));
  CHECK(nodes.start(1, release(1)).code() == Errc::newer_format);
}

TEST_CASE("a durable machine keeps the version with its records", "[node][upgrade]") {
  Releases nodes;
  test::DurableDisk disk;
  const auto run = [&](const raft::GroupOptions& options, ClusterVersion expected) {
    test::DurableWords words(disk);
    Releases::Process& process = nodes.open(1, 1);
    process.group = process.node->start_group(options, words).value();
    nodes.await_version(1, expected);
    nodes.propose(1, "word");
    bool is_flushed = false;
    nodes[1].group->async_take_snapshot([&](error_code) { is_flushed = true; });
    nodes.run_until([&] { return is_flushed; });
    nodes.stop(1);
  };
  raft::GroupOptions held = release(2, test::bootstrap());
  held.hold_version = ClusterVersion{};
  run(held, {});
  CHECK(disk.read().meta.contains("membership"));
  run(release(2), second);
  CHECK_FALSE(disk.read().meta.contains("membership"));
  run(release(2), second);
  CHECK(disk.read().words.size() == 3);
}

TEST_CASE("a server names the members that keep a command from running", "[node][upgrade]") {
  const test::TemporaryFolder folder;
  raft::ServerOptions options{.id = 1, .data_dir = folder.path() + "/1"};
  options.node.listen = "127.0.0.1:0";
  options.group = release(2, test::bootstrap());
  options.group.hold_version = first;
  Number number(2);
  raft::Server server(options, number);
  CHECK(server.execute_at_version(1, "add") == "1 at 1");
  CHECK_THROWS_WITH(server.execute_at_version(2, "double"),
                    Contains("node 1 holds version 1 (libraft 5)"));
}

// The function cannot reach the state.
static_assert(!std::is_constructible_v<
              raft::KnownCommands, std::function<std::optional<std::uint32_t>(raft::BytesView)>>);

TEST_CASE("a mistyped command is refused on every node, and stops none", "[node][known]") {
  Releases nodes;
  nodes.naming = {1, 2};
  nodes.found({{1, release(1)}, {2, release(1)}, {3, release(1)}});
  nodes.let_lead(1);
  for (const std::uint64_t id : {1U, 2U}) {
    CHECK(nodes.refusal(id, "dad") ==
          "invalid_argument: the state machine does not know the command \"dad\"");
    CHECK_THAT(nodes.refusal(id, "throw"), Contains("invalid_argument") && Contains("no syntax"));
    CHECK(nodes.propose(id, "dad") == "invalid_argument");
  }
  CHECK_THAT(nodes.refusal(3, "dad"), Contains("invalid_argument") && Contains("the leader"));

  // The commands around a refused one keep their order, although they are forwarded together.
  std::vector<std::string> replies(4);
  const std::array commands{"add", "dad", "add", "add"};
  std::size_t answered = 0;
  for (std::size_t at = 0; at < commands.size(); ++at) {
    nodes[3].group->async_propose(commands.at(at), [&, at](error_code, raft::Applied done) {
      replies[at] = std::move(done.reply);
      ++answered;
    });
  }
  nodes.run_until([&] { return answered == commands.size(); });
  CHECK(replies == std::vector<std::string>{"2 at 1", "", "3 at 1", "4 at 1"});
  for (const std::uint64_t id : {1U, 2U, 3U}) CHECK_FALSE(nodes[id].failure);
}

TEST_CASE("a new command waits for the upgrade, although no caller names its version",
          "[node][known]") {
  Releases nodes;
  nodes.naming = {1, 2, 3};
  if (GENERATE(false, true)) nodes.naming = {2, 3};
  nodes.found({{1, release(1)}, {2, release(2)}, {3, release(2)}});
  const std::uint64_t leader = GENERATE(1U, 2U);
  nodes.let_lead(leader);
  for (const std::uint64_t id : {2U, 3U}) {
    nodes.await_reason(id, "node 1 runs version " + to_string(first));
    CHECK_THAT(nodes.refusal(id, "double"), Contains("version_too_old") && Contains("node 1 runs"));
  }
  CHECK(nodes.propose(1, "double", 2) == "version_too_old");
  if (nodes.naming.contains(1)) {
    CHECK(nodes.propose(1, "double") == "invalid_argument");
  } else if (leader != 1) {
    CHECK(nodes.propose(1, "double") == "version_too_old");
  }
  CHECK(nodes.propose(2, "add", 2) == "version_too_old");
  CHECK_FALSE(nodes[1].failure);

  REQUIRE(nodes.start(1, release(2)));
  nodes.await_version(3, second);
  CHECK(nodes.propose(3, "double") == "2 at 2");
}

TEST_CASE("a server names the option that a new command needs", "[node][known]") {
  const test::TemporaryFolder folder;
  raft::ServerOptions options{.id = 1, .data_dir = folder.path() + "/1"};
  options.node.listen = "127.0.0.1:0";
  options.group = release(1, test::bootstrap());
  Number number(2);
  number.names_commands = true;
  raft::Server server(options, number);
  CHECK_THROWS_WITH(server.execute("double"),
                    Contains("needs version 2, but GroupOptions::machine_version of node 1 is 1"));
  CHECK_THROWS_WITH(server.execute("dad"), "the state machine does not know the command \"dad\"");
  CHECK(server.execute("add") == "1 at 1");
}

TEST_CASE("a mistyped or oversized command is not blamed on the cluster", "[node][known]") {
  const test::TemporaryFolder folder;
  raft::ServerOptions options{.id = 1, .data_dir = folder.path() + "/1"};
  options.node.listen = "127.0.0.1:0";
  options.group = release(1, test::bootstrap());
  Number number(1);
  number.names_commands = true;
  raft::Server server(options, number);
  {
    options.id = 2;
    options.data_dir = folder.path() + "/2";
    options.group = release(1, raft::wait_to_be_added());
    Number copy(1);
    raft::Server other(options, copy);
    server.add_member(2, other.address());
  }
  test_support::wait_until([&] { return server.status().voters_reached == 1; });
  const raft::Duration soon = std::chrono::milliseconds(500);
  CHECK_THROWS_WITH(server.propose("add", soon), Contains("is not connected"));
  CHECK_THROWS_WITH(server.execute("dad"), "the state machine does not know the command \"dad\"");
  const std::string large(options.group.limits.command_bytes_max + 1, 'a');
  CHECK_THROWS_WITH(server.execute(large), Contains("size limit") && !Contains("not connected"));
}

TEST_CASE("a replica that stops at an unknown command names both causes", "[node][known]") {
  Releases nodes;
  REQUIRE(nodes.start(1, release(1, test::bootstrap())));
  nodes.propose(1, "dad");
  const raft::Error why = nodes.await_failure(1);
  CHECK(why.code == Errc::newer_format);
  CHECK_THAT(why.detail, Contains("\"dad\"") && Contains("If a newer release has this command") &&
                             Contains("by mistake: let apply() reply") &&
                             !Contains("newer version wrote it"));
}

}  // namespace upgrade_test
