// Drills of writes, reads and the calls that wait.
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "sim/drills/drills.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::sim::drills {
namespace {

using replica::Replica;
using std::chrono::milliseconds;
using Answer = Inquiries::Answer;

/// One way through the network, and a turn that is late.
constexpr Duration hop = milliseconds(1);
/// In hops: several turns in a row may be late.
constexpr int late_turns = 3;
/// A write and a sync, behind those of an earlier batch.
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

Drill::Outcome read(Drill& drill, NodeId node, ReadLevel level) {
  return drill.call(node, [level](Replica& replica, const Answer& answer) {
    replica.read(level, replica::never, {}, without_reply(answer));
  });
}

Drill::Outcome compare(Drill& drill, NodeId node) {
  const Drill::Pending pending = drill.begin(
      node, [](Replica& replica, const Answer& answer) { replica.compare(without_reply(answer)); });
  return drill.await(pending, drill.patience() + drill.timing.snapshot_patience);
}

/// The nodes whose disks say that their state is in doubt.
std::vector<NodeId> marked(const World& world) {
  std::vector<NodeId> ids = world.ids();
  std::erase_if(ids, [&](NodeId id) {
    return std::ranges::none_of(world.node(id).disk->files().names(), [](const std::string& name) {
      return storage::group_of_mark(name) == GroupId{};
    });
  });
  return ids;
}

Drill::Outcome trust(Drill& drill, NodeId node, NodeId trusted) {
  return drill.call(node, [trusted](Replica& replica, const Answer& answer) {
    replica.trust_state(trusted, without_reply(answer));
  });
}

}  // namespace

// The quickest write waits for no timer. Others may wait for a spare peer.
void writes(Drill& drill) {
  constexpr std::uint64_t count = 6;
  const NodeId node = drill.anyone();
  const NodeId leader = drill.leader();
  const Counters before = drill.status(node).counters;
  const Counters led = drill.status(leader).counters;
  Duration quickest = drill.patience();
  for (std::uint64_t left = count; left > 0; --left) {
    quickest = std::min(quickest, drill.write(node).took);
  }
  // Each worker's job takes as long as a disk does, and an apply may need a read of the log.
  const bool needs_worker =
      drill.world.profile().machine_blocks || drill.world.profile().has(Fault::small_limits);
  drill.require(quickest <= 4 * hop + (needs_worker ? 3 : 1) * disk_trip, "V22",
                "all writes are slow");
  drill.expect(drill.write(node, {"unnumbered", 0, drill.inquiries.fresh_command().bytes}),
               Errc::invalid_argument, "request 0 of a session");
  drill.expect(drill.write(node, {Bytes(65, 'c'), 1, drill.inquiries.fresh_command().bytes}),
               Errc::invalid_argument, "a request of a client with a long name");
  if (drill.has_failed()) return;

  const Counters now = drill.status(node).counters;
  const Counters leads = drill.status(leader).counters;
  const auto invalid = static_cast<std::size_t>(Errc::invalid_argument);
  drill.require(now.proposals[0] == before.proposals[0] + count &&
                    now.proposals[invalid] == before.proposals[invalid] + 2 &&
                    leads.batch_entries.sum() == led.batch_entries.sum() + count &&
                    leads.sync_us.count() >= led.sync_us.count() + count &&
                    leads.apply_us.count() >= led.apply_us.count() + count,
                "A7", "writes are counted wrongly");
  const std::optional<MemberHealth> health =
      drill.status(leader)
          .member_versions
          .at(static_cast<std::size_t>(drill.members().find(leader) -
                                       drill.members().members.data()))
          .health;
  drill.require(health && health->sync_time > Duration{0} && health->apply_delay > Duration{0},
                "A7", "a leader that has just written knows no pace of its own");
}

