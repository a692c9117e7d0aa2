// Scenarios for writes, reads and the await calls.
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "scenarios/scenarios.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::sim::scenarios {
namespace {

using replica::Replica;
using std::chrono::milliseconds;
using Answer = Inquiries::Answer;

/// The time allowed for one message: the network delay plus the wait for the receiver's event loop.
constexpr Duration hop = milliseconds(1);
/// The slack in latency checks, in units of `hop`. The simulator may delay several event loop
/// iterations (turns) in a row.
constexpr int late_turns = 3;
/// The time allowed to write and sync one batch of log entries, including the wait for the disk to
/// finish the previous batch.
constexpr Duration disk_trip = milliseconds(7);

std::uint64_t messages_of(const World& world) {
  std::uint64_t sum = 0;
  for (const NodeId from : world.ids()) {
    for (const NodeId to : world.ids()) {
      sum += world.checkers().news(from, to) + world.checkers().heartbeats(from, to);
    }
  }
  return sum;
}

Stage::Outcome read(Stage& stage, NodeId node, ReadLevel level) {
  return stage.call(node, [level](Replica& replica, const Answer& answer) {
    replica.read(level, replica::never, {}, without_reply(answer));
  });
}

/// Returns how long a comparison of states of this size may take at the run's rate of hashing.
Duration comparison_time_max(const Stage& stage, std::uint64_t bytes) {
  const std::size_t limit = stage.options.integrity.compare_bytes_per_second;
  const milliseconds hashing(bytes * 1000 / (limit == 0 ? std::size_t{32} << 20 : limit));
  return stage.patience() + stage.options.tuning.snapshot_patience + hashing;
}

/// Runs a comparison of the replicas' states, with a timeout that suffices for a state of 1 MiB.
/// The comparison reports the real size, from which the caller computes the exact time limit with
/// comparison_time_max().
Stage::Outcome compare(Stage& stage, NodeId node) {
  constexpr std::uint64_t state_bytes_max = 1 << 20;
  const Stage::Pending pending = stage.begin(
      node, [](Replica& replica, const Answer& answer) { replica.compare(without_reply(answer)); });
  return stage.await(pending, comparison_time_max(stage, state_bytes_max));
}

/// Returns the nodes that have a storage::StateMark file. Such a file records, for example, that
/// the node's state came from a peer's snapshot and no comparison has confirmed it yet.
std::vector<NodeId> marked(const World& world) {
  std::vector<NodeId> ids = world.ids();
  std::erase_if(ids, [&](NodeId id) {
    return std::ranges::none_of(world.node(id).disk->files().names(), [](const std::string& name) {
      return storage::group_of_mark(name) == GroupId{};
    });
  });
  return ids;
}

/// Whether a comparison before entry `index` has ended on a node just before its status was
/// `before`, or since then. That comparison may have confirmed a state whose marker file still
/// existed at the time of `before`.
bool ends_earlier_comparison(const Stage& stage, const Status& before, Index index) {
  if (before.comparison && before.comparison->age < stage.timing.heartbeat) return true;
  const Status now = stage.status(before.id);
  const std::uint64_t expected = now.comparison && now.comparison->index == index ? 1 : 0;
  return now.counters.comparisons > before.counters.comparisons + expected;
}

Stage::Outcome trust(Stage& stage, NodeId node, NodeId trusted) {
  return stage.call(node, [trusted](Replica& replica, const Answer& answer) {
    replica.trust_state(trusted, without_reply(answer));
  });
}

}  // namespace

// Checks the results and latency of writes. Only the quickest write must meet the latency limit.
// With GroupOptions::thrifty, the leader sends entries to some followers only once per tick, and a
// write that depends on such a follower takes longer.
void writes(Stage& stage) {
  constexpr std::uint64_t count = 6;
  const NodeId node = stage.anyone();
  const NodeId leader = stage.leader();
  const Counters before = stage.status(node).counters;
  const Counters led = stage.status(leader).counters;
  Duration quickest = stage.patience();
  for (std::uint64_t left = count; left > 0; --left) {
    quickest = std::min(quickest, stage.write(node).took);
  }
  // If applying needs a worker thread, allow two extra `disk_trip` delays: one for the worker's
  // job, and one because applying may read the log from disk.
  const bool needs_worker = stage.world.profile().machine_blocks.value() ||
                            stage.world.profile().has(Fault::small_limits);
  stage.require(quickest <= 4 * hop + (needs_worker ? 3 : 1) * disk_trip, "V22",
                "all writes are slow");
  stage.expect(stage.write(node, {"unnumbered", 0, stage.inquiries.fresh_command().bytes}),
               Errc::invalid_argument, "request 0 of a session");
  stage.expect(stage.write(node, {Bytes(65, 'c'), 1, stage.inquiries.fresh_command().bytes}),
               Errc::invalid_argument, "a request of a client with a long name");
  if (stage.has_failed()) return;

  const Counters now = stage.status(node).counters;
  const Counters leads = stage.status(leader).counters;
  const auto invalid = static_cast<std::size_t>(Errc::invalid_argument);
  stage.require(now.proposals[0] == before.proposals[0] + count &&
                    now.proposals[invalid] == before.proposals[invalid] + 2 &&
                    leads.batch_entries.sum() == led.batch_entries.sum() + count &&
                    leads.sync_us.count() >= led.sync_us.count() + count &&
                    leads.apply_us.count() >= led.apply_us.count() + count,
                "A7", "writes are counted wrongly");
  const std::optional<MemberHealth> health = stage.status(leader).member(leader).health;
  stage.require(health && health->sync_time > Duration{0} && health->apply_delay > Duration{0},
                "A7", "a leader that has just written knows no pace of its own");
}

