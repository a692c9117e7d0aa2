#include "sim/explain/trial.hpp"

#include <algorithm>
#include <chrono>
#include <exception>
#include <memory>
#include <span>
#include <type_traits>
#include <utility>

#include "core/random.hpp"
#include "sim/checkers/deadline.hpp"
#include "sim/faults/releases.hpp"
#include "sim/machine/observed_machine.hpp"
#include "sim/sandbox/date.hpp"
#include "sim/sandbox/folder.hpp"
#include "sim/sandbox/wait.hpp"

namespace raft::sim {
namespace {

constexpr std::chrono::seconds closing_patience{30};
/// The nodes whose wall clocks the machines A and B read.
constexpr NodeId clock_of_a{1};
constexpr NodeId clock_of_b{2};

std::string deadline_text(const std::optional<LogTime>& time) {
  if (!time) return "none";
  return seconds_text(*time) + " (" + std::to_string(time->since_founding.count()) + " ns)";
}

/// One machine of a trial. Its functions throw if the user's code fails, and TrialResult::call then
/// names the call that has failed.
class FreshMachine {
 public:
  FreshMachine(char name, bool is_earlier, const Subject& subject, TrialResult& result,
               bool shares_date = false)
      : name_(name),
        shares_date_(shares_date),
        is_earlier_(is_earlier),
        subject_(subject),
        result_(result) {}

  StateMachine& machine() { return *machine_; }
  char name() const { return name_; }
  bool is_earlier() const { return is_earlier_; }
  bool can_run(const RecordedCommand& command) const {
    return !is_earlier_ || command.version.machine < subject_.machine_version;
  }

  void open() {
    begin("the constructor");
    if (!subject_.durable_machine) {
      const bool has_own = is_earlier_ && subject_.earlier_machine;
      machine_ = has_own ? subject_.earlier_machine() : subject_.machine();
      return;
    }
    if (!folder_) folder_ = std::make_unique<sandbox::Folder>(sandbox::Image{}, false, 0);
    const bool has_own = is_earlier_ && subject_.earlier_durable_machine;
    auto opened =
        (has_own ? subject_.earlier_durable_machine : subject_.durable_machine)(folder_->path());
    store_ = opened.get();
    machine_ = std::move(opened);
    begin("load_meta()");
    store_->load_meta().value();
  }

  void reopen() {
    begin("request_durable()");
    store_->request_durable(applied_);
    sandbox::wait_until([this] { return store_->durable_index() >= applied_; }, closing_patience);
    machine_.reset();
    open();
  }

  /// Applies the command, and returns the reply that a session would cache for retries.
  Bytes apply(const RecordedCommand& command) {
    result_.steps.push_back({name_, &command});
    was_called_ = true;
    applied_ = last_command_ = command.index;
    if (command.is_time()) {
      was_called_ = tell_time(command);
      result_.steps.back().reply = was_called_ ? "" : "not called: there is no deadline";
      return {};
    }
    const Bytes& reply = result_.steps.back().reply.emplace(
        call("apply()", [&] { return machine_->apply(command.entry()); }));
    const auto remember = [&] { return machine_->reply_to_remember(command.entry(), reply); };
    return result_.steps.back().remembered = call("reply_to_remember()", remember);
  }

  /// The deadline by which the simulated cluster compares replicas, as text.
  std::string deadline(ClusterVersion version) {
    return deadline_text(compared_time(next_deadline(), version));
  }

  void commit() {
    if (store_ == nullptr || applied_ == Index{}) return;
    call("commit()", [&] { return store_->commit(applied_, {}); }).value();
  }

  Bytes save() {
    return snapshot_call(is_memory_machine() ? "save()" : "capture()",
                         [&] { return read_all(*machine_->capture()).value(); });
  }

  /// The snapshot covers the log up to `last`, and the last command in it is at `last_command`.
  void load(const Bytes& saved, Index last, Index last_command,
            std::span<const MetaRecord> meta = {}) {
    applied_ = last;
    last_command_ = last_command;
    const auto snapshot = snapshot_of(saved);
    snapshot_call(is_memory_machine() ? "load()" : "restore()", [&] {
      return store_ != nullptr ? store_->restore(*snapshot, last, meta)
                               : machine_->restore(*snapshot);
    }).value();
    snapshot_call("on_restored()", [&] {
      machine_->on_restored(last);
      return true;
    });
  }

  /// Returns the bytes by which the simulated cluster compares the states of replicas.
  Bytes state() {
    if (subject_.digest) return call("Subject::digest", [&] { return subject_.digest(*machine_); });
    return call(is_memory_machine() ? "save()" : "capture_for_digest()",
                [&] { return read_all(*machine_->capture_for_digest()).value(); });
  }

