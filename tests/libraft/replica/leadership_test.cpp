// Work for the leader alone, and leaders that are preferred.
#include <catch2/catch.hpp>
#include <map>
#include <set>

#include "tests/libraft/replica/hand_group.hpp"
#include "tests/libraft/replica/text_machine.hpp"

namespace raft::test::leadership::leadership_cases {

using namespace std::chrono_literals;

constexpr NodeId one{1};
constexpr NodeId two{2};
constexpr NodeId three{3};

struct Three {
  explicit Three(const std::map<NodeId, std::uint32_t>& priorities = {}, GroupOptions options = {})
      : group(3, options, [this](NodeId id) { return std::make_unique<DurableText>(text[id]); }) {
    for (const auto& [id, priority] : priorities) {
      options.priority = priority;
      group.restart(id, options, std::make_unique<DurableText>(text[id]));
    }
    group.connect();
  }

  /// Nothing yet, or the term.
  std::shared_ptr<Term> await_leadership(NodeId id) {
    auto term = std::make_shared<Term>();
    group.replica(id).await_leadership([term](const Result<Applied>& led) {
      if (led) *term = led->id.term;
    });
    return term;
  }
  HandGroup::Told propose(NodeId id, Term term) {
    auto told = HandGroup::nobody();
    group.replica(id).submit({Command{"client", 1, "bound"}, nullptr, 1, term}, replica::never,
                             [told](const Result<Applied>& result) {
                               *told = result ? Result<void>() : result.error();
                             });
    return told;
  }
  void transfer(NodeId to) {
    group.replica(group.leader()).transfer_leadership(to, [](const Result<void>&) {});
    group.run_for(100ms);
  }
  void kill(NodeId id) {
    group.isolate(id);
    for (const NodeId other : group.ids()) {
      if (other != id) group.replica(other).peer_lost(id);
    }
  }
  Term term() { return group.replica(group.leader()).core().term(); }

