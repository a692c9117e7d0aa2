#include "degraded/degraded.hpp"

#include <algorithm>
#include <chrono>
#include <iomanip>
#include <ostream>
#include <set>

#include "degraded/conditions.hpp"
#include "degraded/load.hpp"
#include "sim/run/simulation.hpp"

namespace raft::sim::degraded {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration for_ever = std::chrono::hours(1);
constexpr std::string_view with_handovers = "with handovers: ";
constexpr std::string_view without_handovers = "without handovers: ";

std::string in_ms(Duration time) { return std::to_string(time / milliseconds(1)) + " ms"; }

struct Yield {
  std::uint64_t commands = 0;
  bool has_joined = false;
};

class Run {
 public:
  Run(Cluster& cluster, const Conditions& conditions)
      : world_(cluster.world),
        operator_(cluster.its_operator),
        cluster_(cluster),
        drawn_(conditions),
        load_(cluster, GroupId{}),
        bulk_(cluster, world_.groups().back()) {}

  Yield play();

 private:
  using Kind = Slowness::Kind;

  void slow_nodes_down();
  void start_load();
  void read_on_leader();
  void propose_large_commands();
  void happen(Incident incident);
  void stop_slowly(NodeId id);
  void fail_leader(bool restarts);
  std::size_t snapshots_offered() const;
  bool has_joined() const;

  void check_answers(std::size_t offered_before);
  void check_service();
  void check_overload(const Load::Counts& before, Duration time);
  void check_leadership(std::uint64_t terms);
  void require(bool is_so, const char* invariant, const std::string& what);

  NodeId any_of(const std::vector<NodeId>& ids) { return ids.at(random_.between(0, ids.size())); }
  std::vector<NodeId> followers() const;
  bool hands_over() const { return world_.profile().group.hand_over_when_slow; }
  /// Whether a state machine hangs, and no transfer of leadership can help.
  bool is_stuck() const {
    return drawn_.is_slow(Kind::hang) && (!hands_over() || drawn_.where == Where::everywhere);
  }
  /// Returns the request timeout for ordinary clients, as opposed to those that generate overload.
  Duration deadline() const { return (drawn_.is_slow(Kind::links) ? 120 : 40) * timeout_; }