// Writes that wait together share their syncs. Of writes that follow each other closely, a thrifty
// leader sends several in one message to the peers that it does not need.
void streams(Drill& drill) {
  constexpr std::uint64_t count = 60;
  World& world = drill.world;
  const NodeId leader = drill.leader();
  if (world.profile().has(Fault::small_limits)) return;
  const std::uint64_t syncs = drill.status(leader).counters.sync_us.count();
  std::vector<Drill::Pending> burst(count);
  for (Drill::Pending& one : burst)
    one = drill.begin_write(leader, drill.inquiries.fresh_command());
  for (const Drill::Pending& one : burst) {
    if (!drill.succeeds(drill.await(one, drill.patience()), "one of many writes")) return;
  }
  drill.require(drill.status(leader).counters.sync_us.count() <= syncs + count / 10, "V21",
                "writes that come together do not share their syncs");
  if (!drill.spare() || drill.options.probe_members || world.profile().machine_blocks) return;
  if (!drill.settles()) return;

  const auto appends = [&] {
    std::uint64_t sum = 0;
    for (const NodeId peer : world.ids()) sum += world.checkers().news(leader, peer);
    return sum;
  };
  const std::uint64_t to_all = appends() + count * (world.ids().size() - 1);
  for (std::uint64_t left = count; left > 0 && !drill.has_failed(); --left) {
    const Drill::Pending one = drill.begin_write(leader, drill.inquiries.fresh_command());
    while (!one->is_answered && !drill.has_failed()) world.run_for(hop / 10);
  }
  if (!drill.settles()) return;
  drill.require((appends() < to_all) == drill.options.thrifty, "V21",
                "the number of appends does not fit GroupOptions::thrifty");
}

// A read needs no disk, no worker and no timer. It may wait for the end of an earlier round.
void reads(Drill& drill) {
  const NodeId leader = drill.leader();
  const bool has_lease = drill.options.lease_reads && drill.world.groups().size() == 1 &&
                         drill.world.ids().size() > 1 &&
                         !drill.world.replica(leader)->core().leader_state()->lease.is_given_up();
  const std::uint64_t by_lease = drill.status(leader).counters.lease_reads;
  std::uint64_t leased = 0;
  for (const NodeId node : {leader, drill.anyone(), drill.anyone()}) {
    for (const ReadLevel level : {ReadLevel::lease, ReadLevel::linearizable, ReadLevel::stale}) {
      const std::uint64_t before = messages_of(drill.world);
      const Drill::Outcome outcome = read(drill, node, level);
      const bool asks =
          level == ReadLevel::linearizable || (level == ReadLevel::lease && !has_lease);
      const int hops = (node == leader || level == ReadLevel::stale ? 1 : 3) + (asks ? 4 : 0);
      const std::string what = "a read on " + node_name(node);
      if (!drill.succeeds(outcome, what)) return;
      drill.require(outcome.took <= (hops + late_turns) * hop, "V22", what + " is slow");
      drill.require(drill.options.probe_members ||
                        messages_of(drill.world) - before <= 6 * drill.world.ids().size(),
                    "V21", what + " costs too many messages");
      if (level == ReadLevel::lease) ++leased;
    }
  }
  const std::uint64_t counted = drill.status(leader).counters.lease_reads - by_lease;
  drill.require(has_lease ? counted == leased : counted <= leased, "A7",
                "reads by lease are counted wrongly");
}

// A session remembers the replies to its last 64 requests, also of those that came out of order.
void repeats(Drill& drill) {
  const Bytes client = "drilled";
  std::vector<std::pair<Command, Applied>> done;
  for (const std::uint64_t sequence : {1u, 3u, 2u, 66u}) {
    const Command command{client, sequence, drill.inquiries.fresh_command().bytes};
    const Drill::Outcome outcome = drill.write(drill.anyone(), command);
    if (!drill.succeeds(outcome, "a request of a session")) return;
    done.emplace_back(command, *outcome.result);
  }
  for (const auto& [command, first] : done) {
    const Drill::Outcome again = drill.write(drill.anyone(), command);
    const bool is_forgotten = command.sequence <= 2;
    drill.expect(again, is_forgotten ? std::optional(Errc::session_expired) : std::nullopt,
                 "a repetition of request " + std::to_string(command.sequence) + " of 66");
    drill.require(!again.result || again.result->reply == first.reply, "D6",
                  "a repetition gets another reply");
  }
  drill.expect(drill.write(drill.anyone(), {"unknown", 2, drill.inquiries.fresh_command().bytes}),
               Errc::session_expired, "request 2 of an unknown client");
  drill.eventually("A7", drill.patience(), [&] {
    return drill.status(drill.leader()).oldest_session > Duration{0} ? "" : "no session is silent";
  });
}

