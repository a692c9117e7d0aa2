// Applies committed entries to the machine, and tries again when the machine has no disk space.
#include <algorithm>
#include <iterator>
#include <utility>

#include "replica/replica.hpp"
#include "util/assert.hpp"

namespace raft::replica {

void Replica::apply(std::vector<EntryPtr> entries) {
  to_apply_.insert(to_apply_.end(), std::make_move_iterator(entries.begin()),
                   std::make_move_iterator(entries.end()));
  apply_next();
}

/// In short runs, and none while callers have yet to take the replies to earlier ones: each reply
/// may have some MiB, however short its command is.
void Replica::apply_next() {
  constexpr std::ptrdiff_t entries_at_once = 64;
  constexpr std::size_t untold_bytes_max = std::size_t{16} << 20;
  while (!is_applying_ && !to_apply_.empty() && untold_bytes_ <= untold_bytes_max) {
    const auto begin = to_apply_.begin();
    const auto last = begin + std::min(entries_at_once, to_apply_.end() - begin) - 1;
    const auto is_compared = [&](const EntryPtr& entry) { return comparisons_.begins_at(*entry); };
    const auto end = std::find_if(begin, last, is_compared) + 1;
    std::vector<EntryPtr> run(std::make_move_iterator(begin), std::make_move_iterator(end));
    to_apply_.erase(begin, end);
    apply_run(std::move(run));
  }
}

void Replica::apply_run(std::vector<EntryPtr> entries) {
  struct Run {
    std::vector<EntryPtr> entries;
    Result<std::vector<Outcome>> outcomes{std::vector<Outcome>{}};
    std::optional<Result<Capture>> compared;  ///< The state after the last entry, if that asks.
    Instant begun;
  };
  auto run = std::make_shared<Run>();
  run->entries = std::move(entries);
  run->begun = now();
  is_applying_ = true;
  if (comparisons_.begins_at(*run->entries.back())) run->compared = Errc::stopped;
  machine_queue_.run(
      [this, run] {
        run->outcomes = machine_->apply(run->entries);
        if (run->compared && run->outcomes) run->compared = machine_->capture_for_digest();
      },
      [this, run] {
        is_applying_ = false;
        counters_.apply_us.record(microseconds(now() - run->begun));
        applied(std::move(run->entries), std::move(run->outcomes));
        if (run->compared && *run->compared && !failure_ && !core_.is_restoring()) {
          comparisons_.begin(*std::move(*run->compared));
        }
        wake();
      });
}

void Replica::commit_again() {
  auto outcomes = std::make_shared<Result<std::vector<Outcome>>>(Errc::stopped);
  machine_queue_.run([this, outcomes] { *outcomes = machine_->commit(); },
                     [this, outcomes] { applied({}, std::move(*outcomes)); });
}

/// Entries executed earlier without being committed come first: their callers have no answer yet.
void Replica::applied(std::vector<EntryPtr> entries, Result<std::vector<Outcome>> outcomes) {
  if (failure_ || healer_) return;
  if (!unwritten_.empty()) {
    unwritten_.insert(unwritten_.end(), entries.begin(), entries.end());
    entries = std::exchange(unwritten_, {});
  }
  if (outcomes) {
    if (std::exchange(machine_shortage_, std::nullopt)) {
      core_.disk_is_full(shortage().has_value(), now());
    }
    if (!entries.empty()) tell_applied(entries, *std::move(outcomes));
  } else if (outcomes.code() == Errc::storage_full) {
    unwritten_ = std::move(entries);
    // A restore that waits for space takes the place of the commit.
    if (!try_again_)
      machine_is_full(outcomes.error(), std::chrono::milliseconds(200), [this] { commit_again(); });
  } else {
    state_is_bad(outcomes.error());
  }
}

/// A full disk pauses the machine, as it does the log: no acknowledged write is lost by that.
void Replica::machine_is_full(const Error& error, Duration pause,
                              util::UniqueFunction<void()> again) {
  if (!machine_shortage_) {
    RAFT_LOG(ports_.log, error, "the state machine waits for disk space: " + error.detail);
  }
  machine_shortage_ = error;
  core_.disk_is_full(true, now());
  try_again_ = std::move(again);
  try_again_at_ = now() + pause;
}

void Replica::tell_applied(const std::vector<EntryPtr>& entries, std::vector<Outcome> outcomes) {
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

}  // namespace raft::replica
