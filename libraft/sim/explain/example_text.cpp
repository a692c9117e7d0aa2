#include "sim/explain/example_text.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "sim/machine/comparison.hpp"

namespace raft::sim {
namespace {

/// When two texts differ, they are printed in full up to this size. Longer ones are printed from
/// shortly before the first difference.
constexpr std::size_t whole_bytes_max = 120;

std::string right_aligned(const std::string& text, std::size_t width) {
  return std::string(width - std::min(width, text.size()), ' ') + text;
}

class ExampleText {
 public:
  ExampleText(const Reduced& reduced, const Subject& subject)
      : reduced_(reduced), example_(reduced.example), result_(reduced.result), subject_(subject) {}

  std::string title(std::size_t commands) const {
    const std::size_t kept = example_.commands.size();
    std::string text = "Smallest example: " + (kept == 0 ? "none" : std::to_string(kept)) +
                       " of the run's " + std::to_string(commands) +
                       (commands == 1 ? " command" : " commands");
    if (!has_b()) {
      return text + ", on a fresh machine" +
             (example_.a_is_earlier ? " of the earlier release\n" : "\n");
    }
    text += ", on two fresh machines A and B\n";
    if (example_.route == Route::commits_once) {
      text += "  A commits after each command, and B only after the last one.\n";
    }
    if (!has_two_releases()) {
      return example_.a_is_earlier ? text + "  Both are of the earlier release.\n" : text;
    }
    return text + "  A is of " + release_name(example_.a_is_earlier) + ", and B of " +
           release_name(example_.b_is_earlier) + ".\n";
  }

  std::string table() const {
    const auto& steps = result_.steps;
    if (steps.empty()) return {};
    std::string text = row("index", "time", "version", "machine", "command -> reply");
    for (std::size_t at = 0; at < steps.size(); ++at) {
      const TrialResult::Step& step = steps[at];
      std::string machines(1, step.machine);
      if (step.command == nullptr) {
        text += row("", "", "", machines, step.note);
        continue;
      }
      const RecordedCommand& command = *step.command;
      if (at + 1 < steps.size() && steps[at + 1].command == &command &&
          steps[at + 1].reply == step.reply) {
        machines = "A, B";
        ++at;
      }
      std::string what = step.reply ? exchange_text(subject_, command.bytes, *step.reply)
                                    : one_line(described(subject_, command.bytes)) + " -> throws";
      if (const auto link = reduced_.parents.find(command.index); link != reduced_.parents.end()) {
        what += "  (follows from " + to_string(link->second) + ")";
      }
      text += row(to_string(command.index), seconds_text(command.time),
                  std::to_string(command.version.machine), machines, what);
    }
    return text;
  }

  std::string verdict() const {
    const std::string on = has_b() ? std::string(" on ") + result_.machine : "";
    switch (result_.kind) {
      case Kind::failed_check:
        return "  The check fails" + on + ": " + one_line(result_.text) + '\n';
      case Kind::exception:
        return "  " + result_.call + " fails" + on + ": " + one_line(result_.text) + '\n';
      case Kind::replies_differ:
        return "  A and B reply differently.\n" + hidden_difference_of_replies();
      case Kind::remembered_replies_differ:
        return "  reply_to_remember() gives different results:\n" + both("A", "B");
      case Kind::reads_differ:
        return "  A and B answer the same Subject::read differently:\n" + both("A", "B");
      case Kind::read_changes_state:
        return "  Subject::read changes the state:\n" + both("before", "after ");
      case Kind::deadlines_differ:
        return "  next_deadline() gives different results:\n" + both("A", "B");
      default:
        return "  A and B now have different states:\n" + both("A", "B");
    }
  }

  std::string caveats() const {
    std::string text;
    if (is_flaky()) {
      text += "  This example fails only sometimes: in " + std::to_string(reduced_.failed_reruns) +
              " of " + std::to_string(reduced_.reruns) + " further runs.\n";
    }
    if (reduced_.is_cut_short) {
      text += "  The search ended after " + std::to_string(reducing_time_max.count()) +
              " s, so the example may have commands that it does not need.\n";
    }
    return text;
  }

  std::string advice() const {
    if (!reduced_.is_simplified) return "The search ended too early to name a cause.\n";
    std::string text = "Likely cause: " + cause() + '\n';
    if (!reduced_.needs_earlier_version) return text;
    return text + "  The example passes if all commands have version " +
           std::to_string(subject_.machine_version) +
           ", so look at the code for earlier versions.\n";
  }

 private:
  using Kind = TrialResult::Kind;
  using Route = Example::Route;

