// Runs some commands of a transcript on one or two fresh machines, without a cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <libraft/sim.hpp>
#include "sim/machine/transcript.hpp"

namespace raft::sim {

/// The kind of failure that a trial looks for. It ignores the other kinds.
enum class Symptom : std::uint8_t { failed_check, exception, difference };

/// The input of a trial, which runs up to two state machines, A and B. A applies all `commands`. B
/// should reach the same state, by the method that `route` selects.
struct Example {
  enum class Route : std::uint8_t {
    absent,   ///< Only machine A runs; there is no machine B.
    applies,  ///< B applies all commands too.
    /// B applies the commands up to `b_stops_at`, and then loads A's snapshot taken at `step_at`.
    loads,
    reopens,       ///< B is durable, and is closed and opened again after `step_at`.
    commits_once,  ///< B is durable, and commits only after the last command.
  };

  std::vector<const RecordedCommand*> commands{};  ///< By ascending index.
  Route route = Route::absent;
  Index b_stops_at{};
  Index step_at{};
  bool a_is_earlier = false;  ///< A runs the earlier release, Subject::earlier_machine.
  bool b_is_earlier = false;
  bool shares_date = false;  ///< All calls of both machines read the same wall clock.

  bool operator==(const Example&) const = default;
};

struct TrialResult {
  enum class Kind : std::uint8_t {
    passed,
    failed_check,
    exception,  ///< A call threw, or returned an error.
    replies_differ,
    remembered_replies_differ,
    states_differ,
    reads_differ,
    read_changes_state,
    deadlines_differ,
  };
  /// One action of machine A or B during the trial, such as applying a command.
  struct Step {
    char machine = 'A';
    const RecordedCommand* command = nullptr;  ///< The applied command. If null, see `note`.
    std::optional<Bytes> reply{};              ///< Absent: apply() has thrown.
    std::string note{};
    Bytes remembered{};  ///< The reply that a session would cache for retries.
  };

  Kind kind = Kind::passed;
  std::vector<Step> steps{};
  std::size_t commands_used = 0;  ///< How many of the example's commands were run.
  char machine = 'A';             ///< The machine that was called last.
  std::string call{};             ///< The name of the last call, such as "apply()".
  std::string text{};             ///< The message of the failed check or the exception.
  /// If a comparison failed, `first` is A's reply, state, deadline or read result, and `second` is
  /// B's. For Kind::read_changes_state, they are A's state before and after the read.
  Bytes first{};
  Bytes second{};
  bool is_newer_format = false;           ///< The exception is a NewerFormat.
  std::set<std::string> clock_readers{};  ///< The names of the calls that read the wall clock.

  bool has_failed() const { return kind != Kind::passed; }
};

TrialResult run_trial(const Example& example, Symptom symptom, const Subject& subject);

/// Formats the time as in "12.034 s".
std::string seconds_text(LogTime time);

/// Returns an example that runs all commands of the transcript on machine A only.
Example example_of_all(const Transcript& transcript);

/// Runs the checks that follow a run without a violation, and notes in `transcript` what a report
/// needs. The result has no seed.
std::optional<Summary::Violation> check_on_fresh_machines(Transcript& transcript,
                                                          const Subject& subject);

/// A running machine, and the metadata that would accompany its snapshot.
struct SavedState {
  StateMachine& machine;
  bool is_earlier = false;  ///< The earlier release is to load the state.
  Index last;
  std::vector<MetaRecord> meta{};  ///< Empty unless the machine is durable.
};

/// Loads the state into a fresh machine. Returns an error description if the load fails or the two
/// machines then differ.
std::optional<std::string> check_loading(const SavedState& saved, const Subject& subject);

}  // namespace raft::sim
