// The states of a replica's state machine, and the choice of the next job on it. This file does no
// I/O: machine_runner.hpp carries the jobs out. docs/internals/architecture.md has the table of
// states.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <variant>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "protocol/entry.hpp"
#include "protocol/message.hpp"

namespace raft::replica::lifecycle {

inline constexpr Duration longest_pause = std::chrono::seconds(30);

/// Returns the next longer pause before retrying an attempt that may fill the disk each time.
constexpr Duration longer(Duration pause) {
  return std::clamp<Duration>(2 * pause, std::chrono::seconds(1), longest_pause);
}

/// Whether the error says that the state is bad, and not the disk or the program.
inline bool is_damage(const Error& error) {
  return error.code == Errc::corrupt || error.code == Errc::data_missing;
}

// --- states: each holds only the pending work that it can run ---

using Tickets = std::vector<std::uint64_t>;

/// A job has found no space, and is repeated.
struct Shortage {
  Error error;
  Duration pause;
  Instant until;
};

struct PendingWork {
  std::deque<EntryPtr> entries{};
  Tickets reads{};
  bool capture = false;
  std::optional<Index> flush{};
};

struct Serving {
  PendingWork pending_work{};
};

/// Entries are executed, but there is no space to commit them.
struct Blocked {
  PendingWork pending_work;
  std::vector<EntryPtr> staged;
  Shortage shortage;
};

struct Restoring {
  SnapshotInfo file;
  Tickets reads{};
  std::optional<Shortage> shortage{};
  bool is_readable = true;  ///< No attempt has left the old state in pieces.
};

/// The state is unusable, and only a snapshot of another member helps.
struct Healing {
  enum class Step : std::uint8_t { mark, keep, quarantine, restore };

  Error why;
  Step step;
  bool is_marked = false;  ///< The mark `differs` is on disk, or is being written.
  bool is_final = false;   ///< The replica may not heal: it fails once the mark is written.
  std::optional<SnapshotInfo> file{};
  std::optional<Shortage> shortage{};
};

struct Failed {
  Error why;
};

using Condition = std::variant<Serving, Blocked, Restoring, Healing, Failed>;

// --- jobs ---

struct Job {
  enum class Kind : std::uint8_t {
    apply,  ///< Applies and commits entries. A Compare entry is the last of its job.
    commit,
    read,
    refuse_reads,  ///< Does not touch the machine.
    capture,
    flush,
    mark,        ///< Writes down that the state differs.
    keep,        ///< Saves a state in memory, and sets the snapshots aside.
    quarantine,  ///< Has a durable machine set its files aside.
    restore,
  };

  Kind kind;
  std::vector<EntryPtr> entries{};  ///< Once the job has ended: all that it has committed.
  Tickets reads{};
  Index upto{};
  SnapshotInfo file{};
  bool unmarks = false;  ///< The job removes the mark `differs` after the restore.
};

// --- events ---

struct EntriesCommitted {
  std::vector<EntryPtr> entries;
};
struct ReadAsked {
  std::uint64_t ticket;
};
struct CaptureAsked {};
struct FlushAsked {
  Index upto;
};
/// The snapshot takes the place of the state, and of all entries that wait.
struct SnapshotArrived {
  SnapshotInfo file;
};
/// Found outside of a job: by a comparison, or by the machine itself.
struct TroubleFound {
  Error why;
  bool differs = false;  ///< The state looks sound, but differs from the majority's.
};
struct JobEnded {
  Result<void> result;
};
struct Stopped {
  Error why;
};

using Event = std::variant<EntriesCommitted, ReadAsked, CaptureAsked, FlushAsked, SnapshotArrived,
                           TroubleFound, JobEnded, Stopped>;

struct Circumstances {
  Instant now;
  bool may_heal = false;
  bool takes_replies = true;  ///< False while too many replies still wait for their callers.
};

/// At most one job exists, and it is chosen from the state when the previous one has ended. So no
/// job is ever stale, and its result is one more event.
class MachineState {
 public:
  MachineState(Condition first, bool is_durable)
      : condition_(std::move(first)), is_durable_(is_durable) {}

  /// This is the only function that changes the condition. It returns the job that the event ends,
  /// if that job has succeeded and its result still counts.
  std::optional<Job> handle(Event event, const Circumstances& circumstances);
  /// Begins the next job. Null: one is running, or none is due.
  const Job* begin_job(const Circumstances& circumstances);

  const Condition& condition() const { return condition_; }
  const std::optional<Job>& job() const { return job_; }
  const Healing* healing() const { return std::get_if<Healing>(&condition_); }
  const Failed* failed() const { return std::get_if<Failed>(&condition_); }
  /// The machine has a state that follows the log.
  bool follows_log() const { return pending_work() != nullptr; }
  /// Whether the replica is healing and has done every step that needs no snapshot.
  bool needs_snapshot() const;
  const Shortage* shortage() const;
  bool has_entries() const { return follows_log() && !pending_work()->entries.empty(); }
  bool is_running(Job::Kind kind) const { return job_ && job_->kind == kind; }
  bool is_idle() const;

 private:
  PendingWork* pending_work();
  const PendingWork* pending_work() const;
  void arrived(SnapshotInfo file);
  void troubled(TroubleFound trouble, bool may_heal);
  bool ended(Job& job, const Result<void>& result, const Circumstances& circumstances);
  bool commit_ended(Job& job, const Result<void>& result, Instant now);
  bool restore_ended(const Job& job, const Result<void>& result, Instant now);
  void step_ended(Healing& healing, const Job& job, const Result<void>& result, Instant now);
  std::optional<Job> choose(PendingWork& pending_work, const Circumstances& circumstances);
  std::optional<Job> choose(Restoring& restoring, Instant now);
  std::optional<Job> choose(const Healing& healing, Instant now) const;

  Condition condition_;
  std::optional<Job> job_;
  bool is_durable_;
  bool has_just_applied_ = false;  ///< Entries take turns with the other pending work.
};

}  // namespace raft::replica::lifecycle
