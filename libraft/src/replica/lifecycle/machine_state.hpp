// Tracks whether a replica's state machine is serving, blocked, restoring, healing or failed, and
// chooses its next job. This file does no I/O: machine_runner.hpp runs the jobs.
// docs/internals/architecture.md has the table of states.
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

/// Doubles the pause before a retry, within limits. Retries back off because each attempt may fill
/// the disk again.
constexpr Duration longer(Duration pause) {
  return std::clamp<Duration>(2 * pause, std::chrono::seconds(1), longest_pause);
}

/// Whether the error means corrupt or missing data, as opposed to a failing disk or a bug.
inline bool is_damage(const Error& error) {
  return error.code == Errc::corrupt || error.code == Errc::data_missing;
}

// --- states: each holds only the pending work that it can run ---

using Tickets = std::vector<std::uint64_t>;

/// A job has failed because the disk is full. It is retried at `until`.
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

/// The state machine has executed the `staged` entries, but lacks the disk space to commit them to
/// its store.
struct Blocked {
  PendingWork pending_work;
  std::vector<EntryPtr> staged;
  Shortage shortage;
};

struct Restoring {
  SnapshotInfo file;
  Tickets reads{};
  std::optional<Shortage> shortage{};
  bool is_readable = true;  ///< False if a failed restore may have overwritten part of the state.
};

/// The state is unusable, and must be replaced by another member's snapshot.
struct Healing {
  enum class Step : std::uint8_t { mark, keep, quarantine, restore };

  Error why;
  Step step;
  /// Whether the marker file that flags the state as wrong (StateMark::differs) exists or is being
  /// written.
  bool is_marked = false;
  bool is_final = false;  ///< Healing is not allowed, so the replica fails after Step::mark.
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
    apply,  ///< Applies entries, and commits them to the store. A Compare entry ends the batch.
    commit,
    read,
    refuse_reads,  ///< Fails the waiting reads without calling the state machine.
    capture,
    flush,
    mark,  ///< Writes the marker file that flags the state as wrong (StateMark::differs).
    /// Preserves the state machine's data before it is replaced: writes an in-memory state to a
    /// snapshot, and quarantines the snapshot files.
    keep,
    quarantine,  ///< Tells a durable state machine to move its files aside.
    restore,
  };

  Kind kind;
  /// On input, the entries to apply. On completion, the entries committed to the state machine's
  /// store, including any that an earlier job executed but could not commit (Blocked::staged).
  std::vector<EntryPtr> entries{};
  Tickets reads{};
  Index upto{};
  SnapshotInfo file{};
  /// Whether this restore replaces a state that has diverged from the other replicas. If so, the
  /// job updates two marker files:
  /// - Before restoring a durable state machine, it writes StateMark::replaced, which records that
  ///   the original state is being overwritten.
  /// - After a successful restore, it removes StateMark::differs, which flags the state as wrong.
  bool unmarks = false;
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
/// A snapshot is ready to be restored. It supersedes the entries that still wait to be applied.
struct SnapshotArrived {
  SnapshotInfo file;
};
/// A comparison of the replicas, or the state machine itself, has reported an error outside a job.
struct TroubleFound {
  Error why;
  bool differs = false;  ///< The state is readable, but differs from the majority's.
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
  /// Whether an apply job may start. False while too many replies are waiting to be delivered, or
  /// while a non-blocking state machine waits for the next turn.
  bool may_apply = true;
  bool may_block = true;  ///< If false, jobs hold the replica's thread, so they must be short.
};

/// Schedules the state machine's jobs, one at a time. The next job is chosen only when the previous
/// one has ended, so jobs are never queued and cannot become stale. A job's result is reported with
/// the event JobEnded.
class MachineState {
 public:
  MachineState(Condition first, bool is_durable)
      : condition_(std::move(first)), is_durable_(is_durable) {}

  /// Applies `event`. No other function changes condition(). For JobEnded, returns the finished
  /// job, unless the job has failed or its result has become obsolete.
  std::optional<Job> handle(Event event, const Circumstances& circumstances);
  /// Begins and returns the next job. Returns null if a job is running, or if none is due.
  const Job* begin_job(const Circumstances& circumstances);

  const Condition& condition() const { return condition_; }
  const std::optional<Job>& job() const { return job_; }
  const Healing* healing() const { return std::get_if<Healing>(&condition_); }
  const Failed* failed() const { return std::get_if<Failed>(&condition_); }
  /// Whether the state machine accepts committed entries, which it does while Serving or Blocked.
  bool follows_log() const { return pending_work() != nullptr; }
  /// Whether the replica is healing and cannot continue until it receives a snapshot.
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
  bool has_just_applied_ = false;  ///< Makes apply jobs alternate with reads, captures and flushes.
};

}  // namespace raft::replica::lifecycle