  std::optional<std::string> check() {
    return call("Subject::check", [&] { return subject_.check(*machine_); });
  }

  /// Checks the command that this machine has just applied, and `before` has not.
  std::optional<std::string> check(const RecordedCommand& command, const FreshMachine& before) {
    if (!was_called_) return std::nullopt;
    const AppliedEntry entry = command.entry();
    const Bytes reply = result_.steps.back().reply.value_or(Bytes());
    try {
      return call("Subject::check_command", [&] {
        return subject_.check_command({entry, reply, *before.machine_, *machine_});
      });
    } catch (const std::exception& error) {
      return std::string("Subject::check_command throws: ") + error.what();
    }
  }

  /// Runs Subject::read as the simulated cluster does after applying log index `at`. The index
  /// seeds the read's random choices.
  Bytes read(Index at) {
    core::Random random(at.value);
    const Draw draw = [&](std::uint64_t low, std::uint64_t high) {
      return random.between(low, high);
    };
    return call("Subject::read", [&] { return subject_.read(*machine_, draw); });
  }

 private:
  std::optional<Deadline> next_deadline() {
    return call("next_deadline()", [&] { return machine_->next_deadline(); });
  }
  /// Calls on_time() if a replica would, and returns whether it has.
  bool tell_time(const RecordedCommand& command) {
    return is_in_force(next_deadline(), command.version) && call("on_time()", [&] {
             machine_->on_time(command.entry());
             return true;
           });
  }
  /// Runs the user's code under this machine's date.
  template <class Function>
  std::invoke_result_t<Function> call(const char* what, const Function& function,
                                      bool has_real_date = false) {
    begin(what);
    const NodeId clock = name_ == 'A' || shares_date_ ? clock_of_a : clock_of_b;
    const sandbox::Date date(has_real_date ? std::nullopt
                                           : std::optional(date_on(clock, last_command_)));
    auto value = function();
    if (date.was_read()) result_.clock_readers.insert(what);
    return value;
  }
  /// Takes or loads a snapshot. Only a MemoryMachine can share the date there: see date_on().
  template <class Function>
  std::invoke_result_t<Function> snapshot_call(const char* what, const Function& function) {
    begin(what);
    return is_memory_machine() ? call(what, function, !shares_date_) : function();
  }
  void begin(const char* what) {
    result_.machine = name_;
    result_.call = what;
  }
  bool is_memory_machine() const { return machine_->as_memory_machine() != nullptr; }

  const char name_;
  const bool shares_date_;
  const bool is_earlier_;
  const Subject& subject_;
  TrialResult& result_;
  std::unique_ptr<sandbox::Folder> folder_;
  std::unique_ptr<StateMachine> machine_;
  DurableStateMachine* store_ = nullptr;  ///< The same machine, if it is durable.
  bool was_called_ = false;  ///< The last apply() has called the machine's apply() or on_time().
  Index applied_;
  Index last_command_;  ///< Determines the date. A snapshot may put `applied_` above it.
};

class ExampleRun {
 public:
  ExampleRun(const Example& example, Symptom symptom, const Subject& subject)
      : example_(example), symptom_(symptom), subject_(subject) {}

  TrialResult run() && {
    try {
      play();
    } catch (const NewerFormat& error) {
      // NewerFormat counts as a failure unless the machine that threw it runs the earlier release.
      result_.is_newer_format = true;
      if (!(result_.machine == 'A' ? a_ : b_)->is_earlier()) threw(error.what());
    } catch (const std::exception& error) {
      threw(error.what());
    } catch (...) {
      threw("something that is no std::exception");
    }
    return std::move(result_);
  }

 private:
  using Kind = TrialResult::Kind;
  using Route = Example::Route;

  void play() {
    a_.emplace('A', example_.a_is_earlier, subject_, result_, example_.shares_date).open();
    if (example_.route != Route::absent) {
      b_.emplace('B', example_.b_is_earlier, subject_, result_, example_.shares_date).open();
    }
    if (symptom_ == Symptom::failed_check && subject_.check_command && !a_->is_earlier()) {
      before_.emplace('A', false, subject_, unreported_, example_.shares_date).open();
    }
    inspect(b_.has_value());
    for (const RecordedCommand* command : example_.commands) {
      if (!result_.has_failed() && command->index > example_.step_at) take_step();
      if (result_.has_failed() || (b_ && !b_->can_run(*command))) return;
      if (!a_->can_run(*command)) upgrade_a();
      apply(*command);
    }
    if (!result_.has_failed()) take_step();
    if (result_.has_failed() || example_.route != Route::commits_once) return;
    note('B', "commits for the first time");
    b_->commit();
    inspect(true);
  }

