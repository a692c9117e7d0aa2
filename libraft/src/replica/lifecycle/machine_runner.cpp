#include "replica/lifecycle/machine_runner.hpp"

#include <utility>

#include "replica/machine/guarded.hpp"
#include "storage/snapshot_files.hpp"

namespace raft::replica::lifecycle {
namespace {

using Kind = Job::Kind;

}  // namespace

MachineRunner::MachineRunner(std::unique_ptr<Machine> machine, Condition first, Listener& listener,
                             const Ports& ports, SerialQueue& files_queue)
    : machine_(std::move(machine)),
      listener_(listener),
      ports_(ports),
      files_queue_(files_queue),
      may_block_(machine_->may_block()),
      state_(std::move(first), machine_->is_durable()) {
  read_durable_index();
}

void MachineRunner::handle(Event event) {
  change(std::move(event));
  go_on();
}

std::optional<Job> MachineRunner::change(Event event) {
  const auto outline = [this] {
    return std::pair(state_.condition().index(), state_.shortage() != nullptr);
  };
  const auto before = outline();
  const bool was_healing = state_.healing() != nullptr;
  std::optional<Job> done = state_.handle(std::move(event), listener_.circumstances());
  if (outline() != before) listener_.machine_changed(was_healing);
  return done;
}

void MachineRunner::look() {
  if (!is_durable() || state_.healing() != nullptr) return;
  if (std::holds_alternative<Blocked>(state_.condition())) ports_.storage.store_is_full();
  std::optional<Error> trouble = read_durable_index();
  if (!trouble) trouble = machine_->damage();
  if (trouble) handle(TroubleFound{*std::move(trouble)});
}

std::optional<Error> MachineRunner::read_durable_index() {
  const Result<Index> index = machine_->durable_index();
  if (!index) return index.error();
  durable_index_ = *index;
  return std::nullopt;
}

bool MachineRunner::has_trouble() const { return machine_->damage().has_value(); }

void MachineRunner::go_on() {
  if (state_.job() || state_.is_idle() || std::exchange(is_driving_, true)) return;
  while (const Job* job = begin_job()) start(*job);
  is_driving_ = false;
}

const Job* MachineRunner::begin_job() {
  Circumstances circumstances = listener_.circumstances();
  circumstances.may_block = may_block_;
  if (is_out_of_time()) circumstances.may_apply = false;
  return state_.begin_job(circumstances);
}

void MachineRunner::start(const Job& job) {
  listener_.prepare(job, piece_);
  const auto go_on_after_worker = [this] {
    is_driving_ = true;
    finish();
    is_driving_ = false;
    go_on();
  };
  // A `keep` job backs up a divergent state before the state is replaced. It has two stages: `run`
  // captures an in-memory state on the state machine's thread, and then `keep_files` writes the
  // backup on `files_queue_`.
  const auto keep_files = [this, go_on_after_worker] {
    files_queue_.run([this] { result_ = keep(); }, go_on_after_worker);
  };
  const auto run = [this, &job] { result_ = carry_out(job); };
  // These jobs always run on a worker: reading or moving a large state is slow, even if applying
  // entries is quick.
  const bool takes_long =
      job.kind == Kind::restore || job.kind == Kind::quarantine || job.kind == Kind::mark;
  if (takes_long || (may_block_ && job.kind != Kind::refuse_reads)) {
    if (job.kind == Kind::keep) return ports_.worker.run(run, keep_files);
    return ports_.worker.run(run, go_on_after_worker);
  }
  const Kind kind = job.kind;  // finish() destroys the job.
  const Instant begun = piece_.begun;
  run();
  kind == Kind::keep ? keep_files() : finish();
  if (kind == Kind::apply) ports_.driver.applied_for(ports_.driver.now() - begun);
}

void MachineRunner::finish() {
  const bool is_restore = state_.job().value().kind == Job::Kind::restore;
  if (is_restore && !result_) look();
  if (is_restore && result_) read_durable_index();
  Workpiece piece = std::exchange(piece_, {});
  const std::optional<Job> done = change(JobEnded{std::exchange(result_, {})});
  if (!done) return;
  listener_.job_done(*done, piece);
  if (piece.capture && !*piece.capture) change(TroubleFound{piece.capture->error()});
}

// --- on the state machine's thread ---

Result<void> MachineRunner::carry_out(const Job& job) {
  switch (job.kind) {
    case Job::Kind::apply:
    case Job::Kind::commit:
      return apply(job);
    case Job::Kind::read:
      for (Workpiece::Reading& read : piece_.reads) {
        // A read changes no state, so an exception fails this read only.
        read.result = guarded(Errc::invalid_argument, "the read", [&]() -> Result<void> {
          read.function(*machine_);
          return {};
        });
      }
      return {};
    case Job::Kind::refuse_reads:
      for (Workpiece::Reading& read : piece_.reads) {
        read.result =
            Error{Errc::storage_full, "the state machine waits for space to finish a restore"};
      }
      return {};
    case Job::Kind::capture:
      piece_.capture = machine_->capture();
      return *piece_.capture ? Result<void>() : piece_.capture->error();
    case Job::Kind::flush:
      return machine_->request_durable(job.upto);
    case Job::Kind::mark:
      return ports_.files.set_mark(storage::StateMark::differs, true);
    case Job::Kind::keep:
      if (!is_durable()) piece_.capture = machine_->capture();
      return {};
    case Job::Kind::quarantine:
      return machine_->quarantine();
    case Job::Kind::restore:
      return restore(job);
  }
  return {};
}

Result<Capture> MachineRunner::capture_for_backup() {
  // One job may serve several backup requests. If an earlier one has recorded a capture error,
  // return that error instead of capturing again.
  if (piece_.capture) return piece_.capture->error();
  Result<Capture> capture = machine_->capture();
  if (!capture && capture.code() != Errc::storage_full) piece_.capture = capture.error();
  return capture;
}

Result<void> MachineRunner::apply(const Job& job) {
  auto outcomes = job.entries.empty() ? machine_->commit() : machine_->apply(job.entries);
  if (!outcomes) return outcomes.error();
  piece_.outcomes = *std::move(outcomes);
  if (piece_.wants_digest) piece_.capture = machine_->capture_for_digest();
  return {};
}

Result<void> MachineRunner::restore(const Job& job) {
  const util::ProgressLog progress(ports_.log, [this] { return ports_.driver.now(); });
  auto contents = ports_.files.open(job.file, progress);
  if (!contents) return contents.error();
  if (job.unmarks && is_durable()) {
    if (auto marked = ports_.files.set_mark(storage::StateMark::replaced, true); !marked)
      return marked;
  }
  Result<void> restored = machine_->restore(contents->meta(), contents->head_records(), *contents);
  if (!restored || !job.unmarks) return restored;
  return ports_.files.set_mark(storage::StateMark::differs, false);
}

/// Saves this replica's divergent state as a backup, from which a cluster can be bootstrapped. An
/// unreadable state is not saved.
Result<void> MachineRunner::keep() {
  if (std::optional<Result<Capture>> capture = std::exchange(piece_.capture, std::nullopt)) {
    if (!*capture) return capture->error();
    Capture& state = **capture;
    const Result<SnapshotMeta> written = ports_.files.write(
        state.meta, state.records, [&](std::size_t max) { return state.read(max); });
    if (!written && !is_damage(written.error())) return written.error();
  }
  Result<void> kept = ports_.files.quarantine(machine_->applied().last.index);
  return kept && !is_durable() ? ports_.files.set_mark(storage::StateMark::replaced, true) : kept;
}

}  // namespace raft::replica::lifecycle
