#include "sim/checkers/log_time.hpp"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "sim/checkers/marks.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {
namespace {

constexpr Duration clock_rounding = std::chrono::milliseconds(1);
/// A sleeping replica looks at the date once a second.
constexpr Duration time_to_store_date = std::chrono::seconds(3);

Duration forward_since(std::span<const Step> steps, Duration since) {
  Duration sum{0};
  for (const Step& step : steps) {
    if (step.at >= since) sum += std::max(step.by, Duration{0});
  }
  return sum;
}

/// The highest rate that any node's clock has had, in permille.
std::int64_t fastest_rate(const World& world) {
  std::int64_t rate = 0;
  for (const NodeId id : world.ids()) rate = std::max(rate, world.node(id).clock.fastest());
  return rate;
}

/// Whether no node's date or monotonic clock has been unset or has jumped, except by an outage.
bool are_dates_right(const World& world) {
  const auto is_outage = [&](const Step& jump) {
    return std::ranges::count(world.outages(), jump) > 0;
  };
  return std::ranges::all_of(world.ids(), [&](NodeId id) {
    const Node& node = world.node(id);
    return node.wall.steps.empty() && node.wall.unset_until == Duration{0} &&
           std::ranges::all_of(node.jumps, is_outage);
  });
}

LogTime plus(LogTime time, Duration more) { return {time.since_founding + more}; }

std::string in_seconds(LogTime time) {
  return std::to_string(std::chrono::duration<double>(time.since_founding).count()) + " s";
}

}  // namespace

void LogTimeChecks::life_begins(const Watched& of) {
  Witness& node = nodes_[of.core.id()];
  const Term dated = of.core.hard_state().dated.term;
  node.newest.clear();
  node.ranges.clear();  // A vote may not have reached the disk.
  node.dated_at_start = dated == of.core.log().last().term ? dated : Term{};
  node.has_stored_date = dated != Term{};
  node.ticked_since_step = {};
  node.date_read_at = of.world.now();
  node.last_time = of.core.log().last_time();
}

void LogTimeChecks::before_receive(const Watched& of, const Message& message) {
  stepped(of);
  const core::Candidate* const candidate = of.core.candidacy();
  Witness& node = nodes_[of.core.id()];
  node.term = of.core.term();
  node.expects_vote = candidate != nullptr && message.term == of.core.term() &&
                      !candidate->votes.contains(message.from) &&
                      of.core.membership().membership->is_voter(message.from);
}

void LogTimeChecks::after_receive(const Watched& of, const Message& message) {
  const core::Core& core = of.core;
  Witness& node = nodes_[core.id()];
  const LeaderMark* const mark = leader_mark(message.body);
  // An erased replica may hear a leader, and leave its term at once.
  const bool follows = core.leader() == message.from || core.term() > message.term;
  if (mark != nullptr && mark->time && node.term <= message.term && follows &&
      core.leader_contact().last_heard() == core.now()) {
    heard(of, message.term, *mark->time);
  }
  if (message.term != core.term()) return stepped(of);
  const auto* const request = std::get_if<VoteRequest>(&message.body);
  if (request != nullptr && core.hard_state().vote == message.from)
    node.ranges.try_emplace(message.term, range_of(of, request->last.term));
  const auto* const reply = std::get_if<VoteReply>(&message.body);
  const core::Candidate* const candidate = core.candidacy();
  const bool is_counted =
      core.is_leader() || (candidate != nullptr && candidate->votes.contains(message.from));
  if (reply != nullptr && reply->granted && node.expects_vote && is_counted) {
    if (std::exchange(node.campaign, core.term()) != core.term()) node.votes.clear();
    node.votes.push_back({message.from, reply->estimate, core.now()});
  }
  stepped(of);
}

void LogTimeChecks::heard(const Watched& of, Term term, LogTime time) {
  Witness& node = nodes_[of.core.id()];
  const Reading reading{time, of.core.now(), of.world.now()};
  // No leader outlasts an outage. So the network has replayed this message, and the outage is a
  // part of its delay.
  if (forward_since(of.world.outages(), starts_.at(term).reading.truth) > Duration{0})
    outages_count_from_ = of.world.now();
  node.heard_in[term] = of.world.node(of.core.id()).host_boots;
  node.date_read_before.try_emplace(term, node.date_read_at);
  Reading& newest = node.newest.try_emplace(term, reading).first->second;
  if (time >= newest.time) newest = reading;
  Reading& delayed = node.most_delayed.try_emplace(term, reading).first->second;
  if (time < plus(delayed.time, reading.own - delayed.own)) delayed = reading;
}