// Checks batching. Concurrent writes must share disk syncs. If GroupOptions::thrifty is set,
// followers that are not needed for a quorum must also receive rapid writes in batches.
void streams(Stage& stage) {
  constexpr std::uint64_t count = 60;
  World& world = stage.world;
  const NodeId leader = stage.leader();
  if (world.profile().has(Fault::small_limits)) return;
  const std::uint64_t syncs = stage.status(leader).counters.sync_us.count();
  std::vector<Stage::Pending> burst(count);
  for (Stage::Pending& one : burst)
    one = stage.begin_write(leader, stage.inquiries.fresh_command());
  for (const Stage::Pending& one : burst) {
    if (!stage.succeeds(stage.await(one, stage.patience()), "one of many writes")) return;
  }
  stage.require(stage.status(leader).counters.sync_us.count() <= syncs + count / 10, "V21",
                "writes that come together do not share their syncs");
  if (!stage.spare() || stage.options.probe_members || world.profile().machine_blocks.value())
    return;
  if (!stage.settles()) return;

  const auto appends = [&] {
    std::uint64_t sum = 0;
    for (const NodeId peer : world.ids()) sum += world.checkers().news(leader, peer);
    return sum;
  };
  const std::uint64_t to_all = appends() + count * (world.ids().size() - 1);
  for (std::uint64_t left = count; left > 0 && !stage.has_failed(); --left) {
    const Stage::Pending one = stage.begin_write(leader, stage.inquiries.fresh_command());
    while (!one->is_answered && !stage.has_failed()) world.run_for(hop / 10);
  }
  if (!stage.settles()) return;
  stage.require((appends() < to_all) == stage.options.thrifty, "V21",
                "the number of appends does not fit GroupOptions::thrifty");
}

// Checks read latency. A read must not wait for a disk, a worker thread or a timer. It may wait for
// a leadership confirmation round that is already in flight.
void reads(Stage& stage) {
  const NodeId leader = stage.leader();
  const bool has_lease = stage.options.lease_reads && stage.world.groups().size() == 1 &&
                         stage.world.ids().size() > 1 &&
                         !stage.world.replica(leader)->core().leader_state()->lease.is_given_up();
  const std::uint64_t by_lease = stage.status(leader).counters.lease_reads;
  std::uint64_t leased = 0;
  for (const NodeId node : {leader, stage.anyone(), stage.anyone()}) {
    for (const ReadLevel level : {ReadLevel::lease, ReadLevel::linearizable, ReadLevel::stale}) {
      const std::uint64_t before = messages_of(stage.world);
      const Stage::Outcome outcome = read(stage, node, level);
      const bool asks =
          level == ReadLevel::linearizable || (level == ReadLevel::lease && !has_lease);
      const int hops = (node == leader || level == ReadLevel::stale ? 1 : 3) + (asks ? 4 : 0);
      const std::string what = "a read on " + node_name(node);
      if (!stage.succeeds(outcome, what)) return;
      stage.require(outcome.took <= (hops + late_turns) * hop, "V22", what + " is slow");
      stage.require(stage.options.probe_members ||
                        messages_of(stage.world) - before <= 6 * stage.world.ids().size(),
                    "V21", what + " costs too many messages");
      if (level == ReadLevel::lease) ++leased;
    }
  }
  const std::uint64_t counted = stage.status(leader).counters.lease_reads - by_lease;
  stage.require(has_lease ? counted == leased : counted <= leased, "A7",
                "reads by lease are counted wrongly");
}

