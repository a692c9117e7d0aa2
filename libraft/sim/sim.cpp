#include <libraft/sim.hpp>

#include <algorithm>

#include "sim/explain/explanation.hpp"
#include "sim/explain/trial.hpp"
#include "sim/faults/schedule.hpp"
#include "sim/machine/comparison.hpp"
#include "sim/run/profile.hpp"
#include "sim/run/reported_run.hpp"
#include "sim/run/script.hpp"
#include "sim/run/settings.hpp"
#include "sim/run/shrink.hpp"
#include "sim/run/simulation.hpp"
#include "sim/sandbox/wait.hpp"

namespace raft::sim {
namespace {

constexpr std::chrono::seconds shrinking_time_max{4};
constexpr std::uint64_t shrinking_runs_max = 1000;

Script script_for(std::uint64_t seed, const Options& options) {
  const std::uint64_t nodes = options.draws_nodes ? draw_nodes(seed) : options.nodes;
  return {seed, nodes, options.operations, options.faults, std::nullopt};
}

/// Its snapshots have tens of kilobytes even if it is empty. Further groups, their stops, comparing
/// and healing would test libraft and not the store.
void fit_to_real_store(Profile& profile) {
  profile.is_durable = true;
  profile.groups = 1;
  profile.group.integrity = {};
  profile.core_is_damaged = false;
  profile.origin = Profile::Origin::nothing;
  for (const Fault fault : faults_without_store) {
    profile.faults.erase(fault);
    profile.allowed.erase(fault);
  }
  core::Tuning& tuning = profile.group.tuning;
  tuning.snapshot_chunk_bytes = std::max<std::size_t>(tuning.snapshot_chunk_bytes, 8 << 10);
  if (auto& window = tuning.snapshot_window_bytes)
    window = std::max<std::size_t>(*window, 16 << 10);
}

Options options_of(const Script& script, Options options) {
  options.nodes = script.nodes;
  options.draws_nodes = false;
  options.operations = script.operations;
  options.faults = script.faults;
  return options;
}

Profile profile_of(const Script& script, const Subject& subject) {
  Profile profile = draw_profile(script.seed, options_of(script, {}));
  if (subject.durable_machine) fit_to_real_store(profile);
  return profile;
}

struct Extras {
  Epilogue epilogue{};
  Comparison* comparison = nullptr;
  std::optional<std::uint64_t> steps_max{};
};

struct Played {
  Summary summary;
  Transcript transcript;
};

/// `options`: what a script does not contain, such as the trace's output.
Played play(const Script& script, const Options& options, const Subject& subject,
            const Extras& extras = {}) {
  Played played;
  if (auto why = objection_to_search(subject, options_of(script, {}))) {
    played.summary.seeds = 1;
    played.summary.violations.push_back({script.seed, "settings", *std::move(why)});
    return played;
  }
  const Profile profile = profile_of(script, subject);
  Simulation simulation(profile, options_of(script, options), subject, extras.comparison);
  if (extras.steps_max) simulation.limit_steps(*extras.steps_max);
  played.summary =
      simulation.run(script.schedule ? *script.schedule : draw_schedule(profile), extras.epilogue);
  played.transcript = simulation.take_transcript();
  if (!played.summary.violations.empty()) return played;
  if (auto found = check_on_fresh_machines(played.transcript, subject)) {
    found->seed = script.seed;
    played.summary.violations.push_back(*std::move(found));
  }
  return played;
}

std::string invariant_of(const Summary& summary) {
  return summary.violations.empty() ? std::string() : summary.violations.front().invariant;
}

/// Repeats a run in which machines differed, and compares every byte this time.
std::string compare_again(const Script& script, const std::string& invariant,
                          const Subject& subject) {
  if (invariant != "D8" && invariant != "P3") return {};
  Comparison comparison(bool{subject.digest});
  play(script, {}, subject, {.comparison = &comparison});
  const std::string& difference = comparison.difference();
  return difference.empty() ? "" : "  in a second run of the seed:\n" + difference;
}

Summary run_and_explain(const Script& script, const Options& options, const Subject& subject,
                        const OnViolation& on_violation = {}) {
  // A run on real files may not repeat, so it is compared at once.
  Comparison comparison(bool{subject.digest});
  const bool is_compared = static_cast<bool>(subject.durable_machine);
  Played played =
      play(script, options, subject, {.comparison = is_compared ? &comparison : nullptr});
  for (Summary::Violation& violation : played.summary.violations) {
    if (on_violation) on_violation(violation);
    explain(violation, played.transcript, subject);
    if (violation.has_example) continue;
    violation.explanation +=
        is_compared ? comparison.difference() : compare_again(script, violation.invariant, subject);
  }
  return std::move(played.summary);
}

/// Shrinks the run of a violation that has no example, and says which faults are left.
std::string needed_faults(const Summary::Violation& violation, const Options& options,
                          const Subject& subject) {
  const sandbox::TimeLimit limit(shrinking_time_max);
  Script script = script_for(violation.seed, options);
  script.schedule = draw_schedule(profile_of(script, subject));
  std::optional<std::uint64_t> steps_max;
  bool is_cut_short = false;
  const Trial trial = [&](const std::string& text) -> std::string {
    is_cut_short = steps_max && limit.is_over();
    if (is_cut_short) return {};
    const Summary summary = play(*script_from(text), {}, subject, {.steps_max = steps_max}).summary;
    // Most of the time would go into runs that pass, long after the moment of the violation.
    if (!steps_max) steps_max = summary.steps + summary.steps / 2;
    return invariant_of(summary) == violation.invariant ? violation.invariant : std::string();
  };
  const std::string smaller = shrink(std::move(script), trial, shrinking_runs_max);
  if (smaller.empty()) return text_of_unrepeatable_run();
  return text_of_faults(violation, *script_from(smaller), is_cut_short);
}

}  // namespace

Summary run(std::uint64_t seed, const Options& options, const Subject& subject) {
  return run(seed, options, subject, {});
}

Summary run(std::uint64_t seed, const Options& options, const Subject& subject,
            const OnViolation& on_violation) {
  return run_and_explain(script_for(seed, options), options, subject, on_violation);
}

Summary run_unexplained(std::uint64_t seed, const Options& options, const Subject& subject) {
  return play(script_for(seed, options), options, subject).summary;
}

std::string details_of(const Summary::Violation& violation, const Options& options,
                       const Subject& subject) {
  if (is_explained(violation)) return violation.explanation;
  return violation.explanation + needed_faults(violation, options, subject);
}

std::string report_of(const Summary::Violation& violation, const Options& options,
                      const Subject& subject) {
  return headline_of(violation) + shortened(details_of(violation, options, subject));
}

std::string script_of(std::uint64_t seed, const Options& options) {
  return to_string(script_for(seed, options));
}

Result<Summary> replay(std::string_view text, const Options& options, const Subject& subject) {
  const auto script = script_from(text);
  if (!script) return script.error();
  return run_and_explain(*script, options, subject);
}

Result<Summary> replay(std::string_view text, const Options& options, const Subject& subject,
                       const Epilogue& epilogue) {
  const auto script = script_from(text);
  if (!script) return script.error();
  return play(*script, options, subject, {.epilogue = epilogue}).summary;
}

Result<std::string> shrink(std::string_view text, const Trial& trial, std::uint64_t runs_max) {
  auto script = script_from(text);
  if (!script) return script.error();
  if (!script->schedule) {
    script->schedule = draw_schedule(draw_profile(script->seed, options_of(*script, {})));
  }
  return shrink(*std::move(script), trial, runs_max);
}

std::string shrink(std::uint64_t seed, const Options& options, const Subject& subject) {
  const Trial trial = [&subject](const std::string& text) -> std::string {
    const auto script = script_from(text);
    if (!script) return {};
    return invariant_of(play(*script, {}, subject).summary);
  };
  const auto smaller = shrink(script_of(seed, options), trial);
  return smaller ? *smaller : std::string();
}

}  // namespace raft::sim
