#include "replica/applying.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "replica/callers.hpp"

namespace raft::replica {

void Applier::apply(std::vector<EntryPtr> entries) {
  to_apply_.insert(to_apply_.end(), std::make_move_iterator(entries.begin()),
                   std::make_move_iterator(entries.end()));
  apply_next();
}

/// In short runs, so that replies do not pile up.
void Applier::apply_next() {
  constexpr std::ptrdiff_t entries_at_once = 64;
  while (has_work() && owner_.takes_replies()) {
    const auto begin = to_apply_.begin();
    const auto last = begin + std::min(entries_at_once, to_apply_.end() - begin) - 1;
    const auto is_compared = [&](const EntryPtr& entry) { return comparisons_.begins_at(*entry); };
    const auto end = std::find_if(begin, last, is_compared) + 1;
    std::vector<EntryPtr> run(std::make_move_iterator(begin), std::make_move_iterator(end));
    to_apply_.erase(begin, end);
    apply_run(std::move(run));
  }
}

void Applier::apply_run(std::vector<EntryPtr> entries) {
  struct Run {
    std::vector<EntryPtr> entries;
    Result<std::vector<Outcome>> outcomes{std::vector<Outcome>{}};
    std::optional<Result<Capture>> compared;  ///< The state after the last entry, if that asks.
    Instant begun;
  };
  auto run = std::make_shared<Run>();
  run->entries = std::move(entries);
  run->begun = owner_.now();
  is_applying_ = true;
  if (comparisons_.begins_at(*run->entries.back())) run->compared = Errc::stopped;
  machine_queue_.run(
      [this, run] {
        run->outcomes = machine_.apply(run->entries);
        if (run->compared && run->outcomes) run->compared = machine_.capture_for_digest();
      },
      [this, run] {
        is_applying_ = false;
        counters_.apply_us.record(microseconds(owner_.now() - run->begun));
        applied(std::move(run->entries), std::move(run->outcomes));
        if (run->compared && *run->compared && !owner_.failure() && !core_.is_restoring()) {
          comparisons_.begin(*std::move(*run->compared));
        }
        owner_.wake();
      });
}

void Applier::commit_again() {
  auto outcomes = std::make_shared<Result<std::vector<Outcome>>>(Errc::stopped);
  machine_queue_.run([this, outcomes] { *outcomes = machine_.commit(); },
                     [this, outcomes] { applied({}, std::move(*outcomes)); });
}

/// Entries executed earlier without being committed come first: their callers have no answer yet.
void Applier::applied(std::vector<EntryPtr> entries, Result<std::vector<Outcome>> outcomes) {
  if (owner_.failure() || owner_.is_healing()) return;
  if (!unwritten_.empty()) {
    unwritten_.insert(unwritten_.end(), entries.begin(), entries.end());
    entries = std::exchange(unwritten_, {});
  }
  if (outcomes) {
    if (std::exchange(shortage_, std::nullopt)) {
      core_.disk_is_full(owner_.shortage().has_value(), owner_.now());
    }
    if (!entries.empty()) owner_.applied(entries, *std::move(outcomes));
  } else if (outcomes.code() == Errc::storage_full) {
    unwritten_ = std::move(entries);
    // A restore that waits for space takes the place of the commit.
    if (!try_again_)
      machine_is_full(outcomes.error(), std::chrono::milliseconds(200), [this] { commit_again(); });
  } else {
    owner_.state_is_bad(outcomes.error());
  }
}

/// A full disk pauses the machine, as it does the log: no acknowledged write is lost by that.
void Applier::machine_is_full(const Error& error, Duration pause,
                              util::UniqueFunction<void()> again) {
  if (!shortage_) {
    RAFT_LOG(ports_.log, error, "the state machine waits for disk space: " + error.detail);
  }
  shortage_ = error;
  core_.disk_is_full(true, owner_.now());
  try_again_ = std::move(again);
  try_again_at_ = owner_.now() + pause;
}

void Applier::tick(Instant now) {
  if (try_again_ && now >= try_again_at_) std::exchange(try_again_, {})();
}

void Applier::stop_waiting_for_space() {
  try_again_ = {};
  shortage_.reset();
}

void Applier::restore(const SnapshotInfo& file) {
  try_again_ = {};
  to_apply_.clear();
  ++restores_;
  restore_from(file);
}

// Always on a worker: to read a large state takes long, even if applying is quick.
void Applier::restore_from(const SnapshotInfo& file) {
  auto result = std::make_shared<Result<void>>();
  machine_queue_.run_on_worker(
      [this, result, file] {
        auto contents = ports_.files.open(file);
        if (!contents) {
          *result = contents.error();
          return;
        }
        *result = machine_.restore(contents->meta(), contents->head_records(), *contents);
      },
      [this, result, file, number = restores_] {
        if (owner_.failure()) return;
        if (*result) return restored(file);
        if (result->code() != Errc::storage_full) return owner_.fail(result->error());
        // A newer snapshot is next in the queue, and this one must not be restored after it.
        if (number != restores_) return;
        restore_pause_ = longer(restore_pause_);
        machine_is_full(result->error(), restore_pause_, [this, file] { restore_from(file); });
      });
}

void Applier::restored(const SnapshotInfo& file) {
  ++counters_.snapshots_installed;
  RAFT_LOG(ports_.log, info, "installed the snapshot at " + to_string(file.meta.last));
  // The snapshot covers what the machine could not commit.
  stop_waiting_for_space();
  restore_pause_ = {};
  unwritten_.clear();
  owner_.restored(file);
}

}  // namespace raft::replica
