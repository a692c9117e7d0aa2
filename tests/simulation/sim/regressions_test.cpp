// Faults of the simulator itself that once raised a false alarm. Each test builds its situation by
// hand, so it does not depend on what a seed draws.
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "sim/run/script.hpp"
#include "storage/snapshot_format.hpp"
#include "tests/simulation/sim/calm_cluster.hpp"

namespace raft::sim {
namespace {

using namespace std::chrono_literals;

/// Keeps the events of a paused process, and runs them latest first.
struct Backwards final : Loop, LogWatch {
  void after(Duration, Events::Function function) override { due.push_back(std::move(function)); }
  void elsewhere(Duration delay, Events::Function function) override {
    events.after(delay, std::move(function));
  }
  void log_synced() override {}
  void log_failed(GroupId) override {}
  void log_unread(GroupId, Index) override {}

  Events events{1};
  std::vector<Events::Function> due;
};

}  // namespace

// Such a copy knows no peer that could tell it that it is old, and leads at once.
TEST_CASE("a node is never rolled back to when it was the only voter", "[sim][regression]") {
  const std::uint64_t nodes = GENERATE(1U, 3U);
  CalmCluster scene(profile_of(nodes));
  scene.world.back_up(NodeId{1});
  for (int restart = 0; restart < 2; ++restart) {
    scene.world.stop(NodeId{1});
    scene.its_operator.start(NodeId{1});
    scene.world.run_for(2s);
  }
  CHECK(scene.world.roll_back(NodeId{1}) == (nodes > 1));
}

// It could bring back voters that were added and removed meanwhile, and that never return.
TEST_CASE("the operator adds no voters to members that it has not seen", "[sim][regression]") {
  const bool is_overtaken = GENERATE(false, true);
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    CalmCluster scene(profile_of(3, seed));
    const NodeId leader = scene.world.leader();
    scene.its_operator.regroup(leader, Operator::Regroup::add);
    const NodeId asked{std::stoull(scene.calls.unanswered().substr(sizeof "change of node"))};
    if (asked == leader) continue;
    scene.world.pause(asked, 1s);
    scene.world.on_node(leader, 0s, [&] {
      if (!is_overtaken) return;
      MembershipChange other;
      other.update.emplace_back().id = leader;
      other.update.back().attributes = "changed";
      scene.world.replica(leader)->change_membership(other, [](const Result<void>&) {});
    });
    scene.world.run_for(10s);
    CHECK(scene.calls.unanswered().empty());
    CHECK((scene.world.checkers().membership().membership->members.size() == 3) == is_overtaken);
    return;
  }
  FAIL("no follower was ever asked");
}

TEST_CASE("the operator promotes no learner whose disk is lost", "[sim][regression]") {
  CalmCluster scene(profile_of(4));
  const NodeId learner{scene.world.leader() == NodeId{4} ? 3U : 4U};
  scene.its_operator.demote(learner);
  scene.world.run_for(4s);
  REQUIRE_FALSE(scene.world.checkers().membership().membership->is_voter(learner));
  const bool is_lost = GENERATE(false, true);
  scene.world.node(learner).is_lost = is_lost;
  scene.its_operator.promote(learner);
  CHECK(scene.calls.unanswered().empty() == is_lost);
}

TEST_CASE("no disk is lost that a change on its way will need", "[sim][regression]") {
  CalmCluster scene(profile_of(3));
  CHECK(scene.its_operator.can_lose(NodeId{2}));
  scene.its_operator.regroup(NodeId{2}, Operator::Regroup::shrink);
  CHECK_FALSE(scene.its_operator.can_lose(NodeId{2}));
}

// Its membership may be out of date, and the operator would wipe a node that a newer one needs.
TEST_CASE("the operator does not ask a deposed leader who the members are", "[sim][regression]") {
  CalmCluster scene(profile_of(3));
  const NodeId deposed = scene.world.leader();
  scene.world.pause(deposed, 60s);
  const auto is_replaced = [&] { return scene.world.leader() && scene.world.leader() != deposed; };
  REQUIRE(scene.world.run_until(is_replaced, 30s));
  scene.world.crash(scene.world.leader());
  REQUIRE(scene.world.replica(deposed)->core().is_leader());
  CHECK_FALSE(scene.world.leader());
  CHECK_FALSE(scene.its_operator.can_lose(deposed));
}

