// Flow control and overload (FC). Each would let memory grow without bound, or a stream stop for
// ever, if it failed.
#include "tests/libraft/core/scenario.hpp"

namespace raft::test {
namespace {

void propose_many(Cluster& cluster, NodeId leader, int count) {
  for (int i = 0; i < count; ++i) REQUIRE(cluster.propose(leader, "c" + std::to_string(i)));
}

/// Proposes until it is refused; the number of those accepted.
int propose_until_busy(Cluster& cluster, NodeId leader) {
  for (int accepted = 0; accepted < 1'000; ++accepted) {
    const auto result = cluster.propose(leader, std::string(100, 'x'));
    if (result) continue;
    CHECK(result.code() == Errc::busy);
    CHECK(cluster.noted(leader, NoteKind::proposal_refused_busy));
    return accepted;
  }
  return 1'000;
}

Setup small_window() {
  Setup setup;
  setup.tuning.inflight_appends_max = 2;
  return setup;
}

Setup gathering(std::size_t bytes_max = core::Tuning().gathered_bytes_max) {
  Setup setup;
  setup.tuning.gathered_bytes_max = bytes_max;
  return setup;
}

}  // namespace

// Would catch a leader that floods a follower which answers nothing.
TEST_CASE("FC-01 with the window full nothing more is appended until an answer", "[FC-01][flow]") {
  Cluster cluster(small_window());
  cluster.elect(n1);
  cluster.hold(n3, n1);
  cluster.forget_notes();
  propose_many(cluster, n1, 6);
  cluster.settle();
  CHECK(cluster.sent<AppendRequest>(n1, n3) == 2);
  CHECK(cluster.noted(n1, NoteKind::inflight_full));
  CHECK(cluster.core(n2).log().last_index() == index(7));
  cluster.release(n3, n1);
  cluster.settle();
  CHECK(cluster.core(n3).log().last_index() == index(7));
}

// Would catch a window that stays full for ever because its messages were lost.
TEST_CASE("FC-02 a window full of lost appends is freed by heartbeats", "[FC-02][flow]") {
  for_each_variant([](const Variant& variant) {
    Setup setup = variant.apply(small_window());
    Cluster cluster(setup);
    cluster.elect(n1);
    cluster.cut(n1, n3);
    propose_many(cluster, n1, 6);
    cluster.settle();
    cluster.heal();
    CHECK(cluster.run_until([&] { return cluster.is_converged(); }, 3s));
  });
}

// Would catch a leader that looks for terms it no longer has, or a follower that is never caught
// up: behind a full window the log was compacted past what it needs next.
TEST_CASE("FC-03 compaction passes a throttled follower, which gets a snapshot and goes on",
          "[FC-03][flow]") {
  for_each_variant([](const Variant& variant) {
    Cluster cluster(variant.apply(small_window()));
    cluster.elect(n1);
    REQUIRE(cluster.run_until([&] { return cluster.is_converged(); }));
    cluster.cut(n1, n3);
    propose_many(cluster, n1, 10);
    REQUIRE(cluster.run_until([&] { return cluster.applied(n1) == index(11); }));
    cluster.compact(n1);
    cluster.heal();
    CHECK(cluster.run_until([&] { return cluster.is_converged(); }));
    CHECK(cluster.noted(n1, NoteKind::peer_needs_snapshot));
    CHECK(cluster.noted(n3, NoteKind::snapshot_installed));
    propose_many(cluster, n1, 2);
    CHECK(cluster.run_until([&] { return cluster.is_converged(); }));
  });
}

// Would catch a leader without a bound, or with one that keeps out what must always get through.
TEST_CASE("FC-04 beyond the limit of uncommitted bytes proposals are refused, changes are not",
          "[FC-04][flow]") {
  Setup setup;
  setup.limits.uncommitted_bytes_max = 1'000;
  setup.strangers = {n4};
  Cluster cluster(setup);
  cluster.elect(n1);
  cluster.partition({{n1}, {n2, n3}});
  CHECK(propose_until_busy(cluster, n1) < 10);
  MembershipChange change;
  change.add_learners = {cluster.member(n4)};
  CHECK(cluster.change(n1, change));
  SECTION("commits make room") {
    cluster.heal();
    REQUIRE(cluster.run_until([&] { return cluster.core(n1).commit() > index(5); }));
    CHECK(cluster.core(n1).leader_state()->uncommitted_bytes == 0);
    CHECK(cluster.propose(n1, "x"));
  }
  SECTION("a new leadership begins with all the room") {
    cluster.elect(n2);
    cluster.heal();
    REQUIRE(cluster.run_until([&] { return cluster.is_converged(); }));
    cluster.elect(n1);
    CHECK(cluster.propose(n1, "x"));
  }
}

// Would catch a cut-off leader whose log grows until its disk is full.
TEST_CASE("FC-05 the log of a leader without a majority is bounded", "[FC-05][flow]") {
  Setup setup;
  setup.limits.uncommitted_bytes_max = 1'000;
  setup.check_quorum = false;
  Cluster cluster(setup);
  cluster.elect(n1);
  cluster.isolate(n1);
  for (int second = 0; second < 20; ++second) {
    propose_until_busy(cluster, n1);
    cluster.tick(n1, 1s);
  }
  CHECK(cluster.core(n1).is_leader());
  CHECK(cluster.core(n1).log().last_index() < index(12));
}

// Would catch an apply queue that holds everything ever committed.
TEST_CASE("FC-06 a slow machine is handed entries up to a limit of bytes", "[FC-06][flow]") {
  for_each_variant([](const Variant& variant) {
    Setup setup = variant.apply();
    setup.tuning.apply_bytes_max = 500;
    Cluster cluster(setup);
    cluster.elect(n1);
    REQUIRE(cluster.run_until([&] { return cluster.is_converged(); }));
    cluster.hold_machine(n1);
    propose_many(cluster, n1, 50);
    REQUIRE(cluster.run_until([&] { return cluster.core(n1).commit() == index(51); }));
    CHECK(distance(cluster.applied(n1), cluster.core(n1).apply_queue().handed_out()) <= 8);
    CHECK(cluster.core(n1).apply_queue().handed_out() > index(1));
    cluster.release_machine(n1);
    CHECK(cluster.run_until([&] { return cluster.is_converged(); }));
  });
}

// Would catch a restart in which the disk and the machine wait for each other in turns.
TEST_CASE("the next entries are read while the last ones are applied", "[flow]") {
  RecoveredLog log;
  log.base.membership.membership = std::make_shared<const Membership>();
  log.hard_state.term = Term{1};
  log.hard_state.commit = log.last = index(100);
  log.term_runs = {{index(1), Term{1}}};
  core::Options options;
  options.id = n1;
  options.tuning.apply_bytes_max = 10 * size_of(Entry{});
  core::Core core(options, {log, Index{}}, Instant{});

  const core::LogFetch fetch = core.take_ready({}).fetch.at(0);
  std::vector<EntryPtr> entries;
  for (std::uint64_t at = 1; at * size_of(Entry{}) <= fetch.bytes_max; ++at) {
    entries.push_back(std::make_shared<const Entry>(Entry{Term{1}, index(at), {}, Noop{}}));
  }
  core.fetched(fetch, entries, {});

  const core::Ready ready = core.take_ready({});
  CHECK(ready.apply == entries);
  REQUIRE(ready.fetch.size() == 1);
  CHECK(ready.fetch[0].first == entries.back()->index.next());
}

// Would catch one slow disk that slows down all.
TEST_CASE("FC-07 a follower's disk hangs for 30 s and the others commit at once", "[FC-07][flow]") {
  Cluster cluster;
  cluster.elect(n1);
  cluster.hold_disk(n3);
  for (int round = 0; round < 300; ++round) {
    REQUIRE(cluster.propose(n1, "x"));
    cluster.settle();
    REQUIRE(cluster.core(n1).commit() == cluster.core(n1).log().last_index());
    cluster.run_for(100ms);
  }
  CHECK(cluster.core(n1).term() == term(1));
  CHECK(progress(cluster, n1, n3).match == index(1));
  cluster.release_disk(n3);
  CHECK(cluster.run_until([&] { return cluster.is_converged(); }, 2s));
}

// Would catch a leader that heartbeats for ever while its disk stands still (hashicorp/raft #503).
TEST_CASE("FC-08 a leader whose disk hangs hands its leadership over", "[FC-08][bug-30][flow]") {
  for_each_variant([](const Variant& variant) {
    Cluster cluster(variant.apply());
    cluster.elect(n1);
    REQUIRE(cluster.run_until([&] { return cluster.is_converged(); }));
    cluster.hold_disk(n1);
    REQUIRE(cluster.propose(n1, "x"));
    const auto moved = [&] { return cluster.leader() == n2 || cluster.leader() == n3; };
    CHECK(cluster.run_until(moved, 10s));
    CHECK(cluster.noted(n1, NoteKind::bad_disk_hands_over));
    REQUIRE(cluster.propose(cluster.leader(), "y"));
    CHECK(cluster.run_until([&] { return cluster.machine(cluster.leader()) == "x y"; }));
    cluster.release_disk(n1);
    CHECK(cluster.run_until([&] { return cluster.is_converged(); }));
  });
}

// Would catch an election that helps nobody: on a disk that all share the next leader is as slow.
TEST_CASE("a leader whose disk hangs stays where all disks do", "[bug-30][flow]") {
  Cluster cluster;
  cluster.elect(n1);
  for (int stall = 0; stall < 3; ++stall) {
    for (const NodeId id : {n1, n2, n3}) cluster.hold_disk(id);
    REQUIRE(cluster.propose(n1, "x"));
    cluster.run_for(5s);
    // The disks come back one after the other, the leader's last.
    for (const NodeId id : {n3, n2, n1}) {
      cluster.release_disk(id);
      cluster.run_for(20ms);
    }
    CHECK(cluster.run_until([&] { return cluster.is_converged(); }));
    CHECK(cluster.core(n1).is_leader());
    CHECK(cluster.core(n1).term() == term(1));
  }
}

// Would catch a leader that takes the followers for quick because they were, a moment before.
TEST_CASE("a leader whose disk hangs first stays where all disks do", "[bug-30][flow]") {
  for_each_variant([](const Variant& variant) {
    Cluster cluster(variant.apply());
    cluster.elect(n1);
    REQUIRE(cluster.run_until([&] { return cluster.is_converged(); }));
    const Term before = cluster.core(n1).term();
    cluster.hold_disk(n1);
    REQUIRE(cluster.propose(n1, "x"));
    REQUIRE(cluster.run_until(
        [&] { return cluster.core(n1).commit() == cluster.core(n1).log().last_index(); }));
    for (const NodeId id : {n2, n3}) cluster.hold_disk(id);
    cluster.run_for(5s);
    for (const NodeId id : {n1, n2, n3}) cluster.release_disk(id);
    CHECK(cluster.run_until([&] { return cluster.machine(n1) == "x"; }));
    CHECK(cluster.core(n1).is_leader());
    CHECK(cluster.core(n1).term() == before);
  });
}

// Would catch a leader that hands over to the one node that was quick by chance: most are not.
TEST_CASE("a leader whose disk hangs stays while most others were as slow", "[bug-30][flow]") {
  Setup setup;
  setup.voters = {n1, n2, n3, n4, n5};
  Cluster cluster(setup);
  cluster.elect(n1);
  REQUIRE(cluster.run_until([&] { return cluster.is_converged(); }));
  for (const NodeId id : {n1, n4, n5}) cluster.hold_disk(id);
  REQUIRE(cluster.propose(n1, "x"));
  cluster.run_for(20ms);
  for (const NodeId id : {n2, n3}) cluster.hold_disk(id);
  cluster.run_for(5s);
  for (const NodeId id : {n2, n3, n4, n5}) cluster.release_disk(id);
  cluster.run_for(100ms);
  cluster.release_disk(n1);
  CHECK(cluster.run_until([&] { return cluster.machine(n1) == "x"; }));
  CHECK(cluster.core(n1).is_leader());
  CHECK(cluster.core(n1).term() == term(1));
}

// Would catch an election while a follower is dead: all that is written needs the slow disk, too.
TEST_CASE("a leader whose disk hangs stays while it is needed", "[bug-30][flow]") {
  Cluster cluster;
  cluster.elect(n1);
  cluster.isolate(n3);
  cluster.hold_disk(n1);
  REQUIRE(cluster.propose(n1, "x"));
  cluster.run_for(5s);
  CHECK(cluster.core(n1).is_leader());
  cluster.release_disk(n1);
  CHECK(cluster.run_until([&] { return cluster.machine(n1) == "x"; }));
  CHECK(cluster.core(n1).term() == term(1));
}

// Would catch one full disk that stops all writes because it is the leader's.
TEST_CASE("a leader whose disk is full hands over to a voter with space", "[DU-14][flow]") {
  Cluster cluster;
  cluster.elect(n1);
  cluster.set_full(n1, true);
  cluster.set_full(n2, true);
  cluster.run_for(200ms);
  // With two of three full nothing new can commit for long, whoever leads.
  CHECK_FALSE(cluster.core(n1).has_space());
  cluster.set_full(n2, false);
  cluster.run_for(200ms);
  CHECK(cluster.core(n1).has_space());
  cluster.set_full(n3, true);
  CHECK(cluster.run_until([&] { return cluster.leader() == n2; }, 4s));
  CHECK(cluster.noted(n1, NoteKind::bad_disk_hands_over));
}

// Would catch nodes on one full disk that hand the leadership round for ever.
TEST_CASE("where all disks are full the leader stays", "[DU-14][flow]") {
  Cluster cluster;
  cluster.elect(n1);
  for (const NodeId id : {n1, n2, n3}) {
    cluster.set_full(id, true);
    cluster.run_for(900ms);  // Each looks at its space once in a second.
  }
  cluster.run_for(20s);
  CHECK(cluster.core(n1).is_leader());
  CHECK(cluster.core(n1).term() == term(1));
  CHECK_FALSE(cluster.core(n1).has_space());
  for (const NodeId id : {n1, n2, n3}) cluster.set_full(id, false);
  cluster.run_for(200ms);
  CHECK(cluster.core(n1).has_space());
}

// Would catch callers that wait for a timeout when they could be told at once.
TEST_CASE("FC-09 with all windows full callers are told that the leader is busy", "[FC-09][flow]") {
  Setup setup = small_window();
  setup.limits.uncommitted_bytes_max = 2'000;
  Cluster cluster(setup);
  cluster.elect(n1);
  cluster.hold(n2, n1);
  cluster.hold(n3, n1);
  CHECK(propose_until_busy(cluster, n1) < 20);
  CHECK(cluster.noted(n1, NoteKind::inflight_full));
  cluster.release(n2, n1);
  cluster.release(n3, n1);
  cluster.settle();
  CHECK(cluster.propose(n1, "x"));
  CHECK(cluster.run_until([&] { return cluster.is_converged(); }));
}

// Would catch a leader that takes a live heartbeat for room: while the disk stands still, all that
// it sends piles up in the peer's memory.
TEST_CASE("found 15: to a disk that stands still no more is sent than may be in flight",
          "[found-15][flow]") {
  for_each_variant([](const Variant& variant) {
    Setup setup = variant.apply();
    setup.tuning.inflight_bytes_max = 4'000;
    setup.tuning.append_bytes_max = 1'000;
    Cluster cluster(setup);
    cluster.elect(n1);
    REQUIRE(cluster.run_until([&] { return cluster.is_converged(); }));
    cluster.hold_disk(n3);
    for (int round = 0; round < 100; ++round) {
      REQUIRE(cluster.propose(n1, std::string(500, 'x')));
      cluster.run_for(60ms);
    }
    REQUIRE(cluster.leader() == n1);
    const core::Progress& peer = progress(cluster, n1, n3);
    CHECK(distance(peer.match, cluster.core(n3).log().last_index()) < 12);
    CHECK(distance(peer.match, peer.next) < 12);
    cluster.release_disk(n3);
    CHECK(cluster.run_until([&] { return cluster.is_converged(); }, 5s));
  });
}

// Would catch a leader that sends and syncs every entry on its own however many clients write.
TEST_CASE("entries that arrive while a batch is being written leave together", "[flow]") {
  Cluster cluster(gathering());
  lead(cluster, n1);
  cluster.hold_disk(n1);
  for (const NodeId follower : {n2, n3}) cluster.hold(follower, n1);
  cluster.forget_notes();
  propose_many(cluster, n1, 1);
  cluster.settle();
  propose_many(cluster, n1, 3);
  cluster.settle();
  CHECK(cluster.sent<AppendRequest>(n1, n2) == 1);
  CHECK(cluster.waiting_batches(n1) == 1);
  cluster.release_disk(n1);
  cluster.settle();
  CHECK(cluster.sent<AppendRequest>(n1, n2) == 1);
  for (const NodeId follower : {n2, n3}) cluster.release(follower, n1);
  cluster.settle();
  CHECK(cluster.sent<AppendRequest>(n1, n2) == 2);
  CHECK(cluster.core(n1).commit() == index(5));
}

// Would catch a cluster that stands still with its leader's disk.
TEST_CASE("entries do not wait for the leader's disk once a majority has the last ones", "[flow]") {
  Cluster cluster(gathering());
  lead(cluster, n1);
  cluster.hold_disk(n1);
  for (int i = 0; i < 3; ++i) {
    propose_many(cluster, n1, 1);
    cluster.settle();
  }
  CHECK(cluster.core(n1).commit() == index(4));
}

// Would catch a cluster across data centres that commits one batch for each round trip.
TEST_CASE("entries do not wait for a majority that is farther away than the disk", "[flow]") {
  Cluster cluster(gathering());
  lead(cluster, n1);
  const auto hold = [&] {
    for (const NodeId follower : {n2, n3}) cluster.hold(follower, n1);
  };
  hold();
  propose_many(cluster, n1, 1);
  cluster.settle();
  cluster.pass(50ms);
  for (const NodeId follower : {n2, n3}) cluster.release(follower, n1);
  cluster.settle();
  REQUIRE(cluster.core(n1).commit() == index(2));
  hold();
  cluster.forget_notes();
  for (int i = 0; i < 3; ++i) {
    propose_many(cluster, n1, 1);
    cluster.settle();
  }
  CHECK(cluster.sent<AppendRequest>(n1, n2) == 3);
}

// Would catch large commands that wait for the disk and then for the network, one after the other.
TEST_CASE("no more entries gather than the limit says", "[flow]") {
  Cluster cluster(gathering(1'000));
  lead(cluster, n1);
  cluster.hold_disk(n1);
  for (const NodeId follower : {n2, n3}) cluster.hold(follower, n1);
  cluster.forget_notes();
  for (int i = 0; i < 3; ++i) {
    REQUIRE(cluster.propose(n1, std::string(600, 'x')));
    cluster.settle();
  }
  CHECK(cluster.sent<AppendRequest>(n1, n2) == 2);
  CHECK(cluster.core(n2).log().last_index() == index(4));
}

}  // namespace raft::test
