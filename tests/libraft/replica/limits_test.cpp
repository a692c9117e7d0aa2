// What is accepted can also be sent: options, members and replies against the frame between nodes.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "protocol/limits.hpp"
#include "replica/options_check.hpp"
#include "tests/libraft/replica/hand_group.hpp"

namespace raft::replica::limits_cases {
namespace {

using namespace raft::test;

/// Why the options are refused; empty: they are not.
std::string objection(const TunedOptions& options) {
  const Result<void> checked = check(options);
  if (checked) return {};
  CHECK(checked.code() == Errc::invalid_argument);
  return checked.error().detail;
}

/// Answers any command with as many bytes as it says.
struct TalkativeMachine final : StateMachine {
  Bytes apply(const AppliedEntry& entry) override {
    ++applied;
    return Bytes(std::stoul(std::string(entry.command)), 'x');
  }
  std::unique_ptr<SnapshotReader> capture() override { return nullptr; }
  Result<void> restore(SnapshotReader&) override { return {}; }
  bool may_block() const override { return false; }

  int applied = 0;
};

MembershipChange updating(NodeId id, std::string address, Bytes attributes) {
  MembershipChange change;
  change.update.push_back({id, std::move(address), std::move(attributes)});
  return change;
}

}  // namespace

TEST_CASE("options that are as they come are fine", "[replica][limits]") {
  CHECK(objection({}).empty());
}

// An entry that fits no frame closes every connection it is tried on, for ever; with a limit of 0 a
// group does nothing, for ever; and a member that is listed twice founds what nobody can read.
TEST_CASE("options that cannot work are refused by name", "[replica][limits]") {
  TunedOptions options;
  SECTION("command_bytes_max") { options.limits.command_bytes_max = frame_bytes_max; }
  SECTION("append_bytes_max") { options.tuning.append_bytes_max = content_bytes_max + 1; }
  SECTION("inflight_bytes_max") { options.tuning.inflight_bytes_max = send_queue_bytes_max; }
  SECTION("inflight_appends_max") { options.tuning.inflight_appends_max = 0; }
  SECTION("attributes") { options.attributes.assign(attributes_bytes_max + 1, 'x'); }
  SECTION("initial_members") {
    options.founding.initial_members.push_back(
        {NodeId{1}, std::string(address_bytes_max + 1, 'x'), {}});
  }
  SECTION("uncommitted_bytes_max") { options.limits.uncommitted_bytes_max = 0; }
  SECTION("apply_bytes_max") { options.tuning.apply_bytes_max = 0; }
  SECTION("pending_proposals_max") { options.limits.pending_proposals_max = 0; }
  SECTION("pending_reads_max") { options.tuning.pending_reads_max = 0; }
  SECTION("an id twice") {
    options.founding.initial_members = {{NodeId{2}, "a:1", {}}, {NodeId{2}, "b:1", {}}};
  }
  SECTION("no id") { options.founding.initial_members = {{NodeId{}, "a:1", {}}}; }
  SECTION("timing") { options.timing.heartbeat = Duration{0}; }
  SECTION("lease_reads") {
    options.lease_reads = true;
    options.check_quorum = false;
  }
  CHECK_FALSE(objection(options).empty());
}

TEST_CASE("the objection to an option names it", "[replica][limits]") {
  TunedOptions options;
  options.limits.command_bytes_max = content_bytes_max;
  CHECK(objection(options).empty());
  ++options.limits.command_bytes_max;
  CHECK_THAT(objection(options), Catch::StartsWith("limits.command_bytes_max is "));
  options = {};
  options.founding.initial_members.push_back({NodeId{1}, "a:1", Bytes(5'000, 'x')});
  CHECK_THAT(objection(options), Catch::StartsWith("founding.initial_members: attributes"));
}

// A membership travels as a whole, in entries, offers and files: one member with a novel for an
// attribute would stop them all.
TEST_CASE("a change that is too large is refused wherever it is asked for, and never sent",
          "[replica][limits][membership]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  const NodeId follower = group.follower();
  const std::vector<MembershipChange> too_large{
      updating(follower, std::string(address_bytes_max + 1, 'x'), {}),
      updating(follower, "a:1", Bytes(attributes_bytes_max + 1, 'x'))};
  for (const NodeId asked : {leader, follower}) {
    for (const MembershipChange& change : too_large) {
      const auto told = HandGroup::nobody();
      const Index before = group.replica(leader).core().log().last_index();
      group.replica(asked).change_membership(change, HandGroup::tell(told));
      CHECK(group.node(asked).outbox.services.empty());
      group.settle();
      REQUIRE(told->has_value());
      CHECK((*told)->code() == Errc::too_large);
      CHECK(group.replica(leader).core().log().last_index() == before);
    }
    const auto told = HandGroup::nobody();
    group.replica(asked).change_membership(
        updating(follower, std::string(address_bytes_max, 'x'), Bytes(attributes_bytes_max, 'x')),
        HandGroup::tell(told));
    group.settle();
    REQUIRE(told->has_value());
    CHECK((*told)->has_value());
  }
}

// A short command may have a long reply. Would hold them all at once, and be deaf while callers
// work on them.
TEST_CASE("callers get large replies a few at a time, and no more are made meanwhile",
          "[replica][limits]") {
  constexpr std::size_t mebibyte = std::size_t{1} << 20;
  TalkativeMachine* machine = nullptr;
  HandGroup group(1, {}, [&](NodeId) {
    auto made = std::make_unique<TalkativeMachine>();
    machine = made.get();
    return made;
  });
  Replica& replica = group.replica(group.leader());
  int told = 0;
  for (int i = 0; i < 200; ++i) {
    replica.propose({{}, 0, std::to_string(mebibyte)}, never,
                    [&](const Result<Applied>& result) { told += result ? 1 : 0; });
  }
  replica.pump();
  CHECK(machine->applied == 64);
  replica.run_completions(mebibyte);
  CHECK(told == 2);
  replica.pump();
  CHECK(machine->applied == 64);
  group.settle();
  CHECK(machine->applied == 200);
  CHECK(told == 200);
}

// The connection that such a reply was put on would be closed, and with it everything else on it.
TEST_CASE("a reply that no frame holds leaves a caller on another node with an unknown outcome",
          "[replica][limits]") {
  std::map<NodeId, TalkativeMachine*> machines;
  HandGroup group(3, {}, [&](NodeId id) {
    auto made = std::make_unique<TalkativeMachine>();
    machines[id] = made.get();
    return made;
  });
  const NodeId leader = group.leader();
  const NodeId follower = group.follower();
  std::vector<std::string> told;
  const auto ask = [&](NodeId asked, std::size_t bytes) {
    group.replica(asked).propose(
        {{}, 0, std::to_string(bytes)}, never, [&](const Result<Applied>& result) {
          told.push_back(result ? std::to_string(result->reply.size()) : to_string(result.code()));
        });
    group.settle();
  };
  ask(follower, content_bytes_max);
  ask(follower, content_bytes_max + 1);
  ask(leader, content_bytes_max + 1);
  CHECK(told == std::vector<std::string>{std::to_string(content_bytes_max), "unknown_outcome",
                                         std::to_string(content_bytes_max + 1)});
  CHECK(machines[leader]->applied == 3);
}

}  // namespace raft::replica::limits_cases
