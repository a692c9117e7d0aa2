// Checks what the log's time must bring about: the entries for deadlines, and the end of sessions.
#include <algorithm>

#include "sim/checkers/deadline.hpp"
#include "sim/run/liveness.hpp"

namespace raft::sim {
namespace {

using std::chrono::seconds;

/// A run waits for the deadlines of a machine that are so near, and for so long.
constexpr Duration deadlines_within = seconds(5);

}  // namespace

// --- W2, W3 ---

std::optional<LogTime> Liveness::deadline_of(GroupId group) const {
  const NodeId leader = world_.leader(group);
  if (!leader) return std::nullopt;
  const ClusterVersion version = world_.checkers(group).membership().membership->version;
  const auto deadline = world_.node(leader).process->group(group)->observed().last_deadline();
  return is_in_force(deadline, version) ? std::optional(deadline->time) : std::nullopt;
}

void Liveness::meets_deadlines() {
  for (const GroupId group : world_.groups()) meets_deadlines(group);
  converges();
}

void Liveness::meets_deadlines(GroupId group) {
  const Checkers& checkers = world_.checkers(group);
  const NodeId leader = world_.leader(group);
  const Term term = checkers.newest_term();
  const auto leads = [&] {
    return !has_failed() && leader && world_.leader(group) == leader &&
           checkers.newest_term() == term;
  };
  const auto life = [&] { return world_.node(leader).process->group(group); };
  const auto reached = [&] { return life()->observed().applied(); };
  for (const Duration end = world_.now() + deadlines_within; leads() && world_.now() < end;) {
    const std::optional<LogTime> due = deadline_of(group);
    if (!due) return;
    const LogTime last = checkers.log().at(checkers.committed())->time;
    const Duration left = std::max(*due, last).since_founding - last.since_founding;
    if (left > deadlines_within) return;
    const Index before = reached();
    const Index logged = world_.replica(leader, group)->core().log().last_index();
    // The leader's clock may run at half the speed, and it pauses for a deadline that stays.
    const bool is_told = world_.run_until([&] { return !leads() || reached() > before; },
                                          2 * (left + seconds(1) + timeout_) + some_steps);
    if (!leads()) return;
    require(is_told, "W2", "a deadline of group " + to_string(group) + " gets no entry");
    if (!is_told) return;
    world_.effects().reach("a deadline in a calm cluster");
    // A late command may have changed the deadline.
    const CommittedEntry& entry = *checkers.log().at(reached());
    if (reached() != logged.next() || !entry.is_noop) continue;
    // A late request, such as a change that changes nothing, may get an empty entry too.
    if (life()->requested_noop() >= reached()) continue;
    require(entry.time >= *due, "W3",
            "the entry " + to_string(reached()) + " is logged before a deadline is due");
  }
}

// --- D13 ---

// All clocks jump together, as if the cluster had been idle. The log's time follows the leader's.
void Liveness::lets_hours_pass() {
  using std::chrono::hours;
  using std::chrono::minutes;
  const NodeId leader = has_failed() ? NodeId{} : world_.leader();
  if (!leader) return;
  Inquiries& inquiries = clients_.front().inquiries();
  world_.happened(leader, "hours pass");
  const Term term = world_.checkers().newest_term();
  std::uint64_t sequence = 0;
  for (const minutes silence : {minutes(0), minutes(59), minutes(59), minutes(61)}) {
    for (const NodeId id : world_.ids()) world_.jump_clock(id, silence);
    world_.run_for(2 * timeout_);
    Command command = inquiries.fresh_command();
    command.client = "idler";
    command.sequence = ++sequence;
    const auto told = std::make_shared<std::optional<Result<Applied>>>();
    inquiries.propose(leader, {command}, [told](const Result<Applied>& result) { *told = result; });
    world_.run_until([&] { return told->has_value(); }, seconds(4));
    const Result<Applied> answer = told->value_or(Errc::unknown_outcome);
    const bool has_expired = !answer && answer.code() == Errc::session_expired;
    // An election may lose time.
    if (world_.checkers().newest_term() != term || (!answer && !has_expired)) return;
    require(has_expired == (silence > hours(1)), "D13",
            std::string("a session ") + (has_expired ? "has expired" : "lives on") + " after " +
                std::to_string(silence.count()) + " minutes");
    require(has_expired != world_.executed_at(command.bytes, {}).has_value(), "D13",
            "a command of an expired session is executed");
  }
  world_.effects().hit(Fault::idle_hours);
  commits();
}

}  // namespace raft::sim
