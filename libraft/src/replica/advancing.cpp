// Notifies pending requests and the Raft core when the state machine has applied entries or
// restored a snapshot.
#include <algorithm>
#include <utility>

#include "replica/replica.hpp"
#include "util/assert.hpp"

namespace raft::replica {

lifecycle::Circumstances Replica::circumstances() {
  // Applying pauses while more than this many bytes of replies wait for delivery to their callers.
  // Even a short command can have a reply of several MiB.
  constexpr std::size_t untold_bytes_max = std::size_t{16} << 20;
  return {context_.clock.now(),
          lifecycle::may_heal(context_.options, *core_.membership().membership),
          requests_.results().bytes() <= untold_bytes_max};
}

/// Reacts when the state machine fails or runs out of disk space, and when healing (replacing an
/// unusable state with a peer's snapshot) begins or ends.
void Replica::machine_changed(bool was_healing) {
  const lifecycle::MachineState& state = context_.machine.state();
  if (const lifecycle::Failed* const end = state.failed()) return failed(end->why);
  if (const lifecycle::Shortage* const lack = state.shortage()) {
    RAFT_LOG(context_.ports.log, error,
             "the state machine waits for disk space: " + lack->error.detail);
  } else {
    snapshots_.compaction().forget_flush_request();
  }
  core_.disk_is_full(context_.shortage().has_value(), context_.clock.now());
  if (context_.is_healing() && !was_healing) {
    repair_.state_lost();
    fail_if_removed();
  } else if (!context_.is_healing() && was_healing) {
    ++context_.counters.healings;
    RAFT_LOG(context_.ports.log, warning,
             "this replica's state is replaced, and it serves requests again");
  }
  context_.wake();
}

void Replica::prepare(const lifecycle::Job& job, lifecycle::Workpiece& piece) {
  requests_.prepare_reads(job.reads, piece);
  piece.begun = context_.clock.last_reading();
  dated_of_job_ = core_.hard_state().dated;
  piece.wants_digest = !job.entries.empty() && repair_.comparisons().begins_at(*job.entries.back());
}

void Replica::job_done(const lifecycle::Job& job, lifecycle::Workpiece& piece) {
  using JobKind = lifecycle::Job::Kind;
  requests_.reads_done(piece);
  if (job.kind == JobKind::restore) return restored(job.file);
  if (job.kind == JobKind::apply) {
    const Duration took = context_.clock.now() - piece.begun;
    context_.counters.apply_us.record(microseconds(took));
    requests_.job_took(job.entries, took);
    snapshots_.job_took(took);
  }
  if (!job.entries.empty()) applied(job.entries, std::move(piece.outcomes));
  if (!piece.capture || !*piece.capture || context_.has_failed()) return;
  if (job.kind == JobKind::capture) {
    const Duration took = context_.clock.peek() - piece.begun;
    return snapshots_.captured(std::move(**piece.capture), took);
  }
  if (core_.apply_queue().is_restoring()) return;
  repair_.comparisons().begin(std::move(**piece.capture),
                              std::get<Compare>(job.entries.back()->body).trusted);
}

void Replica::applied(const std::vector<EntryPtr>& entries, std::vector<Outcome> outcomes) {
  RAFT_ASSERT(entries.size() == outcomes.size());
  for (std::size_t at = 0; at < entries.size(); ++at) {
    const Entry& entry = *entries[at];
    snapshots_.applied(entry);
    if (const MembershipPtr* membership = entry.membership())
      membership_applied({entry.index, *membership});
    requests_.applied(entry, outcomes[at]);
  }
  core_.applied(entries.back()->index, context_.clock.last_reading());
  machine_reached(entries.back()->index);
  context_.wake();
}

void Replica::restored(const SnapshotInfo& file) {
  const SnapshotMeta& meta = file.meta;
  ++context_.counters.snapshots_installed;
  RAFT_LOG(context_.ports.log, info, "installed the snapshot at " + to_string(meta.last));
  repair_.state_replaced();
  snapshots_.file_is_there(file);
  membership_applied(meta.membership);
  core_.applied(meta.last.index);
  machine_reached(meta.last.index);
  snapshots_.remove_old_files();
  context_.wake();
}

void Replica::membership_applied(const LoggedMembership& logged) {
  context_.applied_membership = logged;
  requests_.membership_applied();
  repair_.comparisons().seek_confirmation();
}

void Replica::machine_reached(Index index) {
  context_.applied = std::max(context_.applied, index);
  requests_.machine_advanced();
  fail_if_removed();
}

}  // namespace raft::replica
