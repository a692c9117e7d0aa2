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

/// What a job needs beside the machine, and what comes of it. Only the job uses it while it runs.
struct Workpiece {
  struct Reading {
    std::uint64_t ticket;
    util::UniqueFunction<void(const Machine&)> function;
    Result<void> result{};
  };

  std::vector<Reading> reads{};
  bool wants_digest = false;  ///< After the last entry.

  std::vector<Outcome> outcomes{};
  std::optional<Result<Capture>> capture{};
  Instant begun{};
};

class MachineRunner {
 public:
  class Listener {
   public:
    virtual Circumstances circumstances() = 0;
    /// Fills in what the job needs.
    virtual void prepare(const Job& job, Workpiece& piece) = 0;
    /// The job has succeeded, and its result counts.
    virtual void job_done(const Job& job, Workpiece& piece) = 0;
    /// There is another condition or shortage. Comes before job_done().
    virtual void machine_changed(bool was_healing) = 0;

   protected:
    ~Listener() = default;
  };

  /// `files_queue`: of all that changes snapshot files.
  MachineRunner(std::unique_ptr<Machine> machine, Condition first, Listener& listener,
                const Ports& ports, SerialQueue& files_queue);

  /// Jobs of a machine that does not block may run before the call returns.
  void handle(Event event);
  /// Begins a job that has become due.
  void go_on();
  /// Asks a durable machine how far it has flushed, and whether it has found damage.
  void look();
  /// Whether look() would find trouble.
  bool has_trouble() const;

  const MachineState& state() const { return state_; }
  bool is_durable() const { return machine_->is_durable(); }
  /// Of the job that is running.
  std::optional<Instant> job_begun() const {
    return state_.job() ? std::optional(piece_.begun) : std::nullopt;
  }
  /// As of the last look(); 0 for a volatile machine.
  Index durable_index() const { return durable_index_; }
  Duration oldest_session() const { return machine_->oldest_session(); }
  /// Only within the function of a read.
  Result<Capture> capture_for_backup();
  /// The last applied entry. Only within the function of a read.
  Index index_of_read() const { return machine_->applied().last.index; }

 private:
  std::optional<Job> change(Event event);
  std::optional<Error> read_durable_index();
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
  Result<void> result_;      ///< Of the job.
  bool is_driving_ = false;  ///< A job that is asked for meanwhile begins afterwards.
};

}  // namespace raft::replica::lifecycle
