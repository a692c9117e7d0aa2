// Nodes and links that are slow rather than dead, and who leads then.
#include <algorithm>
#include <catch2/catch.hpp>

#include "tests/libraft/replica/texts.hpp"

namespace raft::test::slow_nodes_cases {

using namespace texts;

void send_write(Texts& t, NodeId through) {
  t.group.replica(through).propose({{}, 0, "x"}, replica::never, [](const Result<Applied>&) {});
}

/// Writes without a pause while the disks of these nodes take 200 ms.
void run_with_slow_disks(Texts& t, const std::vector<NodeId>& slow, Duration duration) {
  for (const NodeId id : slow) t.group.node(id).storage.is_slow = true;
  for (Duration passed{0}; passed < duration; passed += 200ms) {
    send_write(t, t.third);
    t.group.run_for(200ms);
    for (const NodeId id : slow) t.group.node(id).storage.confirm_all();
  }
}

Result<void> transfer(Texts& t, NodeId to) {
  const auto told = HandGroup::nobody();
  t.group.replica(t.leader).transfer_leadership(to, HandGroup::tell(told));
  return t.await(told);
}

MemberHealth health_of(Texts& t, NodeId member, NodeId seen_by) {
  const std::optional<MemberHealth> health = t.status(seen_by).member(member).health;
  REQUIRE(health);
  return health.value_or(MemberHealth{});
}

TEST_CASE("a leader whose state machine hangs hands over", "[slow]") {
  Texts t(true, {});
  t.group.hold_jobs(t.leader);
  send_write(t, t.leader);
  t.group.run_for(700ms);
  CHECK(t.group.leader() != t.leader);
  CHECK(t.write_through(t.follower, "served"));
}

// Each next leader would capture as long and hand over too, and the peer would never be served.
TEST_CASE("a leader stays while it captures for a peer, but not if its machine hangs", "[slow]") {
  Texts t(true, checked(), 5);
  const Term term = t.status(t.leader).term;
  t.take_down(t.third);
  t.group.run_for(11s);
  t.fill();
  t.group.hold_jobs(t.leader);
  const bool apply_hangs = GENERATE(false, true);
  if (apply_hangs) {
    send_write(t, t.follower);
    t.group.run_for(20ms);
  }
  t.group.reconnect();
  REQUIRE(t.group.run_until([&] {
    return std::ranges::any_of(t.status(t.leader).members, [](const MemberStatus& member) {
      return member.replication && member.replication->receiving_snapshot;
    });
  }));
  const auto write_for = [&](Duration duration) {
    for (Duration passed{0}; passed < duration; passed += 100ms) {
      send_write(t, t.follower);
      t.group.run_for(100ms);
    }
  };
  const bool capture_hangs = GENERATE(false, true);
  write_for(10s);
  if (capture_hangs) t.group.run_for(2min);
  t.group.release_jobs();
  write_for(5s);
  CHECK(t.status(t.follower).term == (apply_hangs || capture_hangs ? term.next() : term));
  CHECK(t.status(t.third).counters.snapshots_installed == 1);
}

TEST_CASE("a leader stays through a long read, but not through one that hangs", "[slow]") {
  Texts t(true, {});
  t.group.hold_jobs(t.leader);
  t.group.replica(t.leader).read(
      ReadLevel::stale, replica::never, [](Index) {}, [](const Result<void>&) {});
  send_write(t, t.follower);
  t.group.run_for(3s);
  CHECK(t.group.leader() == t.leader);
  t.group.run_for(2s);
  CHECK(t.group.leader() != t.leader);
}

TEST_CASE("without handovers for slowness a leader stays, unless its disk is full", "[slow]") {
  TunedOptions options;
  options.hand_over_when_slow = false;
  Texts t(true, options);
  SECTION("its machine hangs") { t.group.hold_jobs(t.leader); }
  SECTION("its disk is slow") { run_with_slow_disks(t, {t.leader}, 10s); }
  send_write(t, t.leader);
  t.group.run_for(10s);
  CHECK(t.group.leader() == t.leader);
  t.group.node(t.leader).storage.full = true;
  t.group.run_for(3s);
  CHECK(t.group.leader() != t.leader);
}

TEST_CASE("a former leader answers what it took, and holds up nothing else", "[slow]") {
  Texts t(true, {});
  t.group.node(t.follower).driver.lets_sleep = true;  // It hears the heartbeats of the nodes.
  t.group.hold_jobs(t.leader);
  const auto told = HandGroup::nobody();
  t.group.replica(t.follower)
      .propose({{}, 0, "first"}, replica::never, [told](const Result<Applied>& result) {
        *told = result ? Result<void>() : result.error();
      });
  t.group.run_for(700ms);
  REQUIRE(t.group.leader() != t.leader);
  CHECK(t.write_through(t.follower, "second"));
  t.group.run_for(1s);
  CHECK_FALSE(told->has_value());
  SECTION("once its machine goes on") {
    t.group.release_jobs();
    CHECK(t.await(told));
  }
  SECTION("also if it has been removed meanwhile") {
    MembershipChange change;
    change.remove = {t.leader};
    const auto removed = HandGroup::nobody();
    t.group.replica(t.follower).change_membership(change, HandGroup::tell(removed));
    REQUIRE(t.await(removed));
    t.group.run_for(300ms);
    t.group.release_jobs();
    CHECK(t.await(told));
  }
  SECTION("or says that it cannot") {
    t.group.replica(t.leader).fail({Errc::machine_failed, {}});
    CHECK(t.await(told).code() == Errc::unknown_outcome);
  }
  CHECK(t.text[t.follower].content.ends_with("firstsecond"));
}

// Would keep callers without a session until their deadline, although a sound node leads.
TEST_CASE("the wait for a former leader that hangs is bounded", "[slow]") {
  Texts t(true, {});
  t.group.node(t.follower).driver.lets_sleep = true;
  replica::Replica& follower = t.group.replica(t.follower);
  std::size_t sent = 0;
  t.group.loses = [&](const ServiceMessage& message) {
    const bool is_request = std::holds_alternative<ProposeRequest>(message.body) ||
                            std::holds_alternative<ChangeRequest>(message.body);
    sent += is_request ? 1 : 0;
    return is_request;
  };
  const auto told = HandGroup::nobody();
  SECTION("for a command") {
    follower.propose({{}, 0, "once"}, replica::never, [told](const Result<Applied>& result) {
      *told = result ? Result<void>() : result.error();
    });
  }
  SECTION("for a change of members") { follower.change_membership({}, HandGroup::tell(told)); }
  t.group.settle();
  REQUIRE(transfer(t, t.third));
  t.group.run_for(1900ms);
  CHECK_FALSE(told->has_value());
  REQUIRE(t.group.run_until([&] { return told->has_value(); }, 200ms));
  CHECK(t.await(told).code() == Errc::unknown_outcome);
  t.group.run_for(1min);
  CHECK(sent == 1);
}

// The follower sees no other leader in between, and would keep its caller until the deadline.
TEST_CASE("a leader of a later term counts as another one, although it is the same node",
          "[slow]") {
  Texts t(true, {});
  t.group.loses = [](const ServiceMessage& message) {
    return std::holds_alternative<ProposeRequest>(message.body);
  };
  const auto told = HandGroup::nobody();
  t.group.replica(t.follower)
      .propose({{}, 0, "once"}, replica::never, [told](const Result<Applied>& result) {
        *told = result ? Result<void>() : result.error();
      });
  t.group.settle();
  t.group.isolate(t.follower);
  for (const auto& [from, to] : {std::pair(t.leader, t.third), std::pair(t.third, t.leader)}) {
    const auto transferred = HandGroup::nobody();
    t.group.replica(from).transfer_leadership(to, HandGroup::tell(transferred));
    REQUIRE(t.await(transferred));
  }
  REQUIRE(t.group.replica(t.follower).core().leader() == t.leader);
  t.group.heal();
  REQUIRE(t.group.run_until([&] { return told->has_value(); }, 3s));
  CHECK(t.await(told).code() == Errc::unknown_outcome);
}

// Would answer every command with `busy` while the former leader hangs.
TEST_CASE("commands that wait for a former leader leave their room to new ones", "[slow]") {
  Texts t(true, {});
  t.group.node(t.follower).driver.lets_sleep = true;
  t.group.loses = [&](const ServiceMessage& message) {
    return message.to == t.leader && std::holds_alternative<ProposeRequest>(message.body);
  };
  const Bytes large(replica::unlogged_bytes_max / 8, 'x');
  for (int times = 0; times < 8; ++times) {
    t.group.replica(t.follower).propose({{}, 0, large}, replica::never, [](auto&&) {});
  }
  REQUIRE(t.write_through(t.follower, "small").code() == Errc::busy);
  REQUIRE(transfer(t, t.third));
  t.group.run_for(200ms);
  CHECK(t.write_through(t.follower, "small"));
  CHECK(t.status(t.follower).pending_proposals == 8);
}

// Would leave open whether a leader was removed, just when its machine hangs.
TEST_CASE("a forwarded change does not wait for the leader's machine", "[slow]") {
  Texts t(true, {});
  t.group.hold_jobs(t.leader);
  send_write(t, t.leader);
  MembershipChange change;
  change.remove = {t.leader};
  const auto told = HandGroup::nobody();
  t.group.replica(t.follower).change_membership(change, HandGroup::tell(told));
  t.group.settle();
  REQUIRE(told->has_value());
  CHECK(t.await(told));
}

TEST_CASE("a single pause of the leader's disk is forgotten, also in an idle group", "[slow]") {
  Texts t(false, {});
  t.group.node(t.leader).storage.is_slow = true;
  send_write(t, t.leader);
  t.group.run_for(450ms);
  t.group.node(t.leader).storage.is_slow = false;
  t.group.node(t.leader).storage.confirm_all();
  t.group.run_for(1min);
  CHECK(t.group.leader() == t.leader);
  CHECK_FALSE(health_of(t, t.leader, t.leader).is_slow);
}

TEST_CASE("a follower whose syncs outlast the election timeout is not silent", "[slow]") {
  TunedOptions options;
  options.tuning.gathered_bytes_max = 0;  // Appends follow each other, in place of heartbeats.
  Texts t(false, options);
  const Term term = t.status(t.leader).term;
  t.take_down(t.third);
  t.group.node(t.follower).storage.is_slow = true;
  for (int ticks = 1; ticks <= 300; ++ticks) {
    send_write(t, t.leader);
    t.group.run_for(10ms);
    if (ticks % 60 == 0) t.group.node(t.follower).storage.confirm_all();
  }
  CHECK(t.status(t.leader).term == term);
  CHECK(t.status(t.leader).role == RoleNow::leader);
}

TEST_CASE("answers do not pile up on a follower whose disk hangs", "[slow]") {
  Texts t(false, GroupOptions{.thrifty = false});
  t.group.node(t.follower).storage.is_stalled = true;
  t.write("not acknowledged there");
  for (int reads = 0; reads < 100; ++reads) {
    REQUIRE(t.read(t.leader, ReadLevel::linearizable));
    t.group.run_for(10ms);
  }
  CHECK(t.group.replica(t.follower).core().write_queue().claims().size() == 1);
}

TEST_CASE("a new leader waits for its first answers while bytes arrive, but not for ever",
          "[slow]") {
  HandGroup group(3);
  const NodeId id = group.leader();
  replica::Replica& leader = group.replica(id);
  group.isolate(id);
  for (const NodeId peer : group.ids()) {
    if (peer != id) leader.peer_connected(peer);
  }
  const auto hear_for = [&](Duration duration) {
    for (Duration passed{0}; passed < duration; passed += 50ms) {
      const Instant now = group.node(id).driver.time;
      leader.peer_is_sending(NodeId{id.value % 3 + 1}, now.time_since_epoch(), now);
      group.run_for(50ms);
    }
  };
  hear_for(9s);
  CHECK(leader.core().is_leader());
  hear_for(2s);
  CHECK_FALSE(leader.core().is_leader());
}

// Catches a follower that takes the leader's sleep, which the link delivers late, for silence.
TEST_CASE("a follower that wakes waits for its leader while bytes arrive, but not for ever",
          "[slow]") {
  Texts t(false, {});
  for (const NodeId id : t.group.ids()) t.group.node(id).driver.lets_sleep = true;
  REQUIRE(t.group.run_until([&] { return t.status(t.follower).is_asleep; }));
  t.group.isolate(t.follower);
  replica::Replica& follower = t.group.replica(t.follower);
  follower.wake_up();
  const auto hear_for = [&](Duration duration) {
    for (Duration passed{0}; passed < duration; passed += 50ms) {
      const Instant now = t.group.node(t.follower).driver.time;
      follower.peer_is_sending(t.leader, now.time_since_epoch(), now);
      t.group.run_for(50ms);
    }
  };
  hear_for(2s);
  CHECK(follower.core().leader() == t.leader);
  hear_for(2s);
  CHECK(follower.core().leader() == NodeId{});
}

// Catches a leader that steps down while its request to wake waits behind the one to sleep.
TEST_CASE("a leader that wakes is patient also after an answer from before its sleep", "[slow]") {
  Texts t(false, {});
  for (const NodeId id : t.group.ids()) t.group.node(id).driver.lets_sleep = true;
  REQUIRE(t.group.run_until([&] { return t.status(t.leader).is_asleep; }));
  t.group.isolate(t.leader);
  replica::Replica& leader = t.group.replica(t.leader);
  leader.wake_up();
  for (const NodeId peer : {t.follower, t.third}) {
    PeerMark mark;
    mark.session = leader.core().leader_state()->peers.at(peer).session;
    const Duration clock = t.group.node(peer).driver.time.time_since_epoch();
    leader.receive({peer, t.leader, leader.core().term(), HeartbeatReply{mark}, clock});
  }
  for (Duration passed{0}; passed < 2s; passed += 50ms) {
    const Instant now = t.group.node(t.leader).driver.time;
    leader.peer_is_sending(t.follower, now.time_since_epoch(), now);
    t.group.run_for(50ms);
  }
  CHECK(leader.core().is_leader());
}

// Catches a node that expects its peer's clock to have run on during its own suspension.
TEST_CASE("after a suspension, silence is noticed also if the peer's clock has lagged", "[slow]") {
  Texts t(false, {});
  t.group.run_for(15s);
  const bool leads = GENERATE(true, false);
  const NodeId id = leads ? t.leader : t.follower;
  const NodeId peer = leads ? t.follower : t.leader;
  t.group.isolate(id);
  t.group.node(id).driver.time += 5s;
  for (Duration passed{0}; passed < 2s; passed += 50ms) {
    const Duration clock = t.group.node(peer).driver.time.time_since_epoch();
    t.group.replica(id).peer_is_sending(peer, clock, t.group.node(id).driver.time);
    t.group.run_for(50ms);
  }
  CHECK(t.group.replica(id).core().leader() == NodeId{});
}

TEST_CASE("a node that stops is not chosen as the successor", "[slow]") {
  Texts t(false, {});
  const bool is_first = GENERATE(false, true);
  const NodeId stopping = is_first ? t.follower : t.third;
  t.group.replica(stopping).wind_down();
  t.group.run_for(100ms);
  CHECK(transfer(t, stopping).code() == Errc::conflict);
  REQUIRE(transfer(t, {}));
  CHECK(t.group.leader() == (is_first ? t.third : t.follower));
}

// Catches a transfer that is refused just after the founding, because its target lags by one entry.
TEST_CASE("a node that knows no members yet does not decline to lead", "[slow]") {
  Text text;
  HandNode node(NodeId{2}, std::make_unique<VolatileText>(text));
  open_replica(node, {});
  node.replica->receive(Message{NodeId{1}, node.id, Term{2}, Heartbeat{}});
  node.replica->pump();
  REQUIRE(node.replica->core().leader() == NodeId{1});
  REQUIRE(node.outbox.messages.size() == 1);
  CHECK(std::get<HeartbeatReply>(node.outbox.messages[0].body).mark.health.can_lead());
}

TEST_CASE("a command that is slow on all nodes moves no leader", "[slow]") {
  Texts t(true, {});
  const Term term = t.status(t.leader).term;
  for (const NodeId id : t.group.ids()) t.group.hold_jobs(id);
  send_write(t, t.leader);
  t.group.run_for(10s);
  t.group.release_jobs();
  t.group.run_for(5s);
  CHECK(t.status(t.leader).term == term);
}

// Catches a leader that compares its whole wait with the follower's time for the last job.
TEST_CASE("a leader stays if a follower works off the same backlog a little sooner", "[slow]") {
  Texts t(true, {});
  const Term term = t.status(t.leader).term;
  for (const NodeId id : t.group.ids()) t.group.hold_jobs(id);
  send_write(t, t.leader);
  t.group.run_for(100ms);
  send_write(t, t.leader);
  t.group.run_for(8s);
  for (const NodeId id : t.group.ids()) t.group.node(id).worker.run_one();
  t.group.run_for(1100ms);
  t.group.node(t.follower).worker.run_one();
  t.group.run_for(300ms);
  REQUIRE(t.status(t.follower).applied > t.status(t.leader).applied);
  t.group.release_jobs();
  t.group.run_for(2s);
  CHECK(t.status(t.leader).term == term);
}

TEST_CASE("a leader with a slow disk hands over, unless the others are as slow", "[slow]") {
  TunedOptions options;
  options.probe_members = true;
  Texts t(false, options);
  const Term term = t.status(t.leader).term;
  SECTION("alone") {
    run_with_slow_disks(t, {t.leader}, 10s);
    CHECK(t.status(t.third).term == term.next());
    CHECK(t.status(t.third).leader != t.leader);
    for (const NodeId id : {t.follower, t.third}) {
      CHECK(health_of(t, t.leader, id).is_slow);
      CHECK(t.status(id).member(t.leader).state == MemberState::slow);
      CHECK_FALSE(health_of(t, t.follower, id).is_slow);
    }
  }
  SECTION("with a follower, or with all") {
    run_with_slow_disks(t, GENERATE(true, false) ? t.group.ids() : std::vector{t.leader, t.third},
                        20s);
    CHECK(t.status(t.leader).term == term);
  }
  SECTION("a follower alone, which is refused as the successor") {
    run_with_slow_disks(t, {t.follower}, 5s);
    CHECK(t.status(t.leader).term == term);
    CHECK(transfer(t, t.follower).code() == Errc::conflict);
  }
}

// Catches a pace that counts the wait behind a backlog, or that a sleeping leader keeps.
TEST_CASE("a member that has worked off a backlog can take the leadership", "[slow]") {
  TunedOptions options;
  options.tuning.apply_bytes_max = 2000;
  Texts t(true, options);
  const bool sleeps = GENERATE(false, true);
  for (const NodeId id : t.group.ids()) t.group.node(id).driver.lets_sleep = sleeps;
  t.group.hold_jobs(t.follower);
  for (int writes = 0; writes < 400; ++writes) t.write("x");
  while (t.status(t.follower).applied < t.status(t.leader).applied) {
    t.group.run_for(150ms);
    HandWorker& worker = t.group.node(t.follower).worker;
    if (!worker.waiting.empty()) worker.run_one();
  }
  t.group.release_jobs();
  t.group.run_for(3s);
  CHECK(t.status(t.leader).is_asleep == sleeps);
  CHECK_FALSE(health_of(t, t.follower, t.leader).is_slow);
  CHECK(transfer(t, t.follower));
}

TEST_CASE("a sleeping group forgets that a member was slow, as one that is awake does", "[slow]") {
  Texts t(false, {});
  run_with_slow_disks(t, {t.follower}, 5s);
  t.group.node(t.follower).storage.is_slow = false;
  t.group.node(t.follower).storage.confirm_all();
  for (const NodeId id : t.group.ids()) t.group.node(id).driver.lets_sleep = true;
  t.group.run_for(5s);
  REQUIRE(t.status(t.leader).is_asleep);
  CHECK(health_of(t, t.follower, t.leader).sync_time >= 100ms);
  t.group.run_for(30s);
  REQUIRE(t.status(t.leader).is_asleep);
  CHECK_FALSE(t.group.run_until([&] { return !t.status(t.leader).is_asleep; }, 70s));
  CHECK(health_of(t, t.follower, t.leader).sync_time == 0ms);
  CHECK(transfer(t, t.follower));
}

// Catches a node that takes its own log's word for it, although that log lacks the last change.
TEST_CASE("a node that lags after its start still corrects its address", "[slow]") {
  Texts t(false, {});
  t.group.node(t.third).address = "n" + to_string(t.third);
  t.write("the commit index is stored with this entry");
  t.take_down(t.third);
  t.write("missed");
  MembershipChange change;
  change.update.push_back({t.third, "elsewhere"});
  const auto changed = HandGroup::nobody();
  t.group.replica(t.leader).change_membership(change, HandGroup::tell(changed));
  REQUIRE(t.await(changed));
  t.restart(t.third);
  // It hears of its leader before it gets the entries.
  t.group.replica(t.third).receive({t.leader, t.third, t.status(t.leader).term, Heartbeat{}});
  t.group.run_for(200ms);
  t.group.reconnect();
  t.group.run_for(3s);
  CHECK(t.status(t.leader).membership.membership->find(t.third)->address ==
        t.group.node(t.third).address);
}

TEST_CASE("a transfer goes to the member that can serve", "[slow]") {
  Texts t(true, {});
  const bool is_first = GENERATE(false, true);
  const NodeId lagging = is_first ? t.follower : t.third;
  t.group.hold_jobs(lagging);
  t.write("waits there");
  t.group.run_for(300ms);
  CHECK(health_of(t, lagging, t.leader).applied < t.status(t.leader).applied);
  REQUIRE(transfer(t, {}));
  CHECK(t.group.leader() == (is_first ? t.third : t.follower));
}

TEST_CASE("a transfer to a silent member is refused at once", "[slow]") {
  Texts t(false, {});
  t.take_down(t.third);
  const Instant before = t.group.node(t.leader).driver.time;
  CHECK(transfer(t, t.third).code() == Errc::timed_out);
  t.write("not held up");
  CHECK(t.group.node(t.leader).driver.time - before < 50ms);
}

TEST_CASE("a damaged leader hands over although all disks are short", "[slow]") {
  Texts t(true);
  for (const NodeId id : t.group.ids()) t.group.node(id).storage.full = true;
  t.group.run_for(3s);
  t.text[t.leader].damage = Error{Errc::corrupt, "a rotten block"};
  t.group.run_for(2s);
  const NodeId next = t.group.leader();
  REQUIRE(next != t.leader);
  CHECK(t.read(t.follower, ReadLevel::linearizable));
  CHECK(health_of(t, t.leader, next).is_healing);
  CHECK(t.status(next).member(t.leader).state == MemberState::healing);
  CHECK_THAT(t.status(t.leader).damage.value_or(Error{}).detail, Catch::Contains("disk space"));
}

TEST_CASE("bytes of a long frame count as contact, as far as the sender's clock allows", "[slow]") {
  TunedOptions options;
  options.lease_reads = true;
  Texts t(false, options, 2);
  const Term term = t.status(t.leader).term;
  HandNode& leader = t.group.node(t.leader);
  HandNode& follower = t.group.node(t.follower);
  const bool is_held_up = GENERATE(true, false);  // Else other groups' messages pass.
  const Duration last_sent = leader.driver.time.time_since_epoch();
  const Instant promised = follower.replica->core().election_timer().promised_until();
  for (int ticks = 0; ticks < 300; ++ticks) {
    for (HandNode* node : {&leader, &follower}) {
      node->driver.time += 10ms;
      node->replica->tick();
      node->replica->pump();
    }
    leader.outbox.messages.clear();
    follower.replica->peer_is_sending(
        t.leader, is_held_up ? last_sent : leader.driver.time.time_since_epoch(),
        follower.driver.time);
    for (const Message& message : std::exchange(follower.outbox.messages, {})) {
      leader.replica->receive(message);
    }
  }
  CHECK(leader.replica->core().is_leader() == is_held_up);
  CHECK(follower.replica->core().leader() == (is_held_up ? t.leader : NodeId{}));
  CHECK(follower.replica->core().term() == term);
  CHECK(follower.replica->core().election_timer().promised_until() == promised);
  if (!is_held_up) return;
  const core::Leader* const state = leader.replica->core().leader_state();
  CHECK((state != nullptr && !state->lease.runs_at(leader.driver.time)));
}

// Without that heartbeat the follower would take the time of the transfer for silence.
TEST_CASE("a heartbeat goes before a long first append on a connection", "[slow]") {
  HandGroup group(3);
  const NodeId leader = group.leader();
  const NodeId follower = group.follower();
  group.replica(leader).peer_connected(follower);
  group.replica(leader).propose({{}, 0, Bytes(100'000, 'x')}, replica::never,
                                [](const Result<Applied>&) {});
  group.replica(leader).pump();
  std::vector<Message> sent = group.node(leader).outbox.messages;
  std::erase_if(sent, [&](const Message& message) { return message.to != follower; });
  REQUIRE(sent.size() == 2);
  CHECK(std::holds_alternative<Heartbeat>(sent.front().body));
  CHECK(std::get<AppendRequest>(sent.back().body).entries.size() == 1);
}

TEST_CASE("a restarted replica serves no stale read before its replay", "[slow]") {
  Texts t(false, {});
  t.restart(t.follower);
  std::string seen;
  const auto told = HandGroup::nobody();
  t.group.replica(t.follower)
      .read(
          ReadLevel::stale, replica::never, [&](Index) { seen = t.text[t.follower].content; },
          HandGroup::tell(told));
  REQUIRE(t.await(told));
  CHECK(seen.size() + 2 >= t.expected.size());  // A commit index is written with the next entry.
}

TEST_CASE("leadership follows a priority that is changed while running", "[slow]") {
  Texts t(false, {});
  SECTION("raised") { t.group.replica(t.third).set_priority(2); }
  SECTION("the others' lowered") {
    for (const NodeId id : {t.leader, t.follower}) t.group.replica(id).set_priority(0);
  }
  t.group.run_for(5s);
  CHECK(t.group.leader() == t.third);
}

TEST_CASE("a group does not fall asleep before its preferred node leads", "[slow]") {
  Texts t(false, {});
  for (const NodeId id : t.group.ids()) t.group.node(id).driver.lets_sleep = true;
  REQUIRE(t.group.run_until([&] { return t.status(t.third).is_asleep; }));
  t.group.replica(t.third).set_priority(2);
  t.group.run_for(10s);
  CHECK(t.group.leader() == t.third);
  CHECK(t.status(t.third).is_asleep);
}

TEST_CASE("a leader does not fall asleep beside followers that have failed", "[slow]") {
  Texts t(false, {});
  for (const NodeId id : t.group.ids()) t.group.node(id).driver.lets_sleep = true;
  t.write("last");
  t.group.run_for(980ms);
  REQUIRE_FALSE(t.status(t.leader).is_asleep);
  for (const NodeId id : {t.follower, t.third})
    t.group.replica(id).fail({Errc::storage_failed, {}});
  t.group.run_for(5s);
  CHECK_FALSE(t.group.replica(t.leader).core().is_leader());
}

}  // namespace raft::test::slow_nodes_cases
