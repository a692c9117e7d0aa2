#include "sim/run/simulation.hpp"

#include <algorithm>
#include <ostream>

#include "sim/clients/linearizability.hpp"
#include "sim/report/trace_text.hpp"

namespace raft::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// Steps of the search per key. Beyond them only check_by_witness() decides.
constexpr std::size_t search_steps_max = 200'000;

/// Long histories are checked in parts of so many operations.
constexpr std::size_t operations_per_check = 1000;

}  // namespace

Simulation::Simulation(const Profile& profile, const Options& options, const Subject& subject,
                       Comparison* comparison)
    : profile_(profile),
      picture_(options.timeline),
      cluster_(profile, subject, printer(options.trace, options.shows_packets), comparison) {
  world_.shows_commands = options.shows_commands;
  if (picture_ != nullptr) world_.timeline = &timeline_;
}

Trace::Sink Simulation::printer(std::ostream* out, bool shows_packets) {
  if (out == nullptr) return {};
  return [this, out, shows_packets](NodeId node, const std::string& text) {
    print_event(*out, world_, node, text, shows_packets);
  };
}

Summary Simulation::run(const Schedule& schedule, const Epilogue& epilogue) {
  run_phases(schedule, epilogue);
  if (picture_ != nullptr) draw_picture();
  return summary();
}

/// The group of the violation, or else the first.
GroupId Simulation::failed_group() const {
  GroupId failed;
  for (const GroupId group : world_.groups()) {
    if (world_.checkers(group).violation()) failed = group;
  }
  return failed;
}

void Simulation::draw_picture() const {
  const GroupId shown = failed_group();
  std::string title = "seed " + std::to_string(profile_.seed);
  if (profile_.groups > 1)
    title += ", group " + to_string(shown) + " of " + std::to_string(profile_.groups);
  timeline_.draw(*picture_, {title, shown, world_.now(), checkers_.violation()});
}

void Simulation::run_phases(const Schedule& schedule, const Epilogue& epilogue) {
  if (!found()) return;
  safety_phase(schedule);
  if (checkers_.violation()) return;
  world_.mark({}, "the faults stop");
  const bool must_recover = !profile_.is_over_limit && !is_beyond_repair(world_);
  if (must_recover) {
    cluster_.liveness.judge();
    // So that a violation is reported near its cause.
    if (!checkers_.violation()) check_history();
    if (cluster_.liveness.reunites() && epilogue) epilogue(cluster_);
    if (profile_.lets_hours_pass) cluster_.liveness.lets_hours_pass();
  }
  if (!must_recover || cluster_.liveness.is_given_up()) halt();
  if (checkers_.violation()) return;
  check_end();
}

void Simulation::require(bool is_so, const char* invariant, const std::string& what) {
  if (!is_so) checkers_.violated(invariant, what);
}

bool Simulation::found() {
  const bool is_up = cluster_.its_operator.set_up();
  require(is_up, "V1", "the cluster does not come up");
  return is_up;
}

void Simulation::safety_phase(const Schedule& schedule) {
  for (const GroupId group : world_.groups()) {
    const std::uint64_t share = cluster_.clients.size() * (Profile::is_quiet(group) ? 10 : 1);
    cluster_.clients[group.value].start(profile_.operations / share);
  }
  cluster_.nemesis.follow(schedule);
  const Duration end = schedule.empty() ? Duration{0} : schedule.back().at;
  const Duration begun = world_.now();
  const auto are_done = [this] {
    return std::all_of(cluster_.clients.begin(), cluster_.clients.end(),
                       [](const Clients& clients) { return clients.are_done(); });
  };
  const Duration patience = std::max<Duration>(profile_.length() + seconds(1), seconds(8));
  std::size_t checked = 0;
  // The operator repairs permanent damage now and then, so that clients make progress.
  while (!checkers_.violation() && (world_.now() - begun < end || !are_done())) {
    world_.run_for(milliseconds(700));
    if (checkers_.violation()) return;
    const std::string waiting = cluster_.calls.overdue();
    require(waiting.empty(), "V3", "not answered in time: " + waiting);
    const std::size_t operations = cluster_.clients.front().history().operations().size();
    if (operations >= checked + operations_per_check) {
      checked = operations;
      check_history();
    }
    cluster_.its_operator.tend();
    // Time without faults finds little, so clients that were held up do not finish.
    if (!schedule.empty() && world_.now() - begun > patience) break;
    if (world_.now() - begun > profile_.length() + seconds(60)) break;
  }
  for (Clients& clients : cluster_.clients) clients.stop();
}

/// Ends a run that has lost too much to recover. Callers must get an answer all the same.
void Simulation::halt() {
  cluster_.nemesis.stop();
  world_.run_for(seconds(8));
  const std::string waiting = cluster_.calls.overdue();
  require(waiting.empty(), "V3", "never answered: " + waiting);
}

void Simulation::check_end() {
  for (const NodeId id : world_.up()) {
    for (const GroupId group : world_.groups()) {
      if (GroupLife* const life = world_.node(id).process->group(group)) life->observed().compare();
    }
  }
  for (const NodeId id : world_.ids()) world_.check_files(id);
  for (const GroupId group : world_.groups()) world_.checkers(group).check_final();
  if (!checkers_.violation()) check_history();
}

void Simulation::check_history() {
  for (const Clients& clients : cluster_.clients) check_history(clients.history());
}

void Simulation::check_history(const History& history) {
  const HistoryVerdict by_witness = check_by_witness(history);
  require(by_witness.kind != HistoryVerdict::violated, "D9", by_witness.why);
  const HistoryVerdict by_search = check_by_search(history, search_steps_max);
  require(by_search.kind != HistoryVerdict::violated, "D9", by_search.why);
  // Histories that neither check could decide are counted as unknown.
  if (by_search.kind == HistoryVerdict::unknown) ++histories_unknown_;
}

Summary Simulation::summary() const {
  Summary summary;
  summary.seeds = 1;
  summary.steps = world_.steps();
  summary.simulated = world_.now();
  for (const Clients& clients : cluster_.clients) {
    const Clients::Counts& counts = clients.counts();
    summary.operations_done += counts.done;
    summary.operations_refused += counts.refused;
    summary.operations_unknown += counts.unknown;
    summary.reads_done += counts.reads;
  }
  const World::Totals totals = world_.totals();
  summary.lease_reads = totals.lease_reads;
  const bool is_askew =
      cluster_.effects.of(Fault::drift) > 0 || cluster_.effects.of(Fault::pause) > 0;
  summary.lease_reads_askew = is_askew ? totals.lease_reads : 0;
  summary.histories_unknown = histories_unknown_;
  summary.cores_alone = cluster_.liveness.was_core_alone() ? 1 : 0;
  summary.elections = totals.elections;
  summary.snapshots_installed = totals.snapshots_installed;
  summary.stores_set_back = totals.stores_set_back;
  summary.membership_changes = cluster_.its_operator.changes_done();
  for (const Fault fault : Options::every_fault()) {
    if (cluster_.effects.of(fault) > 0) summary.hits[fault] = cluster_.effects.of(fault);
  }
  for (const std::string& situation : cluster_.effects.reached()) summary.reached[situation] = 1;
  if (const auto& violation = checkers_.violation()) {
    summary.violations.push_back({profile_.seed, violation->invariant, violation->what});
  }
  summary.trace_hash = cluster_.trace.hash();
  return summary;
}

}  // namespace raft::sim
