#include "sim/explain/reducer.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "core/random.hpp"
#include "sim/faults/releases.hpp"
#include "sim/sandbox/wait.hpp"

namespace raft::sim {
namespace {

/// The number of times the final example is rerun. If the failure is flaky, each candidate example
/// is also tried up to this many times.
constexpr std::size_t reruns_max = 20;
/// Limits on the rounds and the work spent on minimising an example.
constexpr std::size_t rounds_max = 24;
constexpr std::size_t work_max = 30'000;
/// The units of work charged for creating a durable machine's folder. A command costs one unit.
constexpr std::size_t work_of_store = 300;

/// Finds the parent of each command that a client built from an earlier reply. The parent is the
/// command that produced that reply in this trial. Returns a map from the child's log index to the
/// parent's, or to 0 if no parent is found. A parent has at most one child.
std::map<Index, Index> parents_in(const TrialResult& result, const Transcript& transcript) {
  std::map<Index, Index> parents;
  if (transcript.parents.empty()) return parents;
  std::vector<const TrialResult::Step*> unused;
  for (const TrialResult::Step& step : result.steps) {
    if (step.command == nullptr || step.machine != 'A') continue;
    const auto wanted = transcript.parents.find(step.command->bytes);
    if (wanted != transcript.parents.end() && !transcript.fresh_commands.contains(wanted->first)) {
      const auto parent = std::ranges::find_if(unused, [&](const TrialResult::Step* earlier) {
        const Bytes& command = earlier->command->bytes;
        return wanted->second.contains({command, earlier->reply.value_or(Bytes())}) ||
               wanted->second.contains({command, earlier->remembered});
      });
      parents[step.command->index] = parent == unused.end() ? Index{} : (*parent)->command->index;
      if (parent != unused.end()) unused.erase(parent);
    }
    unused.push_back(&step);
  }
  return parents;
}

class Reducer {
 public:
  Reducer(const Transcript& transcript, Symptom symptom, const Subject& subject)
      : transcript_(transcript), symptom_(symptom), subject_(subject) {}

  std::optional<Reduced> reduce() {
    const std::optional<Example> start = first_failing();
    if (!start) return std::nullopt;
    for (const auto& [index, parent] : parents_in(failure_, transcript_)) {
      if (parent == Index{}) orphans_.insert(index);
    }
    Reduced reduced{*start, failure_};
    simplify(reduced.example);
    reduced.result = failure_;
    reduced.is_simplified = !is_out_of_time_;
    minimise(reduced, *start);
    if (reduced.failed_reruns < reduced.reruns && attempts_ == 1) {
      // The failure is flaky. A trial may have passed by chance and made an irrelevant command look
      // necessary, so minimise again with more attempts per candidate.
      attempts_ = reruns_max;
      work_ = 0;
      minimise(reduced, *start);
    }
    diagnose(reduced);
    reduced.parents = parents_in(reduced.result, transcript_);
    std::erase_if(reduced.parents, [](const auto& link) { return link.second == Index{}; });
    return reduced;
  }

 private:
  using Route = Example::Route;
  using Commands = std::vector<const RecordedCommand*>;

  /// Finds a failing example from which to start the reduction. Each candidate replays all commands
  /// on state machine A. The candidates differ in what a second machine, B, does. In order:
  /// - B also applies all commands;
  /// - B applies them but commits only once (durable state machines only);
  /// - B repeats one of the run's snapshot loads or store reopenings, newest first.
  std::optional<Example> first_failing() {
    std::vector<Example> routes{{.route = Route::applies}};
    if (subject_.durable_machine) routes.push_back({.route = Route::commits_once});
    for (auto at = transcript_.restores.rbegin(); at != transcript_.restores.rend(); ++at) {
      const Example restoring{.route = at->is_reopening ? Route::reopens : Route::loads,
                              .b_stops_at = std::min(at->before, at->after),
                              .step_at = at->after};
      if (std::ranges::find(routes, restoring) == routes.end()) routes.push_back(restoring);
    }
    const bool has_two_releases = subject_.machine_version > 1 &&
                                  !transcript_.runs_earlier.empty() &&
                                  has_earlier_machine(subject_);
    // A failure that depends on chance may need several attempts.
    for (const std::size_t attempts : {std::size_t{1}, reruns_max}) {
      attempts_ = attempts;
      for (Example example : routes) {
        for (unsigned releases = 0; releases < (has_two_releases ? 4U : 1U); ++releases) {
          example.commands = all_;
          example.a_is_earlier = (releases & 1U) != 0;
          example.b_is_earlier = (releases & 2U) != 0;
          std::optional<TrialResult> result = failure_of(example);
          if (!result) continue;
          failure_ = *std::move(result);
          return example;
        }
        if (attempts > 1) break;
      }
    }
    return std::nullopt;
  }

