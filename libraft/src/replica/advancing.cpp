// What follows for callers and the core when the machine advances: by entries, or by a snapshot.
#include <algorithm>
#include <utility>

#include "replica/lifecycle/first_state.hpp"
#include "replica/machine/backup.hpp"
#include "replica/replica.hpp"
#include "util/assert.hpp"

namespace raft::replica {

// --- the machine's runner ---

lifecycle::Circumstances Replica::circumstances() {
  // Each reply may have some MiB, however short its command is.
  constexpr std::size_t untold_bytes_max = std::size_t{16} << 20;
  return {now(), lifecycle::may_heal(options_, *core_.membership().membership),
          untold_bytes_ <= untold_bytes_max};
}

/// All that the rest of the replica has to know of the machine's condition follows from it here.
void Replica::machine_changed() {
  const lifecycle::MachineState& state = machine_.state();
  if (const auto* failed = std::get_if<lifecycle::Failed>(&state.condition())) {
    return fail(failed->why);
  }
  if (const lifecycle::Shortage* const lack = state.shortage()) {
    RAFT_LOG(ports_.log, error, "the state machine waits for disk space: " + lack->error.detail);
  }
  core_.disk_is_full(shortage().has_value(), now());
  if (state.healing() != nullptr && !healer_) {
    state_lost();
    fail_if_removed();
  } else if (state.healing() == nullptr && healer_) {
    healer_.reset();
    ++counters_.healings;
    RAFT_LOG(ports_.log, warning, "this replica's state is replaced, and it serves requests again");
  }
  wake();
}

void Replica::prepare(const lifecycle::Job& job, lifecycle::Workpiece& piece) {
  for (const Ticket ticket : job.reads) {
    Caller* const caller = callers_.find(ticket);
    if (caller == nullptr) continue;  // Cancelled or timed out.
    if (auto* read = std::get_if<Read>(&caller->request)) {
      piece.reads.push_back({ticket, [run = std::exchange(*read, {})](const Machine&) mutable {
                               run.function(run.index);
                             }});
    } else {
      piece.reads.push_back({ticket, find_skipped(std::get<LogRead>(caller->request))});
    }
  }
  if (job.entries.empty()) return;
  piece.wants_digest = comparisons_.begins_at(*job.entries.back());
  piece.begun = looked_at_clock_;
}

void Replica::job_done(const lifecycle::Job& job, lifecycle::Workpiece& piece) {
  using JobKind = lifecycle::Job::Kind;
  for (const lifecycle::Workpiece::Reading& read : piece.reads) {
    const Caller* const caller = callers_.find(read.ticket);
    if (caller == nullptr) continue;
    if (read.result && std::holds_alternative<LogRead>(caller->request)) {
      read_entries(read.ticket);
    } else {
      answer(read.ticket, read.result ? Result<Applied>(Applied{}) : read.result.error());
    }
  }
  if (job.kind == JobKind::restore) return restored(job.file);
  if (job.kind == JobKind::apply) counters_.apply_us.record(microseconds(now() - piece.begun));
  if (!job.entries.empty()) applied(job.entries, std::move(piece.outcomes));
  if (!piece.capture || !*piece.capture || failure_) return;
  if (job.kind == JobKind::capture) return snapshots_.captured(std::move(**piece.capture));
  if (core_.is_restoring()) return;
  comparisons_.begin(std::move(**piece.capture),
                     std::get<Compare>(job.entries.back()->body).trusted);
}

// --- entries ---

void Replica::applied(const std::vector<EntryPtr>& entries, std::vector<Outcome> outcomes) {
  RAFT_ASSERT(entries.size() == outcomes.size());
  for (std::size_t at = 0; at < entries.size(); ++at) {
    const Entry& entry = *entries[at];
    compaction_.applied(entry);
    if (const MembershipPtr* membership = entry.membership()) {
      applied_membership_ = {entry.index, *membership};
      tell_if_simple_again();
    }
    // Several callers may wait for this index, with entries of different terms. At most one was
    // applied.
    while (const auto ticket = callers_.waiting_for({Awaited::entry, entry.index.value})) {
      entry_applied(*ticket, outcomes[at]);
    }
  }
  drop_overtaken(entries.back()->id());
  core_.applied(entries.back()->index, looked_at_clock_);
  machine_reached(entries.back()->index);
  wake();
}

/// Terms never fall along a log. So behind an applied entry no entry of an earlier term will be
/// applied, and callers that wait for one may ask the next leader at once.
void Replica::drop_overtaken(EntryId applied) {
  if (applied.term == std::exchange(applied_term_, applied.term)) return;
  for (const Ticket ticket : callers_.all(Awaited::entry)) {
    const Request& request = callers_.at(ticket).request;
    const auto* proposal = std::get_if<Proposal>(&request);
    const Term term = proposal != nullptr ? proposal->entry->term : std::get<Change>(request).term;
    if (term < applied.term) refused(ticket, {Errc::dropped, {}});
  }
}

void Replica::machine_reached(Index index) {
  reached_ = std::max(reached_, index);
  while (const auto ticket = callers_.waiting_up_to({Awaited::machine, reached_.value})) {
    serve(*ticket);
  }
  while (const auto ticket = callers_.waiting_up_to({Awaited::applied, reached_.value})) {
    serve(*ticket);
  }
  fail_if_removed();
}

// --- a peer's snapshot ---

void Replica::fetch_snapshot(const core::SnapshotWanted& wanted) {
  comparisons_.state_may_be_copied();
  receiver_.start(wanted);
}

void Replica::snapshot_ended(const core::SnapshotWanted& wanted, const Result<void>& result) {
  if (failure_) return;
  if (wanted.term == Term{}) {
    if (healer_) healer_->transfer_ended(wanted.snapshot, result, now());
    return;
  }
  if (result) {
    snapshots_.received(wanted.snapshot);
  } else {
    RAFT_LOG(ports_.log, warning,
             "declined the snapshot at " + to_string(wanted.snapshot.meta.last) + " of node " +
                 to_string(wanted.from) + ": " + result.error().detail);
  }
  core_.snapshot_received(wanted, result.has_value(), now());
}

// The log on disk already begins after the snapshot: after a crash, recovery repeats this restore.
// A state that may be the only right one is kept, as one that differs is.
void Replica::replace_state(const SnapshotInfo& file) {
  while (const auto ticket = callers_.waiting_up_to({Awaited::entry, file.meta.last.index.value})) {
    lost(*ticket, "a snapshot took the place of the entry");
  }
  comparisons_.abandon();
  machine_.look();
  if (comparisons_.is_disputed() && options_.integrity.heal) {
    const Error why{Errc::corrupt, "its state is in dispute, and the log no longer follows it"};
    machine_.handle(lifecycle::TroubleFound{why, true});
  }
  machine_.handle(lifecycle::SnapshotArrived{file});
}

void Replica::restored(const SnapshotInfo& file) {
  const SnapshotMeta& meta = file.meta;
  ++counters_.snapshots_installed;
  RAFT_LOG(ports_.log, info, "installed the snapshot at " + to_string(meta.last));
  comparisons_.state_was_copied();
  snapshots_.file_is_there(file);
  applied_membership_ = meta.membership;
  tell_if_simple_again();
  drop_overtaken(meta.last);
  core_.applied(meta.last.index);
  machine_reached(meta.last.index);
  snapshots_.remove_old_files();
  wake();
}

// --- this replica's snapshots ---

Ticket Replica::take_snapshot(Done done) {
  Caller caller{TakeSnapshot{}, std::move(done)};
  caller.event = {Awaited::snapshot, reached_.value};
  if (machine_.is_durable()) caller.event = {Awaited::durability, reached_.value};
  const Ticket ticket = start(std::move(caller));
  if (callers_.find(ticket) == nullptr) return ticket;
  if (machine_.is_durable()) {
    machine_.look();
    tell_durable_callers();
  } else {
    snapshots_.start();
  }
  return ticket;
}

void Replica::snapshot_taken(const Result<void>& result, Index upto) {
  while (const auto ticket = callers_.waiting_up_to({Awaited::snapshot, upto.value})) {
    answer(*ticket, result ? Result<Applied>(Applied{}) : result.error());
  }
  wake();
}

/// Completes calls of take_snapshot() on a durable machine, once what was applied at the call is on
/// disk. Requests the flush again, since one may have failed.
void Replica::tell_durable_callers() {
  const Event durable{Awaited::durability, machine_.durable_index().value};
  while (const auto ticket = callers_.waiting_up_to(durable)) answer(*ticket, Applied{});
  const auto next = callers_.waiting_up_to({Awaited::durability, reached_.value});
  if (next) compaction_.request_durable(Index{callers_.at(*next).event.number});
}

std::unique_ptr<SnapshotReader> Replica::back_up() {
  return std::make_unique<Backup>(machine_.capture_for_backup());
}

void Replica::maintain_log() {
  if (machine_.is_durable()) tell_durable_callers();
  const lifecycle::Shortage* const lack = machine_.state().shortage();
  if (core_.is_restoring() && lack != nullptr) snapshot_taken(lack->error, reached_);
  const auto asking = callers_.waiting_up_to({Awaited::snapshot, reached_.value});
  compaction_.maintain({asking.has_value(), shortage().has_value(), comparisons_.is_open()}, now());
}

}  // namespace raft::replica