  bool has_b() const { return example_.route != Route::absent; }
  bool has_two_releases() const {
    return has_b() && example_.a_is_earlier != example_.b_is_earlier;
  }
  bool is_flaky() const { return reduced_.failed_reruns < reduced_.reruns; }
  bool ends_with_command() const {
    return !result_.steps.empty() && result_.steps.back().command != nullptr;
  }
  bool ends_with_time() const {
    return ends_with_command() && result_.steps.back().command->is_time();
  }
  std::string save_call() const { return subject_.durable_machine ? "capture()" : "save()"; }
  std::string load_call() const { return subject_.durable_machine ? "restore()" : "load()"; }

  static std::string release_name(bool is_earlier) {
    return is_earlier ? "the earlier release" : "the new release";
  }

  std::string row(const std::string& index, const std::string& time, const std::string& version,
                  std::string machines, const std::string& what) const {
    const auto& commands = example_.commands;
    const std::size_t time_width =
        commands.empty() ? 4 : seconds_text(commands.back()->time).size();
    std::string text = right_aligned(index, 7) + "  " + right_aligned(time, time_width);
    if (subject_.machine_version > 1) text += right_aligned(version, 9);
    machines.resize(7, ' ');
    return text + (has_b() ? "  " + machines : "") + "  " + what + '\n';
  }

  std::string both(const std::string& one, const std::string& other) const {
    const Bytes& first = result_.first;
    const Bytes& second = result_.second;
    if (std::max(escaped_size(first), escaped_size(second)) > whole_bytes_max) {
      return difference_of(one, first, other, second);
    }
    return "    " + one + ": " + one_line(first) + "\n    " + other + ": " + one_line(second) +
           '\n';
  }

  static std::size_t escaped_size(const Bytes& bytes) { return one_line(bytes).size(); }

  /// Returns the raw replies of machines A and B if their formatted texts look equal. That happens
  /// when the texts are shortened, or when Subject::describe omits the part that differs.
  std::string hidden_difference_of_replies() const {
    const Bytes& command = result_.steps.back().command->bytes;
    const bool is_hidden = exchange_text(subject_, command, result_.first) ==
                           exchange_text(subject_, command, result_.second);
    return is_hidden ? both("A", "B") : "";
  }

  /// Describes the likely cause. The reducer has removed the steps that the failure does not need,
  /// so each remaining step is a clue.
  std::string cause() const {
    if (result_.kind == Kind::read_changes_state) {
      return "the read calls something that changes the machine, such as operator[] of a map.";
    }
    if (reduced_.needs_two_dates) return cause_in_wall_clock();
    if (is_flaky()) return cause_outside_the_log();
    if (result_.kind == Kind::deadlines_differ) return cause_in_deadline();
    switch (example_.route) {
      case Route::absent:
        return cause_in_one_machine();
      case Route::loads:
        return has_two_releases() ? cause_in_upgrade() : cause_in_snapshot() + digest_hint();
      case Route::reopens:
        return cause_in_reopening();
      case Route::commits_once:
        return "the result depends on where commit() falls between the commands.\n"
               "  A command may miss or undo what earlier ones have staged, or commit() may "
               "change\n"
               "  the state." +
               digest_hint();
      default:
        return has_two_releases() ? cause_in_upgrade() : cause_outside_the_log();
    }
  }

  std::string cause_in_wall_clock() const {
    const std::string reads = " reads the wall clock, which differs between nodes.\n";
    if (result_.clock_readers.contains("apply()")) {
      return "apply()" + reads +
             "  Use entry.time, or let the client put the time into the command.";
    }
    if (result_.clock_readers.contains("on_time()")) {
      return "on_time()" + reads + "  Use entry.time.";
    }
    std::string calls;
    for (const std::string& call : result_.clock_readers) {
      calls.append(calls.empty() ? "" : " or ").append(call);
    }
    return calls + reads + "  Use the entry.time of the last command instead." + digest_hint();
  }

  std::string cause_in_deadline() const {
    if (has_two_releases()) {
      return "the new release names a deadline that the earlier one does not know.\n"
             "  Give the Deadline the machine version of the new release.";
    }
    switch (example_.route) {
      case Route::loads:
        return "next_deadline() uses a field that " + load_call() + " does not rebuild.";
      case Route::reopens:
        return "next_deadline() uses a field that the constructor does not rebuild.";
      case Route::commits_once:
        return "next_deadline() misses the changes that are staged and not yet committed.";
      default:
        return cause_outside_the_log();
    }
  }

  std::string cause_in_reopening() const {
    if (result_.kind == Kind::exception && !ends_with_command()) {
      return result_.call + " cannot handle the store as commit() leaves it.";
    }
    return "a part of the state is only in memory, or the constructor changes the state.\n"
           "  commit() must write all of the state, and the constructor must read it as it is." +
           digest_hint();
  }