  /// Minimises the example. One shrink() finds only a local minimum, so later rounds either mutate
  /// the example slightly, or restart from `start` and remove commands in a different order.
  void minimise(Reduced& reduced, const Example& start) {
    failure_ = reduced.result;
    shrink(reduced.example, false);
    reduced.result = failure_;
    reduced.is_cut_short = is_out_of_time_;
    work_ = 0;
    bool is_new = true;
    for (std::size_t round = 0; round < rounds_max && may_improve(reduced.example); ++round) {
      Example other = reduced.example;
      const bool is_changed = std::exchange(is_new, false) && (move_step(other) || exchange(other));
      if (!is_changed) other = start;
      shrink(other, true);
      if (is_out_of_time_ || other.commands.size() >= reduced.example.commands.size()) continue;
      is_new = true;
      reduced.example = other;
      reduced.result = failure_;
    }
    rerun(reduced);
  }

  bool may_improve(const Example& example) const {
    return example.commands.size() > 2 && work_ < work_max && !is_out_of_time_;
  }

  void shrink(Example& example, bool shuffles) {
    for (Example before; example != before;) {
      before = example;
      simplify(example);
      remove_commands(example, shuffles);
    }
  }

  /// Tries these simplifications, and keeps each one if the example still fails:
  /// - run both of the example's state machines, A and B, on the current release;
  /// - run A alone;
  /// - let B apply all commands, instead of loading A's snapshot or reopening its store;
  /// - let B apply no commands before it loads the snapshot.
  void simplify(Example& example) {
    const auto try_with = [&](const auto& change) {
      Example simpler = example;
      change(simpler);
      if (simpler != example && fails(simpler)) example = simpler;
    };
    try_with([](Example& one) { one.a_is_earlier = one.b_is_earlier = false; });
    try_with([](Example& one) { one = {.commands = one.commands}; });
    if (example.route == Route::absent) return;
    try_with([](Example& one) {
      one = {.commands = one.commands, .a_is_earlier = one.a_is_earlier || one.b_is_earlier};
    });
    if (example.route == Route::absent) return;
    try_with([](Example& one) {
      one.route = Route::applies;
      one.b_stops_at = one.step_at = {};
    });
    try_with([](Example& one) { one.b_stops_at = {}; });
    try_with([](Example& one) {
      one.a_is_earlier = one.b_is_earlier = one.a_is_earlier || one.b_is_earlier;
    });
  }

  /// Removes halves, quarters and so on, down to single commands (delta debugging, Zeller 1999).
  void remove_commands(Example& example, bool shuffles) {
    for (std::size_t size = std::max<std::size_t>(example.commands.size() / 2, 1); size > 0;
         size /= 2) {
      Commands order = example.commands;
      for (std::size_t at = order.size(); shuffles && at > 1; --at) {
        std::swap(order[at - 1], order[random_.between(0, at)]);
      }
      for (std::size_t from = 0; from < order.size() && !is_out_of_time_; from += size) {
        const auto part = std::span(order).subspan(from, std::min(size, order.size() - from));
        const std::set<const RecordedCommand*> removed(part.begin(), part.end());
        Example smaller = example;
        const auto is_removed = [&](const auto* command) { return removed.contains(command); };
        if (std::erase_if(smaller.commands, is_removed) > 0 && fails(smaller)) example = smaller;
      }
    }
  }

  /// Tries to remove one command while also moving `step_at`. That is the log index at which the
  /// example's second state machine (B) loads a snapshot or reopens its store.
  bool move_step(Example& example) {
    if (example.route != Route::loads && example.route != Route::reopens) return false;
    const std::size_t work_end = work_ + work_max / 3;
    for (const RecordedCommand* last_before : example.commands) {
      for (const RecordedCommand* removed : example.commands) {
        if (work_ > work_end || is_out_of_time_) return false;
        Example other = example;
        other.step_at = last_before->index;
        other.b_stops_at = std::min(other.b_stops_at, other.step_at);
        std::erase(other.commands, removed);
        if (!fails(other)) continue;
        example = other;
        return true;
      }
    }
    return false;
  }