// After an apply() that has thrown, a flush would store its predecessors under the last commit.
TEST_CASE("the simulated store flushes only what was committed", "[sim][regression]") {
  struct Count final : MemoryMachine {
    Bytes apply(const AppliedEntry&) override { return marks += 'i'; }
    Bytes save() const override { return marks; }
    void load(const Bytes& saved) override { marks = saved; }
    Bytes marks;
  } count;
  FlushPoints points;
  FlushedMachine store(count, points, 1, [](Index, std::uint64_t) {});
  store.apply({});
  REQUIRE(store.commit(Index{1}, {}));
  REQUIRE(points.empty());
  store.apply({});
  REQUIRE(store.flush());
  CHECK((points.empty() || points.newest().state == "i"));
  REQUIRE(store.commit(Index{2}, {}));
  REQUIRE(store.flush());
  CHECK(points.newest().state == "ii");
}

TEST_CASE("a removed file does not rot, although a power cut may bring it back",
          "[sim][regression]") {
  CalmCluster scene(profile_of(1));
  scene.world.stop(NodeId{1});
  SimulatedFiles& files = scene.world.node(NodeId{1}).disk->files();
  const auto file = files.create("removed").value();
  REQUIRE((file->append("content") && file->sync() && files.sync_folder()));
  REQUIRE(files.remove("removed"));
  for (int flip = 0; flip < 30; ++flip) scene.world.rot(NodeId{1});
  CHECK(files.backup().at("removed") == "content");
}

TEST_CASE("a process that wakes up gets its batches confirmed in order", "[sim][regression]") {
  Backwards loop;
  Disk disk;
  const auto weather = std::make_shared<DiskWeather>();
  Ledger ledger;
  core::Random random(1);
  Effects effects;
  SimulatedStorageThread thread({loop.events, loop, disk, weather, ledger, random, effects, loop});
  std::string order;
  for (const char batch : {'a', 'b', 'c'}) {
    SimulatedStorageThread::Item item;
    item.done = [&order, batch](const replica::Storage::Written&) { order += batch; };
    thread.submit(std::move(item));
  }
  while (!loop.events.empty()) loop.events.run_next();
  for (auto event = loop.due.rbegin(); event != loop.due.rend(); ++event) (*event)();
  CHECK(order == "abc");
}

TEST_CASE("of two pauses that overlap the later end counts", "[sim][regression]") {
  CalmCluster scene(profile_of(1));
  const Duration begun = scene.world.now();
  scene.world.pause(NodeId{1}, 2s);
  scene.world.pause(NodeId{1}, 1s);
  Duration woken{0};
  scene.world.on_node(NodeId{1}, 0s, [&] { woken = scene.world.now(); });
  scene.world.run_for(3s);
  CHECK(woken - begun == 2s);
}

TEST_CASE("a call is not overdue before its node can see that its clock has jumped",
          "[sim][regression]") {
  CalmCluster scene(profile_of(1));
  scene.world.run_for(2s);
  const Node& node = scene.world.node(NodeId{1});
  const Instant deadline = node.clock.at(scene.world.now()) + 1s;
  scene.calls.begin(node.id, "unanswered call", {}, deadline);
  scene.nemesis.follow({{0s, ActionKind::jump_clock, node.id, {}, 5000}});
  scene.world.run_for(1ms);
  REQUIRE(node.clock.at(scene.world.now()) > deadline + 2s);
  CHECK(scene.calls.overdue().empty());
  scene.world.run_for(200ms);
  CHECK_FALSE(scene.calls.overdue().empty());
}

