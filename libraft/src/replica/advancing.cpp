// What follows for callers and the core when the machine advances: by entries, or by a snapshot.
#include <algorithm>
#include <utility>

#include "replica/backup.hpp"
#include "replica/replica.hpp"
#include "util/assert.hpp"

namespace raft::replica {

// --- entries ---

/// Each reply may have some MiB, however short its command is.
bool Replica::takes_replies() const {
  constexpr std::size_t untold_bytes_max = std::size_t{16} << 20;
  return untold_bytes_ <= untold_bytes_max;
}

void Replica::applied(const std::vector<EntryPtr>& entries, std::vector<Outcome> outcomes) {
  RAFT_ASSERT(entries.size() == outcomes.size());
  for (std::size_t at = 0; at < entries.size(); ++at) {
    const Entry& entry = *entries[at];
    sizes_.applied(entry.index, size_of(entry));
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
  core_.applied(entries.back()->index);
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
  fail_if_removed();
}

// --- a peer's snapshot ---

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
void Replica::replace_state(const SnapshotInfo& file) {
  while (const auto ticket = callers_.waiting_up_to({Awaited::entry, file.meta.last.index.value})) {
    lost(*ticket, "a snapshot took the place of the entry");
  }
  comparisons_.abandon();
  applier_.restore(file);
}

void Replica::restored(const SnapshotInfo& file) {
  const SnapshotMeta& meta = file.meta;
  healed();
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
  if (machine_->is_durable()) caller.event = {Awaited::durability, reached_.value};
  const Ticket ticket = start(std::move(caller));
  if (callers_.find(ticket) == nullptr) return ticket;
  if (machine_->is_durable()) {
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
  const Event durable{Awaited::durability, machine_->durable_index().value};
  while (const auto ticket = callers_.waiting_up_to(durable)) answer(*ticket, Applied{});
  const auto next = callers_.waiting_up_to({Awaited::durability, reached_.value});
  if (next) compaction_.request_durable(Index{callers_.at(*next).event.number});
}

std::unique_ptr<SnapshotReader> Replica::back_up() {
  return std::make_unique<Backup>(machine_->capture());
}

void Replica::maintain_log() {
  snapshots_.give_turns();
  if (machine_->is_durable()) {
    tell_durable_callers();
    compaction_.request_durable_if_due();
  }
  if (failure_) return;
  if (core_.is_restoring() && applier_.shortage()) snapshot_taken(*applier_.shortage(), reached_);
  const auto asking = callers_.waiting_up_to({Awaited::snapshot, reached_.value});
  compaction_.maintain(snapshots_.maintain(asking.has_value()));
}

}  // namespace raft::replica