  /// Tries to replace two commands with a single one from the run, such as two small deposits with
  /// a large one.
  bool exchange(Example& example) {
    const std::size_t work_end = work_ + work_max / 3;
    for (std::size_t second = 1; second < example.commands.size(); ++second) {
      for (std::size_t first = 0; first < second; ++first) {
        Example rest = example;
        std::erase(rest.commands, example.commands[first]);
        std::erase(rest.commands, example.commands[second]);
        for (const RecordedCommand* command : all_) {
          if (work_ > work_end || is_out_of_time_) return false;
          Example other = rest;
          const auto place =
              std::ranges::lower_bound(other.commands, command->index, {}, &RecordedCommand::index);
          if (place == other.commands.end() || *place != command) {
            other.commands.insert(place, command);
          }
          if (!fails(other)) continue;
          example = other;
          return true;
        }
      }
    }
    return false;
  }

  /// Returns whether the example fails. A command that a client built from an earlier reply is
  /// dropped if that reply no longer occurs (see parents_in()), and the example is rerun. If the
  /// example still fails, `example` is updated to omit the dropped commands.
  bool fails(Example& example) {
    Example rest = example;
    while (std::optional<TrialResult> result = failure_of(rest)) {
      const std::map<Index, Index> parents = parents_in(*result, transcript_);
      const auto has_lost_parent = [&](const RecordedCommand* command) {
        const auto link = parents.find(command->index);
        return link != parents.end() && link->second == Index{} && !orphans_.contains(link->first);
      };
      if (std::erase_if(rest.commands, has_lost_parent) > 0) continue;
      example = std::move(rest);
      failure_ = *std::move(result);
      return true;
    }
    return false;
  }

  /// Runs the example. If it fails, drops the commands after the failure and returns the result.
  std::optional<TrialResult> failure_of(Example& example) {
    for (std::size_t attempt = 0; attempt < attempts_; ++attempt) {
      is_out_of_time_ = is_out_of_time_ || limit_.is_over();
      if (is_out_of_time_) break;
      TrialResult result = run_trial(example, symptom_, subject_);
      work_ += result.commands_used + (subject_.durable_machine ? work_of_store : 1);
      if (!result.has_failed()) continue;
      example.commands.resize(result.commands_used);
      return result;
    }
    return std::nullopt;
  }

  /// Reruns the example and counts the failures. Runs it at least once, even past the time limit.
  void rerun(Reduced& reduced) const {
    const sandbox::TimeLimit limit(std::chrono::seconds(1));
    reduced.reruns = reduced.failed_reruns = 0;
    do {
      TrialResult result = run_trial(reduced.example, symptom_, subject_);
      ++reduced.reruns;
      if (!result.has_failed()) continue;
      ++reduced.failed_reruns;
      if (result.commands_used == reduced.example.commands.size()) {
        reduced.result = std::move(result);
      }
    } while (reduced.reruns < reruns_max && !limit.is_over());
  }

  /// Finds out what the failure depends on, by rerunning the example with one change at a time.
  void diagnose(Reduced& reduced) const {
    if (reduced.failed_reruns < reduced.reruns) return;
    const auto passes = [&](const Example& example) {
      return !run_trial(example, symptom_, subject_).has_failed();
    };
    Example other = reduced.example;
    other.shares_date = true;
    reduced.needs_two_dates = !reduced.result.clock_readers.empty() && passes(other);

    other = reduced.example;
    if (subject_.machine_version == 1 || other.a_is_earlier || other.b_is_earlier) return;
    std::vector<RecordedCommand> raised;
    raised.reserve(other.commands.size());
    for (const RecordedCommand*& command : other.commands) {
      raised.push_back(*command);
      raised.back().version.machine = subject_.machine_version;
      command = &raised.back();
    }
    reduced.needs_earlier_version = passes(other);
  }

  const Transcript& transcript_;
  const Symptom symptom_;
  const Subject& subject_;
  const Commands all_ = example_of_all(transcript_).commands;
  const sandbox::TimeLimit limit_{reducing_time_max};
  core::Random random_{1};
  TrialResult failure_;       ///< The result of the last trial that failed.
  std::size_t attempts_ = 1;  ///< An example passes only if this many runs of it pass.
  std::size_t work_ = 0;
  /// A client may build a command from the reply to an earlier one, called its parent. fails()
  /// drops a command if that reply no longer occurs, except for the commands in this set. Their
  /// parent is missing even when all commands are replayed, because the state machine replies
  /// differently in the replay than in the cluster.
  std::set<Index> orphans_;
  bool is_out_of_time_ = false;
};

}  // namespace

std::optional<Reduced> reduce(const Transcript& transcript, Symptom symptom,
                              const Subject& subject) {
  return Reducer(transcript, symptom, subject).reduce();
}

}  // namespace raft::sim