// Checks that a session caches the replies to its last 64 requests, including requests that arrived
// out of order.
void repeats(Stage& stage) {
  const Bytes client = "staged";
  std::vector<std::pair<Command, Applied>> done;
  for (const std::uint64_t sequence : {1u, 3u, 2u, 66u}) {
    const Command command{client, sequence, stage.inquiries.fresh_command().bytes};
    const Stage::Outcome outcome = stage.write(stage.anyone(), command);
    if (!stage.succeeds(outcome, "a request of a session")) return;
    done.emplace_back(command, *outcome.result);
  }
  for (const auto& [command, first] : done) {
    const Stage::Outcome again = stage.write(stage.anyone(), command);
    const bool is_forgotten = command.sequence <= 2;
    stage.expect(again, is_forgotten ? std::optional(Errc::session_expired) : std::nullopt,
                 "a repetition of request " + std::to_string(command.sequence) + " of 66");
    stage.require(!again.result || again.result->reply == first.reply, "D6",
                  "a repetition gets another reply");
  }
  stage.expect(stage.write(stage.anyone(), {"unknown", 2, stage.inquiries.fresh_command().bytes}),
               Errc::session_expired, "request 2 of an unknown client");
  stage.eventually("A7", stage.patience(), [&] {
    return stage.status(stage.leader()).oldest_session > Duration{0} ? "" : "no session is silent";
  });
}

void follows_log(Stage& stage) {
  const NodeId node = stage.anyone();
  const Index next = stage.status(node).applied.next();
  const auto await_applied = [&](Index index) {
    return stage.begin(node, [index](Replica& replica, const Answer& answer) {
      replica.await_applied(index, without_reply(answer));
    });
  };
  stage.succeeds(stage.await(await_applied(next.prev()), late_turns * hop),
                 "the wait for an applied entry");
  const auto page = std::make_shared<LogPage>();
  const Stage::Pending read = stage.begin(node, [=](Replica& replica, const Answer& answer) {
    replica.read_log(next, 1, page, without_reply(answer));
  });
  const Stage::Pending applied = await_applied(next);
  stage.world.run_for(stage.timing.heartbeat);
  stage.require(!read->is_answered && !applied->is_answered, "A11",
                "a call does not wait for its entry");

  const Command command = stage.inquiries.fresh_command();
  stage.succeeds(stage.write(stage.anyone(), command), "a write");
  stage.succeeds(stage.await(applied, stage.patience()), "the wait for the next entry");
  const Stage::Outcome outcome = stage.await(read, stage.patience());
  if (stage.has_failed() || stage.status(node).first_index > next) return;
  if (!stage.succeeds(outcome, "a read of the log")) return;
  stage.require(page->commands.size() == 1 && page->commands.front().command == command.bytes,
                "A11", "the log lacks the command that was just applied");
}

void compares(Stage& stage) {
  const NodeId node = stage.anyone();
  const bool is_on = stage.options.integrity.compare;
  stage.expect(trust(stage, node, NodeId{999}), Errc::invalid_argument, "trust in a stranger");
  stage.expect(trust(stage, node, stage.anyone()), is_on ? Errc::conflict : Errc::invalid_argument,
               "trust without a split");
  const Status before = stage.status(node);
  std::vector<Status> marked_before;
  for (const NodeId id : marked(stage.world)) marked_before.push_back(stage.status(id));
  const Stage::Outcome outcome = compare(stage, node);
  if (!is_on) {
    stage.expect(outcome, Errc::invalid_argument, "a comparison that is switched off");
    return;
  }
  if (!stage.succeeds(outcome, "a comparison")) return;
  const Status status = stage.status(node);
  const StateComparison last = status.comparison.value_or(StateComparison{});
  stage.require(last.verdict == StateComparison::Verdict::equal && last.differing.empty() &&
                    last.bytes > 0 && last.age <= 20 * hop &&
                    status.counters.comparisons > before.counters.comparisons,
                "A7", node_name(node) + " reports a comparison of equal states wrongly");
  stage.require(outcome.took <= comparison_time_max(stage, last.bytes), "V22",
                "a comparison takes longer than its rate of hashing needs");
  std::vector<NodeId> copies;
  for (const Status& each : marked_before) {
    const bool is_confirmed = ends_earlier_comparison(stage, each, last.index) &&
                              std::ranges::count(last.copies, each.id) == 0;
    if (!is_confirmed && std::ranges::count(last.absent, each.id) == 0) copies.push_back(each.id);
  }
  // `last.copies` reports the nodes whose state came from a peer's snapshot and is not yet
  // confirmed by a comparison. It must match `copies`, the compared nodes that have a marker file.
  // Skip this check if any node has had a disk error, which may leave a stale marker file.
  const bool are_marks_true = std::ranges::none_of(stage.world.ids(), [&](NodeId id) {
    return stage.world.node(id).process->disk_error().has_value();
  });
  stage.require(!are_marks_true || last.copies == copies, "A7",
                "a comparison names the wrong copies");
  if (!stage.settles()) return;
  stage.eventually("D14", stage.patience(), [&] {
    const bool is_open = !are_marks_true || !last.absent.empty() || marked(stage.world).empty();
    return is_open ? "" : "a state stays in doubt after all were found equal";
  });
  stage.require(stage.status(node).last_index == before.last_index.next(), "V21",
                "one comparison takes several entries");
}

}  // namespace raft::sim::scenarios