  std::map<NodeId, Text> text;
  HandGroup group;
};

Errc code_of(const HandGroup::Told& told) { return told->value_or(Errc::timed_out).code(); }

TEST_CASE("leadership is told once the entries of earlier terms are applied", "[leadership]") {
  Three t;
  const NodeId next = t.group.follower();
  const auto term = t.await_leadership(next);
  t.group.hold_jobs(next);
  t.group.propose(1);
  t.transfer(next);
  CHECK(t.group.leader() == next);
  CHECK(*term == Term{});
  t.group.release_jobs();
  t.group.settle();
  CHECK(*term == t.term());
  CHECK(t.text[next].content == t.text[t.group.follower()].content);
}

TEST_CASE("the end of a leadership is told, whatever its reason", "[leadership]") {
  GroupOptions options;
  options.integrity.heal = true;
  Three t({}, options);
  const NodeId leader = t.group.leader();
  const auto ended = HandGroup::nobody();
  t.group.replica(leader).await_leadership_end(t.term(), HandGroup::tell(ended));
  t.group.run_for(2s);
  CHECK_FALSE(ended->has_value());
  SECTION("a transfer") { t.transfer({}); }
  SECTION("a partition") { t.group.isolate(leader); }
  SECTION("a failure") { t.group.replica(leader).fail({Errc::machine_failed, "it threw"}); }
  SECTION("damage") { t.text[leader].damage = Error{Errc::corrupt, "a rotten block"}; }
  SECTION("a stop") { t.group.replica(leader).wind_down(); }
  t.group.run_for(1s);
  CHECK(ended->has_value());
}

TEST_CASE("a proposal that is bound to a term is never forwarded", "[leadership]") {
  Three t;
  const NodeId leader = t.group.leader();
  const NodeId follower = t.group.follower();
  const Term term = t.term();
  HandGroup::Told told;
  SECTION("on a follower") { told = t.propose(follower, term); }
  SECTION("on a leader of a later term") {
    t.transfer(follower);
    t.transfer(leader);
    told = t.propose(leader, term);
  }
  SECTION("during a transfer") {
    t.group.replica(leader).transfer_leadership(follower, [](const Result<void>&) {});
    told = t.propose(leader, term);
  }
  SECTION("on a leader that is deposed without knowing it") {
    t.group.isolate(leader);
    told = t.propose(leader, term);
    t.group.run_for(3s);
    t.group.heal();
  }
  t.group.run_for(2s);
  CHECK(code_of(told) == Errc::not_leader);
  CHECK(t.text[follower].content.empty());
  told = t.propose(t.group.leader(), t.term());
  t.group.run_for(200ms);
  CHECK(t.text[follower].content == "bound");
}

TEST_CASE("a change of the membership can be awaited", "[leadership]") {
  Three t;
  t.group.run_for(1s);
  replica::Replica& follower = t.group.replica(t.group.follower());
  const auto told = HandGroup::nobody();
  follower.await_membership(follower.applied_membership().index, HandGroup::tell(told));
  t.group.propose(1);
  CHECK_FALSE(told->has_value());
  MembershipChange change;
  change.update.push_back({one, std::nullopt, "new"});
  t.group.replica(t.group.leader()).change_membership(change, [](const Result<void>&) {});
  t.group.run_for(200ms);
  CHECK(told->value_or(Errc::timed_out));
  CHECK(follower.applied_membership().membership->find(one)->attributes == "new");
}

TEST_CASE("leadership moves to the highest priority and stays there", "[leadership]") {
  Three t({{one, 1}, {two, 5}, {three, 3}});
  t.transfer(one);
  const Term before = t.term();
  t.group.run_for(60s);
  CHECK(t.group.leader() == two);
  CHECK(t.term() == before.next());
  t.kill(two);
  t.group.run_for(10s);
  CHECK(t.group.leader() == three);
}

TEST_CASE("a preferred node that is not fit does not take over", "[leadership]") {
  Three t({{two, 5}});
  t.transfer(one);
  const Term before = t.term();
  SECTION("its machine lags") { t.group.hold_jobs(two); }
  SECTION("its disk hangs") { t.group.node(two).storage.is_stalled = true; }
  SECTION("its disk is full") { t.group.node(two).storage.full = true; }
  for (std::uint64_t second = 0; second < 20; ++second) {
    t.group.propose(second);
    t.group.run_for(1s);
  }
  CHECK(t.term() == before);
}

TEST_CASE("a preferred node that keeps losing leadership takes it less often", "[leadership]") {
  Three t({{two, 5}});
  int times = 0;
  for (int second = 0; second < 120; ++second) {
    t.group.run_for(900ms);
    times += t.group.leader() == two;
    t.transfer(one);
  }
  CHECK(times >= 4);
  CHECK(times <= 7);
}

TEST_CASE("priority 0 leads only if no other node can", "[leadership]") {
  const NodeId last{GENERATE(range<std::uint64_t>(2, 4))};
  const NodeId other = last == two ? three : two;
  Three t({{last, 0}});
  t.transfer(one);
  t.group.run_for(1s);
  SECTION("not after a failure, which takes no longer for it") {
    t.kill(one);
    t.group.run_for(100ms);
    CHECK(t.group.replica(other).core().is_leader());
  }
  SECTION("not after a transfer to anyone") {
    t.transfer({});
    CHECK(t.group.leader() == other);
  }
  SECTION("but when its log is needed, until the other node has caught up") {
    t.group.isolate(other);
    t.group.propose(1);
    t.group.heal();
    t.kill(one);
    t.group.run_for(200ms);
    CHECK(t.group.replica(last).core().is_leader());
    t.group.run_for(5s);
    CHECK(t.group.leader() == other);
  }
}

TEST_CASE("a group whose nodes all have priority 0 has a leader", "[leadership]") {
  Three t({{one, 0}, {two, 0}, {three, 0}});
  const Term term = t.term();
  t.group.run_for(20s);
  CHECK(t.term() == term);
}

TEST_CASE("a leader counts the answers that came while it slept", "[replica][sleep]") {
  const Timing timing;
  HandGroup group(3);
  group.connect();
  const NodeId id = group.leader();
  group.run_for(3 * timing.election_timeout);
  replica::Replica& leader = group.replica(id);
  while (!leader.core().has_ready()) {  // Until heartbeats are due.
    group.node(id).driver.time += timing.tick;
    leader.tick();
  }
  for (const NodeId each : group.ids()) group.node(each).driver.lets_sleep = true;
  group.settle();
  REQUIRE(leader.is_asleep());
  group.node(id).driver.lets_sleep = false;
  group.isolate(id);
  leader.wake_up();
  group.run_for(timing.election_timeout - timing.heartbeat / 2);
  CHECK(leader.core().is_leader());
}

// The answers would be dropped, and the next read would wait for a heartbeat.
TEST_CASE("a leader does not fall asleep during a read round", "[replica][sleep]") {
  GroupOptions options;
  options.lease_reads = true;  // The rounds that renew a lease need no request.
  NoWitness witness;
  HandGroup group(3, options, [&](NodeId) {
    return std::make_unique<VolatileRegister>(witness, MachineTraits{false, 0});
  });
  group.connect();
  group.run_for(3 * options.timing.election_timeout);
  HandNode& node = group.node(group.leader());
  const core::Leader& leader = *node.replica->core().leader_state();
  for (int ticks = 0; ticks < 10 && !leader.reads.under_way(); ++ticks) {
    node.driver.time += options.timing.tick;
    node.replica->tick();
  }
  REQUIRE(leader.reads.under_way());
  node.driver.lets_sleep = true;
  node.replica->pump();
  CHECK_FALSE(node.replica->is_asleep());
  group.settle();
  node.replica->pump();
  CHECK_FALSE(leader.reads.under_way());
}

TEST_CASE("a leader that is cut off confirms no change, not even an empty one", "[replica]") {
  test::HandGroup group(3);
  group.connect();
  const NodeId leader = group.leader();
  group.isolate(leader);
  const auto told = test::HandGroup::nobody();
  group.replica(leader).change_membership({}, test::HandGroup::tell(told));
  group.settle();
  CHECK_FALSE(told->has_value());
}

TEST_CASE("probes wake a replica only if they bring news", "[replica][sleep]") {
  HandGroup group(3);
  group.connect();
  const NodeId id = group.leader();
  const NodeId peer = group.follower();
  replica::Replica& leader = group.replica(id);
  for (const NodeId each : group.ids()) group.node(each).driver.lets_sleep = true;
  REQUIRE(group.run_until([&] { return leader.is_asleep(); }));

  const ClusterVersion newest = replica::newest_version({});
  VersionReply reply{group.node(peer).instance, newest, newest};
  leader.receive(ServiceMessage{peer, id, VersionRequest{}}, {});
  leader.receive(ServiceMessage{peer, id, reply}, {});
  CHECK(leader.is_asleep());
  ++reply.priority;
  leader.receive(ServiceMessage{peer, id, reply}, {});
  CHECK_FALSE(leader.is_asleep());
}

// Catches a step that counts as part of the next outage.
TEST_CASE("a sleeping replica stores its date after a step, and sleeps again", "[replica][sleep]") {
  HandGroup group(3);
  group.connect();
  HandNode& node = group.node(group.follower());
  node.driver.date_offset = std::chrono::years(70);
  for (const NodeId each : group.ids()) group.node(each).driver.lets_sleep = true;
  REQUIRE(group.run_until([&] { return node.replica->is_asleep(); }));
  const DatedTime& stored = node.replica->core().write_queue().durable().dated;
  const Duration before = stored.founding_date();
  node.driver.date_offset += std::chrono::hours(1);
  group.run_for(std::chrono::seconds(1));
  CHECK(stored.founding_date() == before + std::chrono::hours(1));
  CHECK(group.run_until([&] { return node.replica->is_asleep(); }));
}

TEST_CASE("any word of a member wakes a leader that fell asleep without it", "[replica][sleep]") {
  HandGroup group(3);
  group.connect();
  const NodeId id = group.leader();
  const NodeId peer = group.follower();
  replica::Replica& leader = group.replica(id);
  group.run_for(std::chrono::seconds(1));
  group.isolate(peer);
  group.run_for(std::chrono::seconds(1));
  for (const NodeId each : group.ids()) group.node(each).driver.lets_sleep = true;
  REQUIRE(group.run_until([&] { return leader.is_asleep(); }));

  const ClusterVersion newest = replica::newest_version({});
  leader.receive(ServiceMessage{peer, id, VersionReply{group.node(peer).instance, newest, newest}},
                 {});
  CHECK_FALSE(leader.is_asleep());
}

}  // namespace raft::test::leadership::leadership_cases