  std::string cause_outside_the_log() const {
    return "the machine or the Subject uses something that is not in the log: a random number,\n"
           "  a clock, an address, a static or uninitialised variable, or the order of a hash "
           "map." +
           digest_hint();
  }

  std::string cause_in_one_machine() const {
    if (result_.commands_used == 0) {
      return "a fresh machine fails already, so look at its initial values and at " + result_.call +
             ".";
    }
    if (result_.kind == Kind::failed_check && ends_with_time()) {
      return "on_time() breaks your invariant. libraft may call it before or after the deadline.";
    }
    if (result_.call == "on_time()") return "on_time() throws, which would stop every replica.";
    if (result_.kind == Kind::failed_check && !reduced_.parents.empty()) {
      return "the clients' protocol or apply() breaks your invariant.\n"
             "  A reply may be out of date when the command that follows from it is applied.";
    }
    if (result_.kind == Kind::failed_check) {
      return "the way apply() executes the last command breaks your invariant.";
    }
    if (result_.call != "apply()") {
      return result_.call + " cannot handle the state that the last command leaves.";
    }
    if (result_.is_newer_format) {
      return "apply() does not know the last command, although this is the newest release.\n"
             "  known_commands() lets it into the log, where it would stop every replica.";
    }
    return "apply() throws for the last command, which would stop every replica.\n"
           "  Refuse a command with a reply instead.";
  }

  std::string cause_in_upgrade() const {
    if (example_.route == Route::loads) {
      return example_.a_is_earlier
                 ? load_call() +
                       " of the new release misreads the format of the earlier one,\n  or " +
                       save_call() + " of the earlier release leaves out what the new one needs."
                 : save_call() + " of the new release writes what the earlier one misreads.\n" +
                       "  Keep the earlier format until apply() has seen the new version.";
    }
    const std::string format = "it saves a new format before apply() has seen the new version.";
    if (!ends_with_command()) return "the new release starts with another state, or\n  " + format;
    const std::string version = std::to_string(result_.steps.back().command->version.machine);
    if (ends_with_time()) {
      return "the new release changes what on_time() does in version " + version + ".";
    }
    if (result_.kind == Kind::states_differ) {
      return "the new release changes what a command of version " + version + " does, or\n  " +
             format;
    }
    return "the new release changes what a command of version " + version + " does.\n" +
           "  Keep the earlier behaviour while entry.version.machine is " + version + ".";
  }

  std::string cause_in_snapshot() const {
    if (result_.kind == Kind::states_differ && has_same_bytes()) {
      return "both states have the same bytes in another order.\n  " + save_call() +
             " may iterate over a hash map; sort the items, or use an ordered map.\n  Or " +
             load_call() + " mixes up two fields.";
    }
    if (example_.b_stops_at > Index{}) {
      return load_call() + " keeps something of the old state. It must replace every field.";
    }
    if (result_.kind == Kind::exception && !ends_with_command()) {
      const bool is_loading = result_.call == "load()" || result_.call == "restore()";
      return is_loading
                 ? load_call() + " cannot read what " + save_call() + " writes."
                 : result_.call + " cannot handle the state that " + load_call() + " leaves.";
    }
    if (result_.kind == Kind::states_differ && !ends_with_command()) {
      return load_call() + " does not restore all that " + save_call() + " writes,\n  or " +
             save_call() + " leaves out a value or writes a wrong one.";
    }
    const std::string text = save_call() + " or " + load_call() + " leaves out a field";
    if (!ends_with_command() || result_.kind == Kind::reads_differ) return text + ".";
    return text + " that the last command uses.\n" +
           "  The order of a hash map is such a field too, if apply() iterates over the map.";
  }

  bool has_same_bytes() const {
    Bytes first = result_.first;
    Bytes second = result_.second;
    std::ranges::sort(first);
    std::ranges::sort(second);
    return first == second;
  }

  /// Suggests a digest, since machines with equal states often write different snapshots.
  std::string digest_hint() const {
    if (subject_.digest || result_.kind != Kind::states_differ) return {};
    return "\n  If only the bytes of the snapshots differ, override capture_for_digest().";
  }

  const Reduced& reduced_;
  const Example& example_;
  const TrialResult& result_;
  const Subject& subject_;
};

}  // namespace

std::string text_of(const Reduced& reduced, std::size_t commands, const Subject& subject) {
  const ExampleText text(reduced, subject);
  return text.title(commands) + text.table() + text.verdict() + text.caveats() + '\n' +
         text.advice();
}

}  // namespace raft::sim
