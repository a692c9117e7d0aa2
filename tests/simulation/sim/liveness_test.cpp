// Shows that each invariant of liveness fires: clusters in good order, and somebody who spoils what
// is judged. A bound that nobody can miss would find nothing.
#include <algorithm>
#include <catch2/catch.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <libraft/bytes.hpp>

#include "maintenance/lasting_faults.hpp"
#include "scenarios/scenarios.hpp"
#include "tests/simulation/sim/calm_cluster.hpp"

namespace raft::sim {
namespace {

using namespace std::chrono_literals;

struct Yard : CalmCluster {
  using CalmCluster::CalmCluster;

  void play(void (*scenario)(Stage&)) {
    Stage stage(*this);
    scenario(stage);
  }
  /// Returns when the leader has heard of it.
  void fill_disks() {
    for (const NodeId id : world.ids()) world.node(id).disk_weather->is_full = true;
    world.run_for(200ms);
  }
  /// From now on, again and again.
  void keep_doing(Duration pace, const std::function<void()>& what) {
    world.later(pace, [this, pace, what] {
      what();
      keep_doing(pace, what);
    });
  }
};

}  // namespace

TEST_CASE("a cluster in good order owes nothing", "[sim][liveness]") {
  Yard yard;
  yard.liveness.elects();
  yard.liveness.commits();
  yard.liveness.stays_calm();
  yard.play(scenarios::isolates_one);
  yard.play(scenarios::cuts_leader);
  yard.liveness.has_answered();
  yard.liveness.idles();
  yard.liveness.takes_snapshots();
  CHECK(yard.violated() == "");
}

TEST_CASE("V38 does not expect a leader to know a silent voter's shortage", "[sim][liveness]") {
  Profile profile = profile_of(3);
  profile.allowed = {Fault::partition};
  Yard yard(profile);
  Stage stage(yard);
  maintenance::LastingFaults faults(stage);
  const NodeId silent = yard.follower();
  const bool has_reported = GENERATE(false, true);
  if (has_reported) yard.fill_disks();
  faults.strike(silent, maintenance::LastingFaults::Kind::cut_off);
  yard.fill_disks();
  for (const NodeId id : yard.world.ids()) {
    CHECK(faults.seems_to_have_room(id) == (id == silent && !has_reported));
  }
}

TEST_CASE("a copy that an earlier comparison is just confirming is not A7", "[sim][liveness]") {
  Profile profile = profile_of(3, GENERATE(range<std::uint64_t>(1, 13)));
  profile.group.integrity.compare = true;
  profile.group.retention.trailing_entries = 2;
  Yard yard(profile);
  Stage stage(yard);
  const NodeId copy = yard.follower();
  maintenance::LastingFaults(stage).leave_behind(copy);
  yard.its_operator.start(copy);
  const auto has_ended = [&](NodeId id) {
    return yard.world.works(id) && stage.status(id).counters.comparisons > 0;
  };
  const NodeId first = GENERATE(false, true) ? copy : yard.leader();
  for (int left = 1'000'000; left > 0 && !has_ended(first); --left) yard.world.run_for(100us);
  REQUIRE(has_ended(first));
  REQUIRE(stage.status(copy).counters.snapshots_installed == 1);
  yard.play(scenarios::compares);
  CHECK(yard.violation() == "");
}

TEST_CASE("the empty entry of a change that changes nothing is not W3", "[sim][liveness]") {
  Yard yard;
  World& world = yard.world;
  const NodeId leader = yard.leader();
  replica::Proposal sets_alarm;
  sets_alarm.machine_version = 2;
  util::Writer out(sets_alarm.command.bytes);
  out.u8(1);
  out.bytes("key");
  out.bytes("value");
  yard.clients.front().inquiries().propose(leader, sets_alarm, {});
  world.run_for(50ms);
  REQUIRE(world.node(leader).process->group({})->observed().last_deadline());
  world.on_node(leader, 1ms, [&, leader] {
    world.replica(leader)->change_membership({}, [](const Result<void>& done) { CHECK(done); });
  });
  yard.liveness.meets_deadlines();
  CHECK(yard.violation() == "");
}

TEST_CASE("a slow leader that hands over in the quiet phase is not A7", "[sim][liveness]") {
  Profile profile = profile_of(3, GENERATE(range<std::uint64_t>(1, 13)));
  profile.machine_blocks = false;
  Yard yard(profile);
  Inquiries& inquiries = yard.clients.front().inquiries();
  yard.keep_doing(200ms, [&] { inquiries.propose(NodeId{1}, {inquiries.fresh_command()}, {}); });
  yard.play(scenarios::slows_leader);
  CHECK(yard.violation() == "");
}

TEST_CASE("a write that a sync has held up until the leader's loss is not V22", "[sim][liveness]") {
  World* world = nullptr;
  Yard yard(profile_of(3, GENERATE(range<std::uint64_t>(1, 5))),
            [&](NodeId, const std::string& line) {
              if (world == nullptr || !line.starts_with("pauses")) return;
              for (const NodeId id : world->ids()) world->node(id).held_until = world->now() + 8ms;
            });
  world = &yard.world;
  yard.play(scenarios::loses_leader);
  CHECK(yard.violation() == "");
}

TEST_CASE("a preferred node that takes over from an idle leader is not V23", "[sim][liveness]") {
  Profile profile = profile_of(3);
  profile.faults = {Fault::priorities};
  Yard yard(profile);
  yard.world.later(100ms * GENERATE(range(10, 18)),
                   [&yard] { yard.its_operator.transfer(yard.follower()); });
  yard.play(scenarios::rests);
  CHECK(yard.violation() == "");
}

// Full disks keep the groups awake until the suspension, and a probe gives them their next turn.
TEST_CASE("a leader that falls asleep right after a suspension is not V31", "[sim][liveness]") {
  Profile profile = profile_of(3, GENERATE(range<std::uint64_t>(1, 9)));
  profile.groups = 2;
  profile.group.probe_members = true;
  Yard yard(profile);
  yard.fill_disks();
  yard.world.run_for(3s);
  for (const NodeId id : yard.world.ids()) yard.world.node(id).disk_weather->is_full = false;
  yard.world.pause(yard.leader(), 2s);
  yard.world.run_for(3s);
  CHECK(yard.violation() == "");
}

TEST_CASE("no leader in time is V1", "[sim][liveness]") {
  Yard yard;
  for (const NodeId id : yard.world.ids()) yard.world.cut_off(id);
  yard.world.run_for(3s);
  yard.liveness.elects();
  CHECK(yard.violated() == "V1");
}

TEST_CASE("a new term in quiet times is V1", "[sim][liveness]") {
  Yard yard;
  yard.world.later(1s, [&] { yard.world.crash(yard.leader()); });
  yard.liveness.stays_calm();
  CHECK(yard.violated() == "V1");
}

TEST_CASE("a cluster that commits nothing is V2", "[sim][liveness]") {
  Yard yard;
  yard.fill_disks();
  yard.liveness.commits();
  CHECK(yard.violated() == "V2");
}

TEST_CASE("a new term while all disks stand still is V11", "[sim][liveness]") {
  Yard yard;
  yard.world.later(100ms, [&] { yard.world.crash(yard.leader()); });
  yard.play(scenarios::stalls_disks);
  CHECK(yard.violated() == "V11");
}

TEST_CASE("writes that are refused because the leader's disk is full are V12", "[sim][liveness]") {
  Yard yard;
  yard.fill_disks();
  yard.play(scenarios::fills_leader);
  CHECK(yard.violated() == "V12");
}

TEST_CASE("what is committed and does not reach everybody is V2", "[sim][liveness]") {
  Yard yard;
  yard.world.cut_off(yard.follower());
  yard.liveness.commits();
  CHECK(yard.violated() == "V2");
}

TEST_CASE("a call without an answer is V3", "[sim][liveness]") {
  Yard yard;
  World& world = yard.world;
  const Instant until = world.node(NodeId{1}).clock.at(world.now()) + 1s;
  yard.calls.begin(NodeId{1}, "write", {}, until);
  world.run_for(1500ms);
  CHECK(yard.calls.overdue() == "");
  world.run_for(1s);
  CHECK(yard.calls.overdue() == "write of node 1");
  yard.liveness.has_answered();
  CHECK(yard.violated() == "V3");
}

TEST_CASE("a learner that is never promoted is V4", "[sim][liveness]") {
  Yard yard;
  World& world = yard.world;
  yard.its_operator.join_new();
  const NodeId id = world.ids().back();
  yard.world.cut_off(id);
  Member newcomer;
  newcomer.id = id;
  newcomer.instance = world.node(id).instance;
  newcomer.address = address_of(id);
  newcomer.promote = true;
  MembershipChange change;
  change.add_learners.push_back(newcomer);
  const NodeId leader = yard.leader();
  world.on_node(leader, Duration{0}, [&, leader] {
    world.replica(leader)->change_membership(change, [](const Result<void>&) {});
  });
  world.run_for(1s);
  yard.liveness.converges();
  CHECK(yard.violated() == "V4");
}

TEST_CASE("who does not catch up is V5", "[sim][liveness]") {
  Yard yard;
  yard.world.cut_off(yard.follower());
  World& world = yard.world;
  const NodeId leader = yard.leader();
  world.on_node(leader, Duration{0}, [&, leader] {
    world.replica(leader)->propose({{}, 0, "x"}, replica::never, [](const Result<Applied>&) {});
  });
  world.run_for(100ms);
  yard.liveness.converges();
  CHECK(yard.violated() == "V5");
}

TEST_CASE("a leader that goes while somebody else is cut off is V7", "[sim][liveness]") {
  Yard yard;
  yard.world.later(1s, [&] { yard.world.crash(yard.leader()); });
  yard.play(scenarios::isolates_one);
  CHECK(yard.violated() == "V7");
}

TEST_CASE("a leader that is cut off and leads on is V8", "[sim][liveness]") {
  Yard yard;
  yard.keep_doing(1ms, [&] { yard.world.network().heal_all(); });
  yard.play(scenarios::cuts_leader);
  CHECK(yard.violated() == "V8");
}

TEST_CASE("events without end, or talk, in an idle cluster are V9", "[sim][liveness]") {
  Yard yard;
  World& world = yard.world;
  const NodeId id = yard.follower();
  SECTION("events") {
    yard.keep_doing(100us, [] {});
  }
  SECTION("messages") {
    yard.keep_doing(100ms, [&, id] {
      world.on_node(id, Duration{0}, [&, id] {
        world.replica(id)->read(ReadLevel::linearizable, replica::never, {},
                                [](const Result<void>&) {});
      });
    });
  }
  yard.liveness.idles();
  CHECK(yard.violated() == "V9");
}

}  // namespace raft::sim
