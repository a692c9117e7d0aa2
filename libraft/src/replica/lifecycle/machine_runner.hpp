// Carries out the jobs that machine_state.hpp chooses. Nothing else calls the state machine.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "replica/lifecycle/machine_state.hpp"
#include "replica/machine/machine.hpp"
#include "replica/ports.hpp"
#include "replica/serial_queue.hpp"

namespace raft::replica::lifecycle {

/// The inputs and the results of one job on the state machine. Only the job uses them while it
/// runs.
struct Workpiece {
  struct Reading {
    std::uint64_t ticket;
    util::UniqueFunction<void(const Machine&)> function;
    Result<void> result{};
  };

  std::vector<Reading> reads{};
  /// Whether the job, after applying its last entry, captures the state for hashing.
  bool wants_digest = false;

  std::vector<Outcome> outcomes{};
  std::optional<Result<Capture>> capture{};
  Instant begun{};
};

class MachineRunner {
 public:
  class Listener {
   public:
    virtual Circumstances circumstances() = 0;
    /// Fills `piece` with the job's inputs before the job starts.
    virtual void prepare(const Job& job, Workpiece& piece) = 0;
    /// Called when a job has succeeded, unless its result has become obsolete.
    virtual void job_done(const Job& job, Workpiece& piece) = 0;
    /// Called when the state machine's Condition changes, for example from Serving to Restoring, or
    /// when it begins or stops waiting for disk space. If the end of a job causes the change, this
    /// call comes before job_done().
    virtual void machine_changed(bool was_healing) = 0;

   protected:
    ~Listener() = default;
  };

  /// `files_queue` runs all jobs that change snapshot files.
  MachineRunner(std::unique_ptr<Machine> machine, Condition first, Listener& listener,
                const Ports& ports, SerialQueue& files_queue);

  /// Handles the event, and starts the next job. If the state machine is non-blocking, jobs may run
  /// before this call returns.
  void handle(Event event);
  /// Starts the next state machine job, if one is ready and none is running. A non-blocking state
  /// machine runs job after job, but applies entries only while Driver::has_time_to_apply().
  void go_on();
  /// Whether entries wait for the next turn, because this turn's time for applying is used up.
  bool has_yielded() const { return is_out_of_time() && state_.has_entries() && !state_.job(); }
  /// Polls a durable state machine for its durable index and for any corruption that it has found.
  void look();
  /// Whether the state machine reports that its data is damaged. Call look() to handle the damage.
  bool has_trouble() const;

  const MachineState& state() const { return state_; }
  bool is_durable() const { return machine_->is_durable(); }
  std::optional<Instant> job_begun() const {
    return state_.job() ? std::optional(piece_.begun) : std::nullopt;
  }
  /// Returns the durable index cached by the last call of look(), or 0 if the state machine is not
  /// durable.
  Index durable_index() const { return durable_index_; }
  Duration oldest_session() const { return machine_->oldest_session(); }
  std::optional<LogTime> next_deadline() const { return machine_->next_deadline(); }
  std::uint32_t deadline_version() const { return machine_->deadline_version(); }
  Result<std::uint32_t> version_of(BytesView command) const {
    return machine_->version_of(command);
  }
  /// Call this only from within a read's callback.
  Result<Capture> capture_for_backup();
  /// Returns the index of the last applied entry. Call this only from within a read's callback.
  Index index_of_read() const { return machine_->applied().last.index; }

 private:
  std::optional<Job> change(Event event);
  std::optional<Error> read_durable_index();
  bool is_out_of_time() const { return !may_block_ && !ports_.driver.has_time_to_apply(); }
  const Job* begin_job();
  void start(const Job& job);
  Result<void> carry_out(const Job& job);
  Result<void> apply(const Job& job);
  Result<void> restore(const Job& job);
  Result<void> keep();
  void finish();

  const std::unique_ptr<Machine> machine_;
  Listener& listener_;
  const Ports ports_;
  SerialQueue& files_queue_;
  const bool may_block_;
  MachineState state_;
  Index durable_index_;
  Workpiece piece_;
  Result<void> result_;  ///< The result of the running job.
  /// Prevents reentry into go_on(). A job that is requested while this is set starts afterwards.
  bool is_driving_ = false;
};

}  // namespace raft::replica::lifecycle
