#include "sim/explain/explanation.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <string_view>
#include <vector>

#include "sim/explain/example_text.hpp"
#include "sim/explain/reducer.hpp"
#include "sim/machine/comparison.hpp"
#include "util/phrases.hpp"
#include "util/printable.hpp"

namespace raft::sim {
namespace {

/// Keeps a report within 30 lines, including two for the headline and three for the replay command.
constexpr std::size_t detail_lines_max = 25;
constexpr std::size_t lines_before_gap = 10;
constexpr std::size_t what_bytes_max = 400;
/// A report names at most this many kinds of fault. A longer list means that the failing run was
/// not minimised, and would not help to find the bug.
constexpr std::size_t listed_faults_max = 6;

/// An invariant that a state machine can violate.
struct Rule {
  std::string_view invariant;
  const char* words;
  std::optional<Symptom> symptom;  ///< Absent if reproducing a violation needs a cluster.
  bool explains_itself = false;    ///< The check's own message already explains the cause.
};

constexpr std::array<Rule, 13> rules = {{
    {"check", "your invariant must hold after every command", Symptom::failed_check},
    {"D8", "all replicas must give the same replies and have the same state", Symptom::difference},
    {"P3", "a machine that loads a snapshot must have the state that was saved",
     Symptom::difference},
    {"fail-stop", "a replica must keep running, so its machine must not throw", Symptom::exception},
    {"recovery", "a node must be able to start again", Symptom::exception},
    {"upgrade", "no node may get what its release cannot read", {}, true},
    {"settings", "the fields of a test must fit together", {}, true},
    {"changed", "all replicas must have the same state, which only apply() may change", {}},
    {"D6", "a request must be executed once, and its retries must get the same reply", {}},
    {"D9", "what clients read and write must be linearizable", {}},
    {"S1", "a store must open with the data and the meta records of one commit", {}, true},
    {"S2", "a store must keep all that durable_index() has reported", {}, true},
    {"S3", "durable_index() must follow the store's commits and syncs", {}, true},
}};

Rule rule_of(const Summary::Violation& violation) {
  const auto* const found = std::ranges::find(rules, violation.invariant, &Rule::invariant);
  if (found != rules.end()) return *found;
  if (violation.what.find(std::string(phrase::state_machine) + phrase::threw) !=
      std::string::npos) {
    return {{}, "your machine must not throw", Symptom::exception};
  }
  return {{}, "a rule of libraft itself, which docs/internals/invariants.md states", {}};
}

std::string joined(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text.append(text.empty() ? "" : ", ").append(word);
  return text;
}

std::string line_at(const std::string& who, Index index, const std::string& text) {
  return "  " + who + ", index " + to_string(index) + ": " + text + '\n';
}

/// Describes the command at which Subject::check failed or the replicas' replies differed, for each
/// node involved.
std::string place_in_cluster(const Transcript& transcript, const Subject& subject) {
  if (const auto& other = transcript.other_replier) {
    const RecordedCommand& command = transcript.commands.at(other->index);
    const std::string first = exchange_text(subject, command.bytes, command.reply);
    const std::string second = exchange_text(subject, command.bytes, transcript.other_reply);
    const std::string first_node = "node " + to_string(command.replier);
    const std::string second_node = second_node_name(command.replier, other->node);
    const std::string lines = line_at(first_node, command.index, first);
    // The texts are equal if they are shortened, or if Subject::describe omits what differs.
    return lines + (first == second ? difference_of(first_node, command.reply, second_node,
                                                    transcript.other_reply)
                                    : line_at(second_node, command.index, second));
  }
  if (!transcript.failed_check) return {};
  const auto [node, index] = *transcript.failed_check;
  const auto found = transcript.commands.find(index);
  return line_at(node ? "node " + to_string(node) : "a fresh machine", index,
                 found == transcript.commands.end()
                     ? "the check fails"
                     : exchange_text(subject, found->second.bytes, found->second.reply));
}

std::string releases_in_cluster(const Transcript& transcript, const Subject& subject) {
  if (subject.machine_version == 1) return {};
  std::vector<std::string> parts;
  for (const bool is_earlier : {true, false}) {
    std::string nodes;
    for (const auto& [node, runs_earlier] : transcript.runs_earlier) {
      if (runs_earlier == is_earlier) nodes.append(" ").append(to_string(node));
    }
    if (nodes.empty()) continue;
    const bool is_one = std::ranges::count(nodes, ' ') == 1;
    parts.push_back((is_one ? "node" : "nodes") + nodes + (is_one ? " runs" : " run") +
                    (is_earlier ? " the earlier release (version " : " the new release (version ") +
                    std::to_string(subject.machine_version - (is_earlier ? 1 : 0)) + ")");
  }
  return parts.empty() ? "" : "  " + joined(parts) + '\n';
}

/// Names the step of the guide that keeps such data from the earlier release.
std::string upgrade_advice(Handed too_new, const Subject& subject) {
  const auto step = [](const char* number) {
    return std::string("see step ") + number + " of \"Upgrading a state machine\" in the guide.\n";
  };
  if (subject.machine_version == 1) {
    return step("1") + "  Increase machine_version, in GroupOptions and in the Subject.\n";
  }
  if (too_new == Handed::command) {
    return step("3") + "  Return a new command's version from known_commands().\n";
  }
  if (too_new == Handed::snapshot) {
    return step("4") +
           "  Write snapshots in the old format until apply() has seen the new version.\n";
  }
  return step("4") +
         "  Keep the store in the old format until apply() has seen the new version.\n"
         "  If no node will ever be downgraded, set Subject::upgrades_one_way instead.\n";
}

/// Returns hints at a violation's cause, taken from the full cluster run. Used when no minimal
/// example reproduces the violation.
std::string clues_in_cluster(const Summary::Violation& violation, const Transcript& transcript) {
  if (violation.what.find(phrase::has_another_snapshot) != std::string::npos) {
    return "  so capture() is not a frozen view of the state, or gives other bytes for equal "
           "states,\n"
           "  or the states differ\n";
  }
  for (const auto& [text, call] : transcript.throwing_calls) {
    if (violation.what.ends_with(phrase::threw + (": " + text))) {
      return "  the exception was thrown while libraft called " + call + '\n';
    }
  }
  return {};
}

/// Lists the names of the faults that the script schedules or enables. An action that is scheduled
/// repeatedly is listed with its count, as in "crash (2 times)".
std::vector<std::string> faults_of(const Script& script) {
  std::map<std::string, std::size_t> counts;
  for (const Action& action : script.schedule.value_or(Schedule{})) {
    if (action.kind != ActionKind::set_rate) {
      ++counts[to_string(action.kind)];
    } else if (action.amount > 0) {
      counts.emplace(to_string(static_cast<Fault>(action.other.value)), 1);
    }
  }
  if (script.faults.size() <= listed_faults_max) {
    for (const Fault fault : script.faults) counts.emplace(to_string(fault), 1);
  }
  if (counts.size() > listed_faults_max) return {std::to_string(counts.size()) + " kinds"};
  std::vector<std::string> names;
  names.reserve(counts.size());
  for (const auto& [name, count] : counts) {
    names.push_back(count == 1 ? name : name + " (" + std::to_string(count) + " times)");
  }
  return names;
}

}  // namespace

std::string headline_of(const Summary::Violation& violation) {
  return "seed " + std::to_string(violation.seed) + " violates " + violation.invariant + ": " +
         rule_of(violation).words + "\n  " + util::printable(violation.what, what_bytes_max) + '\n';
}

void explain(Summary::Violation& violation, const Transcript& transcript, const Subject& subject) {
  violation.explanation =
      place_in_cluster(transcript, subject) + releases_in_cluster(transcript, subject);
  const std::optional<Symptom> symptom = rule_of(violation).symptom;
  if (transcript.too_new && violation.invariant == "upgrade") {
    violation.explanation += "\nTo mend it, " + upgrade_advice(*transcript.too_new, subject);
  } else if (transcript.too_new && symptom == Symptom::exception) {
    violation.explanation +=
        "\nIf only the earlier release fails, " + upgrade_advice(*transcript.too_new, subject);
  }
  if (!symptom) return;
  const std::optional<Reduced> reduced = reduce(transcript, *symptom, subject);
  if (!reduced) {
    violation.explanation += clues_in_cluster(violation, transcript);
    return;
  }
  violation.has_example = true;
  violation.explanation += '\n' + text_of(*reduced, transcript.commands.size(), subject);
}

bool is_explained(const Summary::Violation& violation) {
  return violation.has_example || rule_of(violation).explains_itself;
}

std::string text_of_faults(const Summary::Violation& violation, const Script& shrunk,
                           bool is_cut_short) {
  std::string text = "\n";
  if (rule_of(violation).symptom) {
    text += "No example was found on fresh machines, with at most one snapshot.\n";
  }
  const std::vector<std::string> faults = faults_of(shrunk);
  text += "The violation still occurs with " + std::to_string(shrunk.nodes) +
          (shrunk.nodes == 1 ? " node, " : " nodes, ") + std::to_string(shrunk.operations) +
          " operations and " +
          (faults.empty() ? "no scheduled fault" : "these faults: " + joined(faults)) + ".\n";
  if (!is_cut_short) return text;
  return text +
         "  The search was cut short, so it may need less. raft::sim::shrink() goes further.\n";
}

std::string text_of_unrepeatable_run() {
  return "\nThis seed fails only sometimes: a second run of it does not show this violation.\n"
         "Likely cause: the machine or the Subject uses something that is not in the log, such as\n"
         "  a random number, a clock, an address or a static variable.\n"
         "  Or a durable machine does not write the same bytes to its files in each run.\n";
}

std::string shortened(const std::string& details) {
  std::vector<std::string> lines;
  std::istringstream in(details);
  for (std::string line; std::getline(in, line);) lines.push_back(line + '\n');
  if (lines.size() <= detail_lines_max) return details;
  const std::size_t gap = lines.size() - detail_lines_max + 1;
  std::string text;
  for (std::size_t at = 0; at < lines_before_gap; ++at) text += lines[at];
  text += "  ... " + std::to_string(gap) + " more lines, which the replay of the seed prints ...\n";
  for (std::size_t at = lines_before_gap + gap; at < lines.size(); ++at) text += lines[at];
  return text;
}

}  // namespace raft::sim
