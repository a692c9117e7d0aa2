#include <libraft/sim.hpp>

#include <algorithm>

#include "sim/faults/schedule.hpp"
#include "sim/machine/comparison.hpp"
#include "sim/run/profile.hpp"
#include "sim/run/script.hpp"
#include "sim/run/shrink.hpp"
#include "sim/run/simulation.hpp"
#include "util/assert.hpp"

namespace raft::sim {
namespace {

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
  for (const Fault fault :
       {Fault::damage, Fault::group_stop, Fault::group_erase, Fault::large_commands}) {
    profile.faults.erase(fault);
    profile.allowed.erase(fault);
  }
  Limits& limits = profile.group.limits;
  limits.snapshot_chunk_bytes = std::max<std::size_t>(limits.snapshot_chunk_bytes, 8 << 10);
  limits.snapshot_window_bytes = std::max<std::size_t>(limits.snapshot_window_bytes, 16 << 10);
}

/// `options`: what a script does not contain, such as the trace's output.
Summary run(const Script& script, const Options& options, const Subject& subject,
            const Epilogue& epilogue = {}, Comparison* comparison = nullptr) {
  RAFT_ASSERT((subject.machine || subject.durable_machine) && subject.command,
              "Subject::command is needed, and Subject::machine or Subject::durable_machine");
  Options told = options;
  told.nodes = script.nodes;
  told.draws_nodes = false;
  told.operations = script.operations;
  told.faults = script.faults;
  Profile profile = draw_profile(script.seed, told);
  if (subject.durable_machine) fit_to_real_store(profile);
  const Schedule schedule = script.schedule ? *script.schedule : draw_schedule(profile);
  return Simulation(profile, told, subject, comparison).run(schedule, epilogue);
}

/// Repeats a run in which machines differed, and compares every byte this time.
std::string explain(const Script& script, const std::string& invariant, const Subject& subject,
                    const Epilogue& epilogue) {
  if (invariant != "D8" && invariant != "P3") return {};
  Comparison comparison(bool{subject.digest});
  const Summary again = run(script, {}, subject, epilogue, &comparison);
  const std::string& difference = comparison.difference();
  if (!difference.empty()) return "  in a second run of the seed:\n" + difference;
  if (!again.violations.empty()) return {};
  return "  run again, the same seed violates nothing: the machine uses a clock, a random number, "
         "an\n"
         "  address or something else that is not in the log\n";
}

Summary run_and_explain(const Script& script, const Options& options, const Subject& subject,
                        const Epilogue& epilogue = {}) {
  // A run on real files may not repeat, so it is compared at once.
  Comparison comparison(bool{subject.digest});
  const bool is_compared = static_cast<bool>(subject.durable_machine);
  Summary summary = run(script, options, subject, epilogue, is_compared ? &comparison : nullptr);
  for (Summary::Violation& violation : summary.violations) {
    violation.explanation = is_compared ? comparison.difference()
                                        : explain(script, violation.invariant, subject, epilogue);
  }
  return summary;
}

}  // namespace

Summary run(std::uint64_t seed, const Options& options, const Subject& subject) {
  return run_and_explain(script_for(seed, options), options, subject);
}

std::string script_of(std::uint64_t seed, const Options& options) {
  return to_string(script_for(seed, options));
}

Result<Summary> replay(std::string_view text, const Options& options, const Subject& subject) {
  return replay(text, options, subject, {});
}

Result<Summary> replay(std::string_view text, const Options& options, const Subject& subject,
                       const Epilogue& epilogue) {
  const auto script = script_from(text);
  if (!script) return script.error();
  return run_and_explain(*script, options, subject, epilogue);
}

Result<std::string> shrink(std::string_view text, const Trial& trial, std::uint64_t runs_max) {
  auto script = script_from(text);
  if (!script) return script.error();
  if (!script->schedule) {
    Options options;
    options.nodes = script->nodes;
    options.operations = script->operations;
    options.faults = script->faults;
    script->schedule = draw_schedule(draw_profile(script->seed, options));
  }
  return shrink(*std::move(script), trial, runs_max);
}

std::string shrink(std::uint64_t seed, const Options& options, const Subject& subject) {
  const Trial trial = [&subject](const std::string& text) -> std::string {
    const auto script = script_from(text);
    if (!script) return {};
    const Summary summary = run(*script, {}, subject);
    return summary.violations.empty() ? std::string() : summary.violations.front().invariant;
  };
  const auto smaller = shrink(script_of(seed, options), trial);
  return smaller ? *smaller : std::string();
}

}  // namespace raft::sim