// An estimate may be ahead of a clock that the node has heard only by the drift and the jumps of
// two monotonic clocks, and by steps of the date that the node could not store. It lags by no more
// than a message did. A later term's clock can stand in for `term`'s, and an earlier one's only as
// dated.
LogTimeChecks::Range LogTimeChecks::range_of(const Watched& of, Term term) const {
  const Node& host = of.world.node(of.core.id());
  const Witness& node = nodes_.at(host.id);
  // A directory that was rolled back may have a date from before any step.
  const bool is_rolled_back = host.is_lost || host.is_old_copy;
  const auto steps = std::span(host.wall.steps).subspan(is_rolled_back ? 0 : node.steps_stored);
  Range range;
  LogTime lowest{Duration::max()};
  for (const auto& [heard, delayed] : node.most_delayed) {
    const auto& [leader, start] = starts_.at(heard);
    const Duration passed = (of.world.now() - start.truth) / 1000 * fastest_rate(of.world);
    const LogTime high =
        plus(start.time, passed + clock_rounding + forward_since(host.jumps, start.truth) +
                             forward_since(of.world.node(leader).jumps, start.truth));
    // A node reads its date only at a tick, so it may store a new term's time with an outdated one.
    const Duration unseen_since = std::min(start.truth, node.date_read_before.at(heard));
    range.dated_high = std::max(range.dated_high, plus(high, forward_since(steps, unseen_since)));
    range.best = std::max(range.best, Source::dated);
    if (heard < term) continue;
    lowest = std::min(lowest, plus(delayed.time, of.core.now() - delayed.own));
    if (node.heard_in.at(heard) != host.host_boots) continue;
    range.best = Source::monotonic;
    range.monotonic_high = std::max(range.monotonic_high, high);
    if (const auto newest = node.newest.find(heard); heard == term && newest != node.newest.end()) {
      const LogTime low = plus(newest->second.time, of.core.now() - newest->second.own);
      return {Source::monotonic, Source::monotonic, low, high};
    }
  }
  if (node.dated_at_start == term && lowest != LogTime{Duration::max()} &&
      host.wall.steps.empty() && host.wall.unset_until == Duration{0}) {
    range.worst = Source::dated;
    range.low = plus(lowest, -core::date_tolerance - clock_rounding);
  }
  return range;
}

void LogTimeChecks::sends(const Watched& of, const Message& message) {
  stepped(of);
  const auto* const reply = std::get_if<VoteReply>(&message.body);
  if (reply == nullptr || !reply->granted) return;
  const Range& range = nodes_.at(of.core.id()).ranges[message.term];
  const auto& [source, time] = reply->estimate;
  const std::string voter = node_name(of.core.id()) + " tells its candidate ";
  if (source > range.best) {
    of.world.violated(of.group, "L8", voter + "a time that it has not heard in the last term");
  } else if (source != Source::none && time > range.high(source)) {
    of.world.violated(of.group, "L8",
                      voter + in_seconds(time) + ", but at most " + in_seconds(range.high(source)) +
                          " can have passed");
  } else if (source < range.worst || (range.worst != Source::none && time < range.low)) {
    of.world.violated(
        of.group, "L9",
        voter + in_seconds(time) + ", but knows that it is at least " + in_seconds(range.low));
  }
}

void LogTimeChecks::stepped(const Watched& of) {
  if (!of.core.is_leader()) {
    nodes_[of.core.id()].last_time = of.core.log().last_time();
    return;
  }
  if (starts_.contains(of.core.term())) return;
  check_election(of);
  const Instant own = of.world.node(of.core.id()).clock.at(of.world.now());
  starts_[of.core.term()] = {of.core.id(), {core::log_time(of.core, own), own, of.world.now()}};
  heard(of, of.core.term(), core::log_time(of.core, of.core.now()));
}

