#include "sim/test_cluster/verdict.hpp"

#include <algorithm>

#include "sim/explain/explanation.hpp"
#include "sim/explain/trial.hpp"
#include "sim/test_cluster/progress.hpp"

namespace raft::sim {
namespace {

/// Returns the name under which to report a violated invariant. In a TestCluster, the application
/// can cause some violations that otherwise indicate a libraft bug. Those are renamed, so that the
/// report does not blame libraft.
std::string as_rule_of_application(const std::string& invariant, const World& world) {
  if (invariant == "U2") return "upgrade";
  const auto is_corrupt = [&](NodeId id) {
    const auto& failures = world.node(id).failures;
    return !failures.empty() && failures.begin()->second.code == Errc::corrupt;
  };
  const bool is_outvoted = invariant == "fail-stop" && world.profile().group.integrity.compare &&
                           std::ranges::any_of(world.ids(), is_corrupt);
  return is_outvoted || invariant == "H1" || invariant == "H3" ? "changed" : invariant;
}

}  // namespace

void Verdict::compare_machines() {
  for (const NodeId id : world_.up()) {
    if (world_.works(id)) machine_of(id).compare();
  }
}

void Verdict::check_tasks_have_ended(const Tasks& tasks) {
  const std::string running = tasks.awaited();
  if (running.empty()) return;
  world_.violated({}, task_failure,
                  "the test has ended before " + running + ": call await_tasks() first");
}

void Verdict::check_machines() {
  if (!is_violated()) compare_machines();
  if (is_violated()) return;
  const auto found = check_on_fresh_machines(world_.transcript({}), world_.subject());
  if (found) world_.checkers().violated(found->invariant, found->what);
}

void Verdict::check_loading() {
  NodeId newest;
  for (const NodeId id : world_.up()) {
    if (!world_.works(id) || world_.replica(id)->core().applied_index() == Index{}) continue;
    if (!newest || machine_of(id).applied() > machine_of(newest).applied()) newest = id;
  }
  if (is_violated() || !newest) return;
  ObservedMachine& machine = machine_of(newest);
  const Node& node = world_.node(newest);
  SavedState saved{machine.inner(), node.old_since.has_value(),
                   world_.replica(newest)->core().applied_index()};
  // `saved` is loaded into a new state machine below, which must end up with the same digest. Copy
  // the store's meta records too, since the digest may cover them.
  for (const auto& [group, store] : node.stores) {
    const Bytes state = machine.state();
    const auto commit = std::find_if(store.commits.rbegin(), store.commits.rend(),
                                     [&](const auto& item) { return item.second.state == state; });
    if (commit == store.commits.rend()) continue;
    saved.last = commit->first;
    for (const auto& [key, value] : commit->second.meta) saved.meta.push_back({key, value});
  }
  const auto wrong = sim::check_loading(saved, world_.subject());
  if (!wrong) return;
  world_.transcript({}).restores.push_back({Index{}, machine.applied()});
  world_.violated({}, wrong->starts_with("fails") ? "recovery" : "P3",
                  "a fresh machine that loads the state of " + node_name(newest) + " " + *wrong);
}

/// Reports a violation if a node running the earlier release has stopped as too old. The World
/// accepts that once the version has risen, because a search downgrades nodes at any time.
void Verdict::check_earlier_nodes() {
  if (!world_.profile().has(Fault::upgrade)) return;
  for (const NodeId id : world_.ids()) {
    const Node& node = world_.node(id);
    if (!world_.is_too_old(node)) continue;
    world_.violated({}, "upgrade",
                    node_name(id) + " runs the earlier release, and stops: " +
                        node.failures.begin()->second.detail);
  }
}

const std::string* Verdict::report() {
  check_earlier_nodes();
  if (!is_violated()) return nullptr;
  if (!report_.empty()) return &report_;
  const Violation& found = *world_.checkers().violation();
  Summary::Violation violation{world_.profile().seed,
                               as_rule_of_application(found.invariant, world_), found.what};
  if (found.invariant == "U2") world_.transcript({}).too_new = Handed::command;
  // Skip the analysis of the state machine if a task threw or Subject::check failed. The cause may
  // be a wrong command from the test, not a bug in the state machine.
  if (found.invariant != task_failure && found.invariant != "check") {
    explain(violation, world_.transcript({}), world_.subject());
    const Comparison* const comparison = world_.comparison({});
    if (!violation.has_example && comparison != nullptr) {
      violation.explanation += comparison->difference();
    }
  }
  report_ = found.invariant == task_failure
                ? "seed " + std::to_string(violation.seed) + " fails: " + violation.what + '\n'
                : headline_of(violation) + shortened(violation.explanation);
  report_ += story();
  return &report_;
}

// Describes each node's state, then the latest faults, failed calls and applied commands.
// `lines_max` is chosen so that this text and a two-line headline fit in 30 lines.
std::string Verdict::story() const {
  constexpr std::size_t lines_max = 27;
  constexpr std::size_t nodes_max = 15;
  const std::size_t nodes = std::min(world_.ids().size(), nodes_max);
  return "The nodes of seed " + std::to_string(world_.profile().seed) + " at " +
         seconds_of(world_.now()) + ":\n" + state_of_nodes(world_, controls_) +
         story_.text(lines_max - nodes);
}

}  // namespace raft::sim