  void apply(const RecordedCommand& command) {
    ++result_.commands_used;
    last_ = command.index;
    version_ = command.version;
    const Bytes remembered_by_a = a_->apply(command);
    a_->commit();
    if (before_) check_command(command);
    const bool b_waits =
        example_.route == Route::loads && !has_stepped_ && command.index > example_.b_stops_at;
    if (!b_ || b_waits) return inspect(false);

    const Bytes reply_of_a = result_.steps.back().reply.value_or(Bytes());
    const Bytes remembered_by_b = b_->apply(command);
    compare(Kind::replies_differ, reply_of_a, result_.steps.back().reply.value_or(Bytes()));
    compare(Kind::remembered_replies_differ, remembered_by_a, remembered_by_b);
    const bool b_commits = example_.route != Route::commits_once;
    if (b_commits) b_->commit();
    inspect(b_commits);
    if (!b_commits) inspect_deadlines(true);
  }

  /// Makes machine B load a snapshot or reopen its store. Only the first call has an effect.
  void take_step() {
    if (std::exchange(has_stepped_, true)) return;
    if (example_.route == Route::loads) {
      const Bytes saved = a_->save();
      note('A', "saves " + (subject_.durable_machine ? "a snapshot" : one_line(saved)));
      note('B', "loads that snapshot");
      b_->load(saved, example_.step_at, last_);
    } else if (example_.route == Route::reopens) {
      note('B', "closes its store, and opens it again");
      b_->reopen();
    } else {
      return;
    }
    inspect(true);
  }

  void upgrade_a() {
    const std::size_t steps = result_.steps.size();
    a_.emplace('A', false, subject_, result_, example_.shares_date).open();
    for (const auto* command : std::span(example_.commands).first(result_.commands_used)) {
      a_->apply(*command);
      a_->commit();
    }
    result_.steps.resize(steps);
    note('A', "starts anew with the new release, and applies the commands above again");
  }

  /// Checks machine A. `with_b` includes B, which must have committed the same commands as A.
  void inspect(bool with_b) {
    inspect_states(with_b);
    inspect_deadlines(with_b);
  }

  void inspect_deadlines(bool with_b) {
    if (symptom_ == Symptom::failed_check || result_.has_failed()) return;
    const std::string of_a = a_->deadline(version_);
    if (with_b) compare(Kind::deadlines_differ, of_a, b_->deadline(version_));
  }

  void inspect_states(bool with_b) {
    if (symptom_ != Symptom::difference && subject_.check) {
      check(*a_);
      if (with_b) check(*b_);
    }
    if (symptom_ == Symptom::failed_check || result_.has_failed()) return;
    if (!with_b && !subject_.read && symptom_ == Symptom::difference) return;
    const Bytes state = a_->state();
    if (with_b) compare(Kind::states_differ, state, b_->state());
    if (!subject_.read || result_.has_failed()) return;
    const Bytes answer = a_->read(last_);
    // Report a read that has changed the state. Call state() once more to rule out that state()
    // itself returns different bytes on every call.
    if (const Bytes after = a_->state(); after != state && after == a_->state()) {
      compare(Kind::read_changes_state, state, after);
    }
    if (with_b) compare(Kind::reads_differ, answer, b_->read(last_));
  }

  void check(FreshMachine& machine) {
    if (result_.has_failed()) return;
    std::optional<std::string> wrong = machine.check();
    if (!wrong || symptom_ != Symptom::failed_check) return;
    result_.kind = Kind::failed_check;
    result_.text = *std::move(wrong);
  }

  void check_command(const RecordedCommand& command) {
    if (std::optional<std::string> wrong = a_->check(command, *before_)) {
      result_.kind = Kind::failed_check;
      result_.text = *std::move(wrong);
    }
    unreported_.steps.clear();
    before_->apply(command);
    before_->commit();
  }

  void compare(Kind kind, const Bytes& first, const Bytes& second) {
    if (symptom_ != Symptom::difference || result_.has_failed() || first == second) return;
    result_.kind = kind;
    result_.first = first;
    result_.second = second;
  }

  void threw(const char* what) {
    if (symptom_ != Symptom::exception) return;
    result_.kind = Kind::exception;
    result_.text = what;
  }

  void note(char machine, std::string text) {
    result_.steps.push_back({.machine = machine, .note = std::move(text)});
  }