// The leader's own estimate is not visible, so the rule is applied to the ends of its range.
void LogTimeChecks::check_election(const Watched& of) {
  const core::Core& core = of.core;
  const core::Leader& leader = *core.leader_state();
  Witness& node = nodes_[core.id()];
  if (node.campaign != core.term()) node.votes.clear();
  const Term last_term = core.log().term_at(leader.term_start.prev()).value_or(Term{});
  check_promise(of, last_term);
  const Range own = range_of(of, last_term);
  const auto by_rule = [&](TimeEstimate own_estimate) {
    std::map<Source, LogTime> least{{own_estimate.source, own_estimate.time}};
    for (const auto& [voter, estimate, at] : node.votes) {
      const LogTime time = plus(estimate.time, leader.clock.started() - at);
      LogTime& known = least.try_emplace(estimate.source, time).first->second;
      known = std::min(known, time);
    }
    const LogTime last = node.last_time;
    if (least.contains(Source::monotonic)) return std::max(last, least[Source::monotonic]);
    if (least.contains(Source::none)) return last;
    return std::clamp(least[Source::dated], last, plus(last, std::chrono::days(365)));
  };
  const Duration since_election = core.now() - leader.clock.started();
  LogTime high{};
  LogTime low{Duration::max()};
  for (const Source source : {Source::none, Source::dated, Source::monotonic}) {
    if (source < own.worst || source > own.best) continue;
    high = std::max(high, by_rule({source, own.high(source)}));
    low = std::min(low, by_rule({source, plus(own.low, -since_election)}));
  }
  if (leader.clock.time_at_start() < low || leader.clock.time_at_start() > high) {
    of.world.violated(of.group, "L10",
                      node_name(core.id()) + " continues the log's clock at " +
                          in_seconds(leader.clock.time_at_start()) +
                          ", but its voters' estimates give " + in_seconds(low) + " to " +
                          in_seconds(high));
  }
  if (leader.clock.added_by_dates() > Duration{0})
    of.world.effects().reach("dates advance the clock");
}

// With right dates, the log's clock is never ahead of true time, and has every outage. An election
// may lose a message's delay, so the time outside of outages is not demanded.
void LogTimeChecks::check_promise(const Watched& of, Term last_term) {
  const World& world = of.world;
  const Witness& node = nodes_.at(of.core.id());
  // Only a node that has not taken part in the group yet has never stored a date.
  const auto is_new = [&](const Vote& vote) { return !nodes_.at(vote.voter).has_stored_date; };
  if (!node.has_stored_date || std::ranges::any_of(node.votes, is_new)) {
    outages_count_from_ = world.now();
  }
  const auto before = starts_.find(last_term);
  if (before == starts_.end() || !are_dates_right(world)) return;
  const Reading& start = before->second.reading;
  const Duration passed = (world.now() - start.truth) / 1000 * fastest_rate(world);
  const LogTime high =
      plus(start.time, passed + clock_rounding + forward_since(world.outages(), start.truth));
  const Duration down = forward_since(world.outages(), std::max(start.truth, outages_count_from_));
  const LogTime time = of.core.leader_state()->clock.time_at_start();
  const std::string leader =
      node_name(of.core.id()) + " continues the log's clock at " + in_seconds(time);
  if (time > high) {
    of.world.violated(of.group, "L11", leader + ", but it is at most " + in_seconds(high));
  } else if (time < plus(start.time, down - world.now())) {
    of.world.violated(of.group, "L11",
                      leader + ", without the outage of " + in_seconds({down}) + " since " +
                          in_seconds(start.time));
  }
  if (down > Duration{0}) of.world.effects().reach("an outage counts");
}

void LogTimeChecks::ticked(const Watched& of, const replica::Replica& replica) {
  const core::Core& core = of.core;
  const WallClock& wall = of.world.node(core.id()).wall;
  Witness& node = nodes_[core.id()];
  if (!replica.is_asleep() && !replica.failure()) node.date_read_at = of.world.now();
  if (node.steps_stored == wall.steps.size()) return;
  const bool has_stepped = std::exchange(node.steps_seen, wall.steps.size()) != wall.steps.size();
  if (has_stepped || of.world.now() < wall.unset_until) node.ticked_since_step = {};
  node.ticked_since_step += core.options().timing.tick;
  const DatedTime& stored = core.write_queue().durable().dated;
  if (node.ticked_since_step >= time_to_store_date && !replica.failure() &&
      stored == core.hard_state().dated && stored.term == core.log().last().term &&
      node.newest.contains(stored.term)) {
    node.steps_stored = wall.steps.size();
  }
}

}  // namespace raft::sim