// A majority stops being one when a change adds abandoned nodes. Then all nodes come back.
TEST_CASE("a node whose write hangs on a stalled disk comes back too", "[sim][regression]") {
  bool is_reached = false;
  for (std::uint64_t seed = 1; seed <= 200 && !is_reached; ++seed) {
    Profile profile = profile_of(3, seed);
    profile.only_core_recovers = true;
    profile.allowed = Options::every_fault();
    const World* world = nullptr;
    CalmCluster scene(profile, [&](NodeId, const std::string& line) {
      if (!line.starts_with("everybody comes back")) return;
      for (const NodeId id : world->up()) {
        is_reached |= world->node(id).disk_weather->stalled_until > world->now();
      }
    });
    world = &scene.world;
    scene.its_operator.regroup(NodeId{1}, Operator::Regroup::add);
    scene.liveness.judge();
    if (is_reached) CHECK(scene.violation().empty());
  }
  CHECK(is_reached);
}

TEST_CASE("a member whose disk hangs is no member without room", "[sim][regression]") {
  Profile profile = profile_of(3, GENERATE(range<std::uint64_t>(1, 25)));
  profile.only_core_recovers = profile.rest_is_cramped = profile.is_durable = true;
  profile.allowed = {Fault::stalled_disk};
  profile.group.retention.trailing_entries = 0;
  profile.group.retention.snapshot_log_entries = 1;
  profile.group.tuning.inflight_appends_max = 1;
  profile.group.tuning.snapshot_patience = 1s;
  CalmCluster scene(profile);
  scene.liveness.judge();
  CHECK(scene.violation() == "");
}

// No replica heals during a split, which outlasts the wrong state that has caused it.
TEST_CASE("the operator settles a split while a minority stays away", "[sim][regression]") {
  Profile profile = profile_of(5);
  profile.only_core_recovers = true;
  profile.group.integrity.compare = true;
  CalmCluster scene(profile);
  scene.world.stop(NodeId{4});
  scene.world.stop(NodeId{5});
  scene.world.run_for(5s);
  Node& wrong = scene.world.node(scene.follower());
  damage_state(scene.world, wrong.id, {}, false);
  scene.clients.front().inquiries().compare(scene.leader());
  REQUIRE(scene.world.run_until([&] { return scene.its_operator.sees_split({}); }, 60s));
  scene.world.run_for(5s);  // Until all three know of it.
  wrong.process->group({})->observed().spoil(0);
  wrong.damage = {};
  scene.liveness.judge();
  REQUIRE(scene.liveness.was_core_alone());
  CHECK(scene.its_operator.has_seen_split());
  CHECK(scene.violation().empty());
}

// A snapshot that arrives while its receiver stops is restored only by the next start.
TEST_CASE("a wrong state counts as copied if a start takes it from a peer", "[sim][regression]") {
  CalmCluster scene;
  World& world = scene.world;
  const NodeId wrong = scene.leader();
  const NodeId receiver = scene.follower();
  damage_state(world, wrong, {}, false);
  REQUIRE(scene.clients.front().writes_something(1s));
  scene.its_operator.take_snapshot(wrong);
  world.run_for(2s);
  world.stop(receiver);
  world.stop(wrong);
  world.start(wrong);
  REQUIRE(world.node(wrong).damage_of({}).flaw != 0);
  CHECK_FALSE(world.has_copied_flaw({}));

  SimulatedFiles::Backup files = world.node(receiver).disk->files().backup();
  for (const auto& [name, content] : world.node(wrong).disk->files().backup()) {
    if (storage::parse_snapshot_name(name, {})) files[name] = content;
  }
  world.node(receiver).disk->files().restore(files);
  world.node(receiver).damage[{}].has_struck = GENERATE(false, true);
  world.start(receiver);
  REQUIRE(world.node(receiver).damage_of({}).flaw != 0);
  CHECK(world.has_copied_flaw({}));
}

// A seed alone is another run as soon as any draw changes.
TEST_CASE("every run on file has its own schedule of faults", "[sim][regression]") {
  std::size_t scripts = 0;
  for (const auto& file : std::filesystem::directory_iterator(SEEDS_FOLDER)) {
    if (file.path().extension() != ".txt") continue;
    std::ostringstream text;
    text << std::ifstream(file.path()).rdbuf();
    INFO(file.path());
    CHECK(script_from(text.str()).value().schedule.has_value());
    ++scripts;
  }
  CHECK(scripts > 0);
}

}  // namespace raft::sim
