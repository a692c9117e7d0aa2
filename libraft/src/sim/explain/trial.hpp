// Runs some commands of a transcript on one or two fresh machines, without a cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <libraft/sim.hpp>
#include "sim/machine/transcript.hpp"

namespace raft::sim {

/// The kind of failure that a trial looks for. It ignores the other kinds.
enum class Symptom : std::uint8_t { failed_check, exception, difference };

/// Machine A applies all commands. Machine B reaches the same state in the way that `route` says.
struct Example {
  enum class Route : std::uint8_t {
    absent,        ///< There is no B.
    applies,       ///< B applies all commands too.
    loads,         ///< B applies those up to `b_stops_at`, and loads what A saves after `step_at`.
    reopens,       ///< B is durable, and is closed and opened again after `step_at`.
    commits_once,  ///< B is durable, and commits only after the last command.
  };

  std::vector<const RecordedCommand*> commands{};  ///< By ascending index.
  Route route = Route::absent;
  Index b_stops_at{};
  Index step_at{};
  bool a_is_earlier = false;  ///< A is of Subject::earlier_machine.
  bool b_is_earlier = false;
  bool shares_date = false;  ///< Both machines read the same wall clock.

  bool operator==(const Example&) const = default;
};

struct TrialResult {
  enum class Kind : std::uint8_t {
    passed,
    failed_check,
    exception,  ///< Or an error that a call has returned.
    replies_differ,
    remembered_replies_differ,
    states_differ,
    reads_differ,
    read_changes_state,
  };
  /// One thing that a machine has done.
  struct Step {
    char machine = 'A';
    const RecordedCommand* command = nullptr;  ///< Null: `note` says what the machine has done.
    std::optional<Bytes> reply{};              ///< Absent: apply() has thrown.
    std::string note{};
    Bytes remembered{};  ///< The reply that a repeated request gets.
  };

  Kind kind = Kind::passed;
  std::vector<Step> steps{};
  std::size_t commands_used = 0;  ///< The later ones of the example were not reached.
  char machine = 'A';             ///< The one that was called last.
  std::string call{};             ///< That call, such as "apply()".
  std::string text{};             ///< Of the check or the exception.
  Bytes first{};                  ///< What differs: that of A, or the state before a read.
  Bytes second{};
  bool is_newer_format = false;  ///< The exception is a NewerFormat.
  bool has_read_clock = false;

  bool has_failed() const { return kind != Kind::passed; }
};

TrialResult run_trial(const Example& example, Symptom symptom, const Subject& subject);

/// All commands of the transcript on machine A alone.
Example example_of_all(const Transcript& transcript);

/// For a durable machine, whose commits in the cluster may have covered several commands. Returns
/// the text of the first check that fails, and notes its place in the transcript.
std::optional<std::string> check_each_command(Transcript& transcript, const Subject& subject);

/// The state of a running machine, as a snapshot would bring it to another one.
struct SavedState {
  StateMachine& machine;
  bool is_earlier = false;
  Index last;
  std::vector<MetaRecord> meta{};  ///< Of a durable machine.
};

/// Loads the state into a fresh machine of the same release. Returns what has gone wrong, if the
/// load fails or the two machines then differ.
std::optional<std::string> check_loading(const SavedState& saved, const Subject& subject);

}  // namespace raft::sim