  World& world_;
  Operator& operator_;
  Cluster& cluster_;
  const Conditions& drawn_;
  core::Random random_{world_.profile().seed * 16 + 11};
  const Duration timeout_ = world_.profile().group.timing.election_timeout;
  const std::vector<NodeId> founders_ = world_.ids();
  const NodeId first_leader_ = world_.leader();
  NodeId outcast_;
  std::set<NodeId> impaired_;  ///< Nodes on which client requests are allowed to fail.
  Load load_;
  Load bulk_;  ///< Large writes to the last group, sent when the links are slow.
};

Yield Run::play() {
  world_.jobs().are_prompt = true;
  // A pace is the median of three entries. With rare writes, the set-up's random delays would last.
  for (int left = drawn_.demand == Demand::rare ? 3 : 0; left > 0; --left)
    cluster_.liveness.commits();
  world_.trace().event({}, "is degraded", {}, [&] { return drawn_.describe(); });
  // Compacts the logs, so that a node that joins needs a snapshot.
  for (const NodeId id : founders_) operator_.take_snapshot(id);
  world_.run_for(seconds(1));
  const Term first_term = world_.checkers().newest_term();
  const std::size_t offered = snapshots_offered();
  const Duration end = world_.now() + deadline() + seconds(10);
  slow_nodes_down();
  start_load();
  world_.run_for(draw_between(random_, seconds(1), seconds(5)));
  for (const Incident incident : drawn_.incidents) {
    happen(incident);
    world_.run_for(draw_between(random_, milliseconds(200), seconds(1)));
  }
  world_.run_for(seconds(6));
  const Load::Counts before = load_.counts();
  const Duration rest = end - world_.now();
  world_.run_for(rest);
  const std::uint64_t commands = load_.counts().done;
  check_answers(offered);
  check_overload(before, rest);
  check_service();
  if (drawn_.has(Incident::join)) world_.run_until([&] { return has_joined(); }, seconds(40));
  check_leadership(world_.checkers().newest_term().value - first_term.value);
  return {commands, has_joined()};
}

// --- what happens ---

std::vector<NodeId> Run::followers() const {
  std::vector<NodeId> ids = founders_;
  std::erase_if(ids, [&](NodeId id) { return id == world_.leader() || !world_.works(id); });
  return ids;
}

void Run::slow_nodes_down() {
  if (drawn_.is_far) {
    NetworkWeather weather;
    weather.latency_max = milliseconds(70);
    world_.network().set_weather(weather);
  }
  const NodeId follower = any_of(followers());
  for (const NodeId id : founders_) {
    const bool is_alone = (drawn_.where == Where::leader && id == first_leader_) ||
                          (drawn_.where == Where::follower && id == follower);
    if (is_alone) impaired_.insert(id);
    if (is_alone || drawn_.where == Where::everywhere) {
      slow_down(world_, id, drawn_.slowness, for_ever);
    }
    if (drawn_.has_slow_followers && id != first_leader_) {
      world_.node(id).disk_weather->latency_min = timeout_ / 9;
    }
  }
  if (!drawn_.has_outcast) return;
  outcast_ = any_of(followers());
  impaired_.insert(outcast_);
  for (const NodeId id : followers()) {
    if (id != outcast_) world_.network().cut(id, outcast_);
  }
}

void Run::start_load() {
  constexpr std::size_t flood_callers = 64;
  std::vector<NodeId> nodes = founders_;
  std::erase(nodes, outcast_);
  if (drawn_.demand == Demand::rare) {
    load_.add({any_of(nodes), deadline(), 5 * timeout_, 0, true});
  } else if (drawn_.demand == Demand::steady) {
    for (const NodeId id : nodes) {
      for (const bool has_session : {false, true}) {
        load_.add({id, deadline(), milliseconds(150), 0, has_session});
      }
    }
  } else {
    if (random_.between(0, 2) == 0) nodes = {any_of(nodes)};
    for (std::size_t at = 0; at < flood_callers; ++at) {
      load_.add({nodes.at(at % nodes.size()), 2 * timeout_, timeout_, 0, at % 2 == 0});
    }
  }
  if (drawn_.is_slow(Kind::reads)) read_on_leader();
  if (drawn_.is_slow(Kind::hang) && drawn_.where == Where::leader && !is_stuck() &&
      drawn_.incidents.empty()) {
    propose_large_commands();
  }
  if (!drawn_.is_slow(Kind::links)) return;
  // Load the slow links with either 2 concurrent large writes or 20 smaller ones.
  const std::size_t pieces = random_.between(0, 2) == 0 ? 1 : 10;
  const NodeId sender = world_.leader(world_.groups().back());
  for (std::size_t at = 0; at < 2 * pieces; ++at) {
    bulk_.add({sender, deadline(), {}, Slowness::link_bytes / pieces});
  }
}

void Run::read_on_leader() {
  if (const NodeId leader = world_.leader())
    cluster_.clients.front().inquiries().read_stale(leader);
  world_.later(2 * drawn_.slowness.each, [this] { read_on_leader(); });
}

/// Fills a follower's buffer for forwarded commands with large commands that have no session. Later
/// proposes one more, to test that the buffer has room again after a leadership transfer.
void Run::propose_large_commands() {
  constexpr std::size_t large_bytes = 4'000'000;
  std::vector<NodeId> nodes = followers();
  std::erase(nodes, outcast_);
  const Load::Caller large{nodes.front(), deadline(), {}, large_bytes, false, false};
  for (std::size_t at = 0; at < replica::unlogged_bytes_max / large_bytes; ++at) load_.add(large);
  world_.later(14 * timeout_, [this, large] { load_.add(large); });
}

void Run::happen(Incident incident) {
  constexpr std::size_t burst_commands = 100;
  world_.run_until([&] { return bool(world_.leader()); }, deadline());
  const NodeId leader = world_.leader();
  if (!leader) return;
  const auto set_priority = [this](NodeId id, std::uint32_t priority) {
    world_.on_node(id, {}, [this, id, priority] {
      if (world_.works(id)) world_.replica(id)->set_priority(priority);
    });
  };
  switch (incident) {
    case Incident::join:
      operator_.join_new();
      if (drawn_.where != Where::everywhere) return;
      return slow_down(world_, world_.ids().back(), drawn_.slowness, for_ever);
    case Incident::transfer:
      return operator_.transfer(NodeId{});
    case Incident::burst:
      for (std::size_t at = 0; at < burst_commands; ++at) {
        load_.add({.node = leader, .deadline = deadline(), .repeats = false});
      }
      return;
    case Incident::raise_priority:
      return set_priority(outcast_ ? outcast_ : any_of(followers()), 2);
    case Incident::drain:
      return set_priority(leader, 0);
    case Incident::stop:
      return stop_slowly(any_of(founders_));
    case Incident::crash:
      impaired_.insert(leader);
      return world_.crash(leader);
    default:
      return fail_leader(incident == Incident::restart);
  }
}

void Run::stop_slowly(NodeId id) {
  impaired_.insert(id);
  slow_down(world_, id, {Kind::reads, deadline()}, for_ever);
  cluster_.clients.back().inquiries().read_stale(id);
  world_.run_for(milliseconds(10));
  world_.wind_down(id, deadline());
}

void Run::fail_leader(bool restarts) {
  const NodeId id = world_.leader();
  impaired_.insert(id);
  world_.node(id).machine_faults.failing = MachineCall::apply;
  if (world_.run_until([&] { return !world_.works(id); }, 6 * timeout_) && restarts) {
    operator_.stop_group(id, {}, {}, false);
  }
}

std::size_t Run::snapshots_offered() const {
  std::size_t offers = 0;
  for (const NodeId id : founders_) {
    if (world_.works(id)) offers += world_.node(id).process->group({})->offers();
  }
  return offers;
}

bool Run::has_joined() const {
  const NodeId last = world_.ids().back();
  return last != founders_.back() && world_.checkers().membership().membership->is_voter(last);
}

// --- the invariants ---

void Run::require(bool is_so, const char* invariant, const std::string& what) {
  if (is_so) return;
  world_.violated({}, invariant,
                  what + " (" + drawn_.describe() + (hands_over() ? ")" : "; no handovers)"));
}

/// Checks V32: a node does not give up on a command with unknown_outcome while it could still wait
/// for the reply. Skipped if a replica stopped or a snapshot was sent, since both can lose replies.
void Run::check_answers(std::size_t offered_before) {
  if (drawn_.loses_replica() || snapshots_offered() != offered_before) return;
  require(load_.lost_answer().empty(), "V32",
          "an outcome is unknown too early on " + load_.lost_answer());
}

/// Checks V33: a caller on a healthy node has a successful request within a time limit. The limit
/// allows for an election, and for a number (`pieces`) of slow operations that no leader can avoid.
void Run::check_service() {
  if (drawn_.demand == Demand::flood || is_stuck()) return;
  Duration::rep pieces = drawn_.where == Where::nowhere ? 0 : 4;
  if (drawn_.is_slow(Kind::links)) pieces = 40;
  if (drawn_.is_slow(Kind::pauses) && drawn_.has(Incident::burst)) pieces = 10;
  if (drawn_.is_slow(Kind::commands)) pieces = 120;
  const Duration limit = 14 * timeout_ + pieces * drawn_.slowness.each;
  for (const NodeId id : founders_) {
    require(impaired_.contains(id) || load_.outage_of(id) <= limit, "V33",
            "a caller on " + node_name(id) + " has no success for " + in_ms(load_.outage_of(id)));
  }
}

/// Checks V34: commands are refused as busy only under overload, and throughput under overload
/// stays near capacity. `before` holds the counts at the start of the measurement, and `time` is
/// the time elapsed since then.
void Run::check_overload(const Load::Counts& before, Duration time) {
  const Load::Counts& now = load_.counts();
  if (drawn_.demand != Demand::flood) {
    return require(now.busy == 0 || is_stuck(), "V34",
                   "a command is refused that would have been applied in time");
  }
  if (drawn_.where != Where::everywhere || !drawn_.incidents.empty() || drawn_.has_slow_followers)
    return;
  const auto capacity = static_cast<std::uint64_t>(time / drawn_.slowness.each);
  const std::uint64_t done = now.done - before.done;
  const std::uint64_t unknown = now.unknown - before.unknown;
  require(100 * done >= 70 * capacity && 20 * unknown <= done, "V34",
          "of " + std::to_string(capacity) + " commands that the machine can apply, " +
              std::to_string(done) + " succeed, and " + std::to_string(unknown) + " are unknown");
}

/// V35: checks that a slow leader is replaced if that helps, and that no needless election occurs.
void Run::check_leadership(std::uint64_t terms) {
  const bool is_alone = drawn_.where == Where::leader && hands_over();
  const bool is_steady = drawn_.demand == Demand::steady;
  // A leader whose state machine is paused less than half of the time need not be replaced. That is
  // the case for short pauses on a high-latency network (`is_far`): a pause comes every n-th
  // command, and clients on that network write half as often.
  const bool pauses_rarely = drawn_.is_far && drawn_.slowness.each < timeout_;
  const bool is_much_slower =
      drawn_.is_slow(Kind::syncs) || (drawn_.is_slow(Kind::pauses) && is_steady && !pauses_rarely);
  if (is_alone && drawn_.incidents.empty()) {
    const bool helps = drawn_.is_slow(Kind::hang) || (is_much_slower && !drawn_.has_slow_followers);
    require(!helps || world_.leader() != first_leader_, "V35", "a slow leader stays");
  }
  std::uint64_t moves = 0;
  for (const Incident incident : drawn_.incidents) {
    const bool is_raised = incident == Incident::raise_priority && !outcast_;
    if (is_raised || incident == Incident::transfer || incident == Incident::drain) ++moves;
  }
  // These kinds of slowness would affect any leader alike.
  const bool follows =
      drawn_.is_slow(Kind::reads) || drawn_.is_slow(Kind::captures) || drawn_.is_slow(Kind::links);
  const bool is_even = drawn_.where == Where::nowhere || follows ||
                       (drawn_.where == Where::everywhere && !drawn_.is_slow(Kind::syncs));
  const bool is_uncertain =
      moves > 1 ||
      (moves > 0 && (!is_even || drawn_.has_slow_followers || drawn_.is_slow(Kind::links)));
  if (drawn_.loses_replica() || is_uncertain) return;
  if (!is_even && drawn_.where != Where::follower && hands_over()) ++moves;
  // Under overload, leadership may move several times, each time to a slightly faster state
  // machine. So count the nodes that are faster than the first leader, but no faster than the
  // current one. Allow one transfer for each. For example, leadership that moves through nodes with
  // command costs of 100, 97 and 94 takes two transfers.
  if (is_even && drawn_.demand == Demand::flood && hands_over() && world_.leader()) {
    const auto cost_on = [&](NodeId id) { return world_.node(id).machine_faults.costs.command; };
    for (const NodeId id : founders_) {
      if (cost_on(world_.leader()) <= cost_on(id) && cost_on(id) < cost_on(first_leader_)) ++moves;
    }
  }
  require(terms <= moves, "V35", "there are " + std::to_string(terms) + " new terms");
}

Summary run_once(const Conditions& conditions, const Options& options, const Subject& subject,
                 Yield& yield) {
  std::optional<Run> run;  // It must outlive the world's events, which refer to it.
  return Simulation(conditions.profile, options, subject).run({}, [&](Cluster& cluster) {
    yield = run.emplace(cluster, conditions).play();
  });
}

}  // namespace

