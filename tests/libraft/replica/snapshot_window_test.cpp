// How much of a snapshot is under way, over links and disks of several speeds.
#include <algorithm>
#include <catch2/catch.hpp>
#include <deque>

#include "history.hpp"
#include "replica/snapshots/snapshot_receiver.hpp"

namespace raft::replica::snapshot_window_cases {
namespace {

using namespace raft::test;
using namespace std::chrono_literals;

constexpr std::uint64_t mib = std::uint64_t{1} << 20;
constexpr NodeId sender{1};

/// One group's side of a transfer whose file is too large to end.
struct Receiving {
  Receiving(const TunedOptions& options, Worker& worker, Driver& driver)
      : queue(worker),
        receiver(NodeId{2}, transfer_limits(options), outbox, history_group, queue, driver, files,
                 [](const auto&, const auto&) { FAIL("the transfer has ended"); }) {
    file = save_snapshot(files, 10).value();
    file.meta.last.index = Index{20};
    file.bytes = 1024 * mib;
    start(PeerSession{1});
  }
  void start(PeerSession session) { receiver.start({sender, Term{4}, session, file}); }

  sim::Disk disk;
  storage::SnapshotFiles files{disk.files(), history_group};
  SnapshotInfo file;
  HandTransport outbox;
  SerialQueue queue;
  SnapshotReceiver receiver;
};

/// A node whose groups receive from one peer. Chunks queue on the link and at the disk.
struct Link {
  Duration round_trip = 70ms;
  Duration per_mib = 0ms;
  Duration per_write = 0ms;

  Receiving& add(const TunedOptions& options = {}) {
    return groups.emplace_back(options, worker, driver);
  }
  std::uint64_t under_way() { return driver.shared.chunks[sender].bytes(); }

  /// Returns the bytes that were written meanwhile.
  std::uint64_t run_for(Duration time) {
    const std::uint64_t before = written();
    most_under_way = 0;
    for (const Instant end = driver.time + time; driver.time < end; driver.time += 1ms) {
      deliver();
      while (!worker.waiting.empty() && disk_free <= driver.time) {
        worker.run_one();
        disk_free = driver.time + per_write;
      }
      for (Receiving& group : groups) answer(group);
      most_under_way = std::max(most_under_way, under_way());
    }
    return written() - before;
  }

  struct Answer {
    Instant due;
    Receiving* to;
    ChunkRequest request;
  };

  void answer(Receiving& group) {
    group.receiver.tick();
    for (const ServiceMessage& message : std::exchange(group.outbox.bulk, {})) {
      const auto& request = std::get<ChunkRequest>(message.body);
      link_free = std::max(link_free, driver.time + round_trip) +
                  per_mib * static_cast<int>(request.bytes_max >> 10) / 1024;
      answers.push_back({link_free, &group, request});
      sent += request.bytes_max;
    }
  }
  void deliver() {
    for (; !answers.empty() && answers.front().due <= driver.time; answers.pop_front()) {
      const auto& [due, to, request] = answers.front();
      for (Receiving& group : groups) group.receiver.bytes_arrived(sender, due);
      to->receiver.received(sender,
                            {request.transfer, request.offset, Bytes(request.bytes_max, 'x')});
    }
  }
  std::uint64_t written() const {
    std::uint64_t bytes = 0;
    for (const Receiving& group : groups) bytes += group.receiver.bytes_received();
    return bytes;
  }

  HandWorker worker;
  HandDriver driver;
  std::deque<Receiving> groups;
  std::deque<Answer> answers;
  Instant link_free{};
  Instant disk_free{};
  std::uint64_t sent = 0;
  std::uint64_t most_under_way = 0;  ///< During the last run_for().
};

}  // namespace

TEST_CASE("the window doubles in each round trip, up to its limit", "[replica][snapshot]") {
  Link link;
  link.add();
  for (const std::uint64_t expected : {1u, 2u, 4u, 8u, 16u, 16u}) {
    link.run_for(70ms);
    CHECK(link.most_under_way == expected * mib);
  }
}

TEST_CASE("a far link is kept busy", "[replica][snapshot]") {
  Link link;
  link.per_mib = 7ms;
  link.add();
  link.run_for(420ms);
  CHECK(link.run_for(140ms) == 20 * mib);
}

// Catches a window that grows with all that arrives, however long it has queued.
TEST_CASE("a narrow link or a slow disk keeps the window small", "[replica][snapshot]") {
  Link link;
  SECTION("link") { link.per_mib = 1s; }
  SECTION("disk") { link.per_write = 250ms; }
  link.add();
  CHECK(link.run_for(20s) >= 19 * mib);
  CHECK(link.most_under_way <= 2 * mib);
  CHECK(link.sent == link.written() + link.under_way());
}

TEST_CASE("the window shrinks when the link becomes narrow", "[replica][snapshot]") {
  Link link;
  link.add();
  link.run_for(220ms);
  link.per_mib = 500ms;
  link.run_for(70ms);
  REQUIRE(link.under_way() == 16 * mib);
  link.run_for(17s);
  CHECK(link.under_way() == mib);
  CHECK(link.sent == link.written() + link.under_way());
}

// A sender that stalls would queue a whole window for each repetition.
TEST_CASE("requests are repeated with the smallest window", "[replica][snapshot]") {
  Link link;
  link.add();
  link.run_for(290ms);
  REQUIRE(link.under_way() == 16 * mib);
  link.answers.clear();
  const std::uint64_t before = link.sent;
  link.run_for(1s);
  CHECK(link.sent - before == mib);
  link.run_for(15 * 70ms);
  CHECK(link.most_under_way == mib);
  link.run_for(5 * 70ms);
  CHECK(link.under_way() == 16 * mib);
}

TEST_CASE("the window of a peer grows once for all groups", "[replica][snapshot]") {
  Link link;
  for (int groups = 0; groups < 4; ++groups) link.add();
  link.run_for(420ms);
  CHECK(link.most_under_way >= 16 * mib);
  CHECK(link.most_under_way <= 19 * mib);
  Receiving& late = link.add();
  link.run_for(80ms);
  CHECK(late.receiver.bytes_received() >= mib);
}

TEST_CASE("a window that a program has set is fixed", "[replica][snapshot]") {
  TunedOptions options;
  options.tuning.snapshot_window_bytes = GENERATE(mib / 2, mib, 4 * mib, 16 * mib);
  Link link;
  link.per_mib = GENERATE(0ms, 100ms);
  link.add(options);
  for (int rounds = 0; rounds < 5; ++rounds) {
    link.run_for(70ms);
    CHECK(link.most_under_way == *options.tuning.snapshot_window_bytes);
  }
}

// A new control connection brings a new offer, and the chunks of the earlier one are dropped.
TEST_CASE("a repeated offer costs no more than the window", "[replica][snapshot]") {
  Link link;
  Receiving& group = link.add();
  link.run_for(150ms);
  REQUIRE(link.under_way() == 4 * mib);
  group.start(PeerSession{2});
  link.run_for(10ms);
  CHECK(link.under_way() == mib);
  link.run_for(140ms);
  CHECK(link.sent == link.written() + link.under_way() + 4 * mib);
}

}  // namespace raft::replica::snapshot_window_cases
