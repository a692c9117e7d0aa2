#include "plan.hpp"

#include "attempt.hpp"

namespace raft_sim {
namespace {

using raft::sim::Fault;
using raft::sim::Options;

bool has_all_faults(const Options& options) { return options.faults == Options::every_fault(); }

std::string list_of(const std::set<Fault>& faults) {
  std::string list;
  for (const Fault fault : faults) {
    list += (list.empty() ? "" : ",") + std::string(raft::sim::to_string(fault));
  }
  return list;
}

}  // namespace

std::string describe(const Plan& plan) {
  if (plan.is_degraded) return "degraded clusters";
  const Options& options = plan.options;
  return (options.draws_nodes ? "1 to 7" : std::to_string(options.nodes)) + " nodes, " +
         std::to_string(options.operations) + " operations, " +
         (has_all_faults(options) ? "all faults" : "faults " + list_of(options.faults));
}

std::string script_for(std::uint64_t seed, const Plan& plan) {
  if (!plan.is_degraded) return raft::sim::script_of(seed, plan.options);
  return std::string(degraded_mark) + "seed " + std::to_string(seed) + "\n";
}

std::string command_for(std::uint64_t seed, const Plan& plan) {
  const Options& options = plan.options;
  std::string command = "raft-sim --seed " + std::to_string(seed);
  if (plan.is_degraded) return command + " --degraded --trace";
  if (!options.draws_nodes) command += " --nodes " + std::to_string(options.nodes);
  command += " --steps " + std::to_string(options.operations);
  if (!has_all_faults(options)) command += " --only " + list_of(options.faults);
  return command + " --trace";
}

}  // namespace raft_sim