  const Example& example_;
  const Symptom symptom_;
  const Subject& subject_;
  TrialResult result_;
  std::optional<FreshMachine> a_;
  std::optional<FreshMachine> b_;
  TrialResult unreported_;              ///< The steps of `before_`.
  std::optional<FreshMachine> before_;  ///< Follows A by one command, for Subject::check_command.
  Index last_;                          ///< The index of the last command applied.
  ClusterVersion version_;              ///< Of that command.
  bool has_stepped_ = false;
};

/// Replays the transcript on a fresh machine and runs the subject's checks after every command.
/// Returns the message of the first failed check, and records its log index in `transcript`.
///
/// Subject::check_command runs only here. For Subject::check, this covers states that the simulated
/// cluster leaves unchecked when a durable machine commits several commands at once.
std::optional<std::string> check_each_command(Transcript& transcript, const Subject& subject) {
  if (!subject.check_command && !(subject.durable_machine && subject.check)) return std::nullopt;
  const Example all = example_of_all(transcript);
  const TrialResult result = run_trial(all, Symptom::failed_check, subject);
  if (!result.has_failed()) return std::nullopt;
  const Index at = result.steps.empty() ? Index{} : result.steps.back().command->index;
  transcript.failed_check = {NodeId{}, at};
  return result.text;
}

/// Lets the new release apply the commands from before the version rose, and the earlier release
/// load its snapshot. Describes the failure, if any. Few runs transfer such a snapshot themselves.
std::optional<std::string> check_earlier_loading(Transcript& transcript, const Subject& subject) {
  if (transcript.runs_earlier.empty() || !has_earlier_machine(subject)) return std::nullopt;
  const std::uint32_t earlier_version = std::max(subject.machine_version - 1, 1U);
  TrialResult result;
  FreshMachine upgraded('A', false, subject, result);
  Index last;
  try {
    upgraded.open();
    for (const auto& [index, command] : transcript.commands) {
      if (command.version.machine > earlier_version) break;
      upgraded.apply(command);
      last = index;
    }
    upgraded.commit();
  } catch (const std::exception& error) {
    return "the new release fails on the earlier one's log, in " + result.call + ": " +
           error.what();
  }
  if (last == Index{}) return std::nullopt;
  const auto wrong = check_loading({upgraded.machine(), true, last}, subject);
  // A snapshot that the new release cannot load either is no mistake in the upgrade.
  if (!wrong || check_loading({upgraded.machine(), false, last}, subject)) return std::nullopt;
  transcript.too_new = Handed::snapshot;
  return "the earlier release loads a snapshot of the new one, and " + *wrong;
}

}  // namespace

TrialResult run_trial(const Example& example, Symptom symptom, const Subject& subject) {
  return ExampleRun(example, symptom, subject).run();
}

std::string seconds_text(LogTime time) {
  const auto millis = std::chrono::floor<std::chrono::milliseconds>(time.since_founding).count();
  return std::to_string(millis / 1000) + "." + std::to_string(1000 + millis % 1000).substr(1) +
         " s";
}

Example example_of_all(const Transcript& transcript) {
  Example example;
  for (const auto& [index, command] : transcript.commands) example.commands.push_back(&command);
  return example;
}

std::optional<Summary::Violation> check_on_fresh_machines(Transcript& transcript,
                                                          const Subject& subject) {
  if (auto wrong = check_each_command(transcript, subject)) {
    return Summary::Violation{.invariant = "check", .what = *std::move(wrong)};
  }
  if (auto wrong = check_earlier_loading(transcript, subject)) {
    return Summary::Violation{.invariant = "upgrade", .what = *std::move(wrong)};
  }
  return std::nullopt;
}

std::optional<std::string> check_loading(const SavedState& saved, const Subject& subject) {
  TrialResult result{.call = "capture()"};
  try {
    const Bytes snapshot = read_all(*saved.machine.capture()).value();
    std::optional<sandbox::Date> date(date_on(clock_of_a, saved.last));
    const Bytes state = subject.digest ? subject.digest(saved.machine)
                                       : read_all(*saved.machine.capture_for_digest()).value();
    const ClusterVersion version{.machine = subject.machine_version - (saved.is_earlier ? 1 : 0)};
    const std::optional<LogTime> deadline = compared_time(saved.machine.next_deadline(), version);
    date.reset();
    FreshMachine fresh('B', saved.is_earlier, subject, result);
    fresh.open();
    fresh.load(snapshot, saved.last, saved.last, saved.meta);
    if (fresh.state() != state) return "has another state";
    if (fresh.deadline(version) != deadline_text(deadline)) return "names another deadline";
    return std::nullopt;
  } catch (const std::exception& error) {
    return "fails in " + result.call + ": " + error.what();
  }
}

}  // namespace raft::sim