void follows_log(Drill& drill) {
  const NodeId node = drill.anyone();
  const Index next = drill.status(node).applied.next();
  const auto await_applied = [&](Index index) {
    return drill.begin(node, [index](Replica& replica, const Answer& answer) {
      replica.await_applied(index, without_reply(answer));
    });
  };
  drill.succeeds(drill.await(await_applied(next.prev()), late_turns * hop),
                 "the wait for an applied entry");
  const auto page = std::make_shared<LogPage>();
  const Drill::Pending read = drill.begin(node, [=](Replica& replica, const Answer& answer) {
    replica.read_log(next, 1, page, without_reply(answer));
  });
  const Drill::Pending applied = await_applied(next);
  drill.world.run_for(drill.timing.heartbeat);
  drill.require(!read->is_answered && !applied->is_answered, "A11",
                "a call does not wait for its entry");

  const Command command = drill.inquiries.fresh_command();
  drill.succeeds(drill.write(drill.anyone(), command), "a write");
  drill.succeeds(drill.await(applied, drill.patience()), "the wait for the next entry");
  const Drill::Outcome outcome = drill.await(read, drill.patience());
  if (drill.has_failed() || drill.status(node).first_index > next) return;
  if (!drill.succeeds(outcome, "a read of the log")) return;
  drill.require(page->commands.size() == 1 && page->commands.front().command == command.bytes,
                "A11", "the log lacks the command that was just applied");
}

void compares(Drill& drill) {
  const NodeId node = drill.anyone();
  const bool is_on = drill.options.integrity.compare;
  drill.expect(trust(drill, node, NodeId{999}), Errc::invalid_argument, "trust in a stranger");
  drill.expect(trust(drill, node, drill.anyone()), is_on ? Errc::conflict : Errc::invalid_argument,
               "trust without a split");
  const Status before = drill.status(node);
  std::vector<NodeId> copies = marked(drill.world);
  const Drill::Outcome outcome = compare(drill, node);
  if (!is_on) {
    drill.expect(outcome, Errc::invalid_argument, "a comparison that is switched off");
    return;
  }
  if (!drill.succeeds(outcome, "a comparison")) return;
  const Status status = drill.status(node);
  const StateComparison last = status.comparison.value_or(StateComparison{});
  drill.require(last.verdict == StateComparison::Verdict::equal && last.differing.empty() &&
                    last.bytes > 0 && last.age <= 20 * hop &&
                    status.counters.comparisons > before.counters.comparisons,
                "A7", node_name(node) + " reports a comparison of equal states wrongly");
  std::erase_if(copies, [&](NodeId id) { return std::ranges::count(last.absent, id) > 0; });
  // A mark stays on the disk if its removal has failed.
  const bool are_marks_true = std::ranges::none_of(drill.world.ids(), [&](NodeId id) {
    return drill.world.node(id).process->disk_error().has_value();
  });
  drill.require(!are_marks_true || last.copies == copies, "A7",
                "a comparison names the wrong copies");
  if (!drill.settles()) return;
  drill.eventually("D14", drill.patience(), [&] {
    const bool is_open = !are_marks_true || !last.absent.empty() || marked(drill.world).empty();
    return is_open ? "" : "a state stays in doubt after all were found equal";
  });
  drill.require(drill.status(node).last_index == before.last_index.next(), "V21",
                "one comparison takes several entries");
}

}  // namespace raft::sim::drills