Summary run(std::uint64_t seed, const Options& options, const Subject& subject) {
  Conditions conditions = draw_conditions(seed);
  Yield with;
  Yield without;
  Summary summary = run_once(conditions, options, subject, with);
  if (!summary.violations.empty()) return summary;
  conditions.profile.group.hand_over_when_slow = false;
  summary.violations = run_once(conditions, options, subject, without).violations;
  if (without.has_joined && !with.has_joined) {
    summary.violations.push_back(
        {seed, "V36", "a node joins only without handovers (" + conditions.describe() + ")"});
  }
  summary.reached = {{std::string(with_handovers) + conditions.name(), with.commands},
                     {std::string(without_handovers) + conditions.name(), without.commands}};
  return summary;
}

bool compare_yields(const Summary& summary, std::ostream& out) {
  constexpr std::uint64_t seeds_that_tell = 200;
  constexpr std::uint64_t percent_min = 95;
  bool is_enough = true;
  out << "  commands completed    with handovers    without\n";
  for (const auto& [key, with] : summary.reached) {
    if (!key.starts_with(with_handovers)) continue;
    const std::string name = key.substr(with_handovers.size());
    const std::uint64_t without = summary.reached.at(std::string(without_handovers) + name);
    const bool is_fewer = 100 * with < percent_min * without;
    out << "    " << std::left << std::setw(20) << name << std::right << std::setw(14) << with
        << std::setw(11) << without << (is_fewer ? "  V36: too few\n" : "\n");
    is_enough = is_enough && !is_fewer;
  }
  return is_enough || summary.seeds < seeds_that_tell;
}

}  // namespace raft::sim::degraded
