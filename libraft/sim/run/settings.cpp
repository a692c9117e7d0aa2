#include "sim/run/settings.hpp"

#include <algorithm>

#include "sim/faults/releases.hpp"

namespace raft::sim {
namespace {

bool is_never_drawn(Fault fault, const Subject& subject) {
  return subject.durable_machine && std::ranges::count(faults_without_store, fault) > 0;
}

}  // namespace

std::optional<std::string> objection_to_machines(const Subject& subject, bool upgrades) {
  if (!subject.machine && !subject.durable_machine) {
    return "Subject::machine or Subject::durable_machine is needed";
  }
  if (subject.machine && subject.durable_machine) {
    return "Subject::machine would never run beside Subject::durable_machine: set only one of them";
  }
  if (subject.machine_version == 0) return "Subject::machine_version must be at least 1";
  if (!upgrades || has_earlier_machine(subject)) return std::nullopt;
  if (subject.earlier_machine) {
    return "Subject::durable_machine needs Subject::earlier_durable_machine, not earlier_machine";
  }
  if (subject.earlier_durable_machine) {
    return "Subject::machine needs Subject::earlier_machine, not earlier_durable_machine";
  }
  return std::nullopt;
}

std::optional<std::string> objection_to_search(const Subject& subject, const Options& options) {
  if (auto why = objection_to_machines(subject, options.faults.contains(Fault::upgrade)))
    return why;
  if (!subject.command) return "Subject::command is needed";
  const std::optional<Registers>& registers = subject.registers;
  if (registers && (!registers->set_by || !registers->value_of || registers->keys.empty())) {
    return "Subject::registers needs set_by, value_of and keys";
  }
  const auto is_unused = [&](Fault fault) { return is_never_drawn(fault, subject); };
  if (!options.faults.empty() && std::ranges::all_of(options.faults, is_unused)) {
    return "Options::faults has only faults that need Subject::machine, not durable_machine";
  }
  return std::nullopt;
}

std::vector<std::string> unused_settings(const Subject& subject, const Options& options) {
  std::vector<std::string> notes;
  if (subject.machine && (subject.fills_disk || subject.tears_appends)) {
    notes.emplace_back("fills_disk and tears_appends need Subject::durable_machine");
  }
  if (options.faults == Options::every_fault()) return notes;
  const bool names_earlier = subject.earlier_machine || subject.earlier_durable_machine;
  if (names_earlier && !options.faults.contains(Fault::upgrade)) {
    notes.emplace_back("the earlier release never runs: Options::faults lacks Fault::upgrade");
  }
  if (subject.tears_appends && !options.faults.contains(Fault::unsynced_loss)) {
    notes.emplace_back("no append is torn: Options::faults lacks Fault::unsynced_loss");
  }
  std::string undrawn;
  for (const Fault fault : options.faults) {
    if (is_never_drawn(fault, subject)) undrawn.append(" ").append(to_string(fault));
  }
  if (!undrawn.empty()) notes.push_back("a durable machine never meets these faults:" + undrawn);
  return notes;
}

}  // namespace raft::sim
