// The end of a replica: what waits is told, wherever it waits, and nothing new is taken.
#include <algorithm>
#include <catch2/catch.hpp>
#include <functional>
#include <memory>
#include <optional>

#include "tests/libraft/replica/hand_group.hpp"

namespace raft::replica::ending_cases {
namespace {

using namespace raft::test;
using std::chrono::seconds;

/// One node whose machine runs on the worker.
struct Blocking {
  NoWitness witness;
  HandGroup group;
  const NodeId id{1};
  Replica& replica;
  std::optional<Result<void>> told;
  bool ran = false;

  Blocking()
      : group(1, {},
              [this](NodeId) {
                return std::make_unique<VolatileRegister>(witness, MachineTraits{true, 0});
              }),
        replica(group.replica(id)) {
    group.leader();
    group.settle();
    group.hold_jobs(id);
  }

  /// A read that comes as far as the queue of the worker.
  std::uint64_t read(Instant deadline = never) {
    return replica.read(
        ReadLevel::stale, deadline, [this](Index) { ran = true; },
        [this](const Result<void>& result) {
          REQUIRE_FALSE(told);
          told = result;
        });
  }
  Errc outcome() {
    replica.run_completions();
    REQUIRE(told);
    return told->has_value() ? Errc{} : told->code();
  }
};

}  // namespace

// Catches a failed replica that finishes its snapshot and offers it to other nodes.
TEST_CASE("a replica that fails while it writes a snapshot does not use it",
          "[replica][snapshot]") {
  Blocking node;
  HandWorker& worker = node.group.node(node.id).worker;
  node.replica.take_snapshot([](const Result<void>&) {});
  node.group.settle();
  REQUIRE(worker.waiting.size() == 1);
  worker.run_one();  // The machine is captured, and the file is still to be written.
  REQUIRE(worker.waiting.size() == 1);
  const bool fails = GENERATE(false, true);
  if (fails) node.replica.fail({Errc::storage_failed, "I/O error"});
  worker.run_all();
  CHECK(node.replica.status().counters.snapshots_taken == (fails ? 0 : 1));
}

// Catches a caller who is forgotten between the grant of the read and its turn at the machine.
TEST_CASE("a read that waits for the machine can be given up", "[replica][reads]") {
  Blocking node;
  const std::uint64_t ticket = node.read(node.group.node(node.id).driver.time + seconds(5));
  CHECK_FALSE(node.replica.is_idle());
  CHECK(node.replica.status().pending_reads == 1);
  SECTION("by cancellation") {
    node.replica.cancel(ticket);
    CHECK(node.outcome() == Errc::timed_out);
  }
  SECTION("by its deadline") {
    node.group.run_for(seconds(6));
    CHECK(node.outcome() == Errc::timed_out);
  }
  SECTION("by the end of the replica") {
    node.replica.stop();
    CHECK(node.outcome() == Errc::stopped);
  }
  CHECK(node.replica.is_idle());
  node.group.release_jobs();
  node.group.settle();  // Its turn comes all the same, and tells nobody.
}

TEST_CASE("a read that waits for the machine is answered when it has run", "[replica][reads]") {
  Blocking node;
  node.read();
  node.group.release_jobs();
  node.group.settle();
  CHECK(node.outcome() == Errc{});
  CHECK(node.ran);
  CHECK(node.replica.is_idle());
}

// A busy node would never come to its end, and one that only looked at proposals would break off
// a snapshot that somebody waits for.
TEST_CASE("a replica that winds down takes nothing new and finishes what it has", "[replica]") {
  Blocking node;
  const auto snapshot = HandGroup::nobody();
  const auto refused = HandGroup::nobody();
  const std::uint64_t ticket = node.replica.take_snapshot(HandGroup::tell(snapshot));
  CHECK_FALSE(node.replica.is_idle());
  node.replica.wind_down();
  SECTION("a snapshot") { node.replica.take_snapshot(HandGroup::tell(refused)); }
  SECTION("a change") {
    MembershipChange change;
    change.remove.push_back(NodeId{7});
    node.replica.change_membership(change, HandGroup::tell(refused));
  }
  SECTION("a read") {
    node.replica.read(ReadLevel::linearizable, never, {}, HandGroup::tell(refused));
  }
  SECTION("a stale read") {
    node.replica.read(ReadLevel::stale, never, {}, HandGroup::tell(refused));
  }
  node.replica.run_completions();
  REQUIRE(refused->has_value());
  CHECK((*refused)->code() == Errc::stopped);
  CHECK_FALSE(snapshot->has_value());
  node.replica.cancel(ticket);
  node.replica.run_completions();
  REQUIRE(snapshot->has_value());
  CHECK((*snapshot)->code() == Errc::timed_out);
  CHECK(node.replica.is_idle());
}

// Catches a node that goes on, and may lead, with keys that it can read no longer.
TEST_CASE("damage that only a read has found ends the replica", "[replica][durable]") {
  NoWitness witness;
  RegisterStore store;
  HandGroup group(1, {}, [&](NodeId) {
    return std::make_unique<DurableRegister>(witness, MachineTraits{}, store);
  });
  group.leader();
  group.settle();
  store.damage = Error{Errc::corrupt, "a damaged file"};
  group.run_for(seconds(1));
  REQUIRE(group.replica({1}).failure());
  CHECK(group.replica({1}).failure()->detail == "a damaged file");
}

TEST_CASE("whichever call of a machine throws, the replica fails and answers",
          "[replica][durable]") {
  const std::string_view call = GENERATE("apply", "durable_index", "request_durable", "damage");
  const bool is_memory = GENERATE(false, true);
  MachineTraits traits;
  traits.may_block = GENERATE(false, true);
  CAPTURE(call, is_memory, traits.may_block);
  NoWitness witness;
  RegisterStore store;
  HandGroup group(
      1, {}, [&](NodeId) { return std::make_unique<DurableRegister>(witness, traits, store); });
  group.propose(1);
  store.on_call = [&](std::string_view called) {
    if (called == call && is_memory) throw std::bad_alloc();
    if (called == call) throw std::runtime_error("a hiccup");
  };
  Replica& replica = group.replica({1});
  const auto told = HandGroup::nobody();
  replica.take_snapshot(HandGroup::tell(told));
  replica.propose({}, never, [](const Result<Applied>&) {});
  group.run_for(seconds(1));
  REQUIRE(replica.failure());
  CHECK_THAT(replica.failure()->detail, Catch::Contains(is_memory ? "bad_alloc" : "a hiccup"));
  CHECK(told->value().code() == Errc::machine_failed);
}

// A failed replica sends nothing, and a capture may fail it within the request.
TEST_CASE("a replica answers a healing peer before it captures for it", "[replica][healing]") {
  struct Throwing final : MemoryMachine {
    Bytes apply(const AppliedEntry&) override { return {}; }
    Bytes save() const override {
      on_save();
      throw std::runtime_error("a hiccup");
    }
    void load(const Bytes&) override {}
    bool may_block() const override { return false; }
    std::function<void()> on_save;
  };
  HandGroup group(2, {}, [](NodeId) { return std::make_unique<Throwing>(); });
  group.connect();
  HandNode& node = group.node(group.leader());
  const auto answers = [&] {
    return std::ranges::count_if(node.outbox.services, [](const ServiceMessage& message) {
      return std::holds_alternative<HealReply>(message.body);
    });
  };
  std::ptrdiff_t answers_before = 0;
  static_cast<Throwing&>(*node.machine).on_save = [&] { answers_before = answers(); };
  node.replica->receive(ServiceMessage{group.follower(), node.id, HealRequest{}}, {});
  REQUIRE(node.replica->failure());
  CHECK(answers_before == 1);
  CHECK(answers() == 1);
}

TEST_CASE("a machine that has thrown is not asked for a flush", "[replica][durable]") {
  NoWitness witness;
  RegisterStore store;
  HandGroup group(1, {}, [&](NodeId) {
    return std::make_unique<DurableRegister>(witness, MachineTraits{true, 0}, store);
  });
  group.propose(1);
  group.hold_jobs({1});
  store.on_call = [&](std::string_view called) {
    CHECK(called != "request_durable");
    if (called == "apply") throw std::runtime_error("a hiccup");
  };
  group.replica({1}).propose({}, never, [](const Result<Applied>&) {});
  group.settle();
  group.replica({1}).take_snapshot([](const Result<void>&) {});
  group.release_jobs();
  group.settle();
  CHECK(group.replica({1}).failure());
}

TEST_CASE("a flush is refused after a capture for a backup has thrown", "[replica][durable]") {
  NoWitness witness;
  RegisterStore store;
  HandGroup group(1, {}, [&](NodeId) {
    return std::make_unique<DurableRegister>(witness, MachineTraits{}, store);
  });
  group.run_for(seconds(1));
  group.propose(1);
  store.on_call = [](std::string_view called) {
    if (called == "capture") throw std::runtime_error("a hiccup");
  };
  group.replica({1}).read(
      ReadLevel::stale, replica::never, [&](Index) { group.replica({1}).back_up(); },
      [](const Result<void>&) {});
  const auto told = HandGroup::nobody();
  group.replica({1}).take_snapshot(HandGroup::tell(told));
  group.run_for(seconds(1));
  CHECK(told->value().code() == Errc::machine_failed);
}

TEST_CASE("a caller is answered once if memory runs out meanwhile", "[replica]") {
  HandGroup group(3);
  HandNode& node = group.node(group.leader());
  int answers = 0;
  node.replica->read(ReadLevel::linearizable, node.driver.time, {},
                     [&](const Result<void>&) { ++answers; });
  node.driver.next_wake_throws = true;
  node.replica->tick();
  node.replica->run_completions();
  CHECK(node.replica->failure());
  CHECK(answers == 1);
}

// Swallowed, it would leave a group that has ended without telling anybody.
TEST_CASE("a replica that runs out of memory while it fails throws", "[replica][durable]") {
  NoWitness witness;
  RegisterStore store;
  HandGroup group(1, {}, [&](NodeId) {
    return std::make_unique<DurableRegister>(witness, MachineTraits{}, store);
  });
  group.propose(1);
  group.node({1}).driver.next_wake_throws = true;
  store.damage = Error{Errc::corrupt, "a damaged file"};
  CHECK_THROWS_AS(group.replica({1}).tick(), std::bad_alloc);
}

TEST_CASE("the time in which a leader stood still is no round trip", "[replica]") {
  HandGroup group(3);
  HandNode& leader = group.node(group.leader());
  const NodeId follower = group.follower();
  group.isolate(follower);
  group.run_for(2 * GroupOptions{}.timing.heartbeat);
  leader.driver.time += seconds(60);
  group.heal();
  group.run_for(2 * GroupOptions{}.timing.heartbeat);
  CHECK(leader.replica->core().leader_state()->peers.at(follower).contact.round_trip() <
        seconds(1));
}

TEST_CASE("a replica that runs out of memory in a turn fails and answers", "[replica]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  group.node(leader).outbox.lacks_memory = true;
  const auto told = HandGroup::nobody();
  group.replica(leader).read(ReadLevel::linearizable, never, {}, HandGroup::tell(told));
  group.run_for(seconds(1));
  CHECK(told->value().code() == Errc::machine_failed);
  CHECK(group.replica(leader).status().role == RoleNow::follower);
}

}  // namespace raft::replica::ending_cases
