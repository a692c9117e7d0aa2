#include "replica/lifecycle/machine_state.hpp"

#include <iterator>
#include <utility>

#include "util/assert.hpp"

namespace raft::replica::lifecycle {
namespace {

using Kind = Job::Kind;
using Step = Healing::Step;

/// An apply job handles at most this many entries, so that undelivered replies do not pile up.
constexpr std::ptrdiff_t entries_per_job = 64;
/// A job of a non-blocking state machine also ends with the entry that reaches this many bytes,
/// because one command may hold hundreds of operations.
constexpr std::size_t bytes_per_short_job = std::size_t{32} << 10;
constexpr Duration commit_pause = std::chrono::milliseconds(200);

bool lacks_space(const Result<void>& result) {
  return !result && result.code() == Errc::storage_full;
}

void wait_longer(std::optional<Shortage>& shortage, const Error& error, Instant now) {
  const Duration pause = longer(shortage ? shortage->pause : Duration{0});
  shortage = Shortage{error, pause, now + pause};
}

bool is_paused(const std::optional<Shortage>& shortage, Instant now) {
  return shortage && now < shortage->until;
}

/// Cancels the backoff that follows a failed restore, so that a new snapshot file is tried at once.
void end_pause(std::optional<Shortage>& shortage) {
  if (shortage) shortage->until = {};
}

std::vector<EntryPtr> take_run(std::deque<EntryPtr>& entries, bool may_block) {
  const auto begin = entries.begin();
  const auto last = begin + std::min(entries_per_job, entries.end() - begin) - 1;
  std::size_t bytes = 0;
  const auto ends_job = [&](const EntryPtr& entry) {
    if (const Command* command = entry->command()) bytes += command->bytes.size();
    return std::holds_alternative<Compare>(entry->body) ||
           (!may_block && bytes >= bytes_per_short_job);
  };
  const auto end = std::find_if(begin, last, ends_job) + 1;
  std::vector<EntryPtr> run(std::make_move_iterator(begin), std::make_move_iterator(end));
  entries.erase(begin, end);
  return run;
}

}  // namespace

// --- events ---

std::optional<Job> MachineState::handle(Event event, const Circumstances& circumstances) {
  PendingWork* const open = pending_work();
  if (const auto* end = std::get_if<JobEnded>(&event)) {
    RAFT_ASSERT(job_.has_value());
    std::optional<Job> job = std::exchange(job_, std::nullopt);
    if (job && ended(*job, end->result, circumstances)) return job;
  } else if (std::holds_alternative<Failed>(condition_)) {
    return std::nullopt;
  } else if (auto* committed = std::get_if<EntriesCommitted>(&event)) {
    if (open != nullptr) std::ranges::move(committed->entries, std::back_inserter(open->entries));
  } else if (const auto* read = std::get_if<ReadAsked>(&event)) {
    auto* const restoring = std::get_if<Restoring>(&condition_);
    RAFT_ASSERT(open != nullptr || restoring != nullptr, "a read of a state that is lost");
    (open != nullptr ? open->reads : restoring->reads).push_back(read->ticket);
  } else if (std::holds_alternative<CaptureAsked>(event)) {
    if (open != nullptr && !(job_ && job_->kind == Kind::capture)) open->capture = true;
  } else if (const auto* flush = std::get_if<FlushAsked>(&event)) {
    if (open != nullptr) open->flush = std::max(flush->upto, open->flush.value_or(Index{}));
  } else if (auto* snapshot = std::get_if<SnapshotArrived>(&event)) {
    arrived(std::move(snapshot->file));
  } else if (auto* trouble = std::get_if<TroubleFound>(&event)) {
    troubled(std::move(*trouble), circumstances.may_heal);
  } else {
    condition_ = Failed{std::move(std::get<Stopped>(event).why)};
  }
  return std::nullopt;
}

void MachineState::arrived(SnapshotInfo file) {
  if (auto* lost = std::get_if<Healing>(&condition_)) {
    lost->file = std::move(file);
    end_pause(lost->shortage);
  } else if (auto* restoring = std::get_if<Restoring>(&condition_)) {
    restoring->file = std::move(file);
    end_pause(restoring->shortage);
  } else {
    Restoring next{std::move(file), std::move(pending_work()->reads)};
    if (const Shortage* const blocked = shortage())
      next.shortage = Shortage{blocked->error, {}, {}};
    condition_ = std::move(next);
  }
}

void MachineState::troubled(TroubleFound trouble, bool may_heal) {
  const auto* const restoring = std::get_if<Restoring>(&condition_);
  const bool is_damaged = is_damage(trouble.why);
  const bool is_being_replaced = healing() != nullptr || (trouble.differs && restoring != nullptr);
  if (is_damaged && is_being_replaced) return;
  if (is_damaged && trouble.differs) {
    condition_ = Healing{std::move(trouble.why), Step::mark, true, !may_heal};
  } else if (is_damaged && may_heal) {
    Healing next{std::move(trouble.why), Step::quarantine};
    if (restoring != nullptr) next.file = restoring->file;
    condition_ = std::move(next);
  } else {
    condition_ = Failed{std::move(trouble.why)};
  }
}

// --- the end of a job ---

bool MachineState::ended(Job& job, const Result<void>& result, const Circumstances& circumstances) {
  if (std::holds_alternative<Failed>(condition_)) return false;
  switch (job.kind) {
    case Kind::read:
    case Kind::refuse_reads:
      return true;
    case Kind::mark:
    case Kind::keep:
    case Kind::quarantine:
      step_ended(std::get<Healing>(condition_), job, result, circumstances.now);
      return false;
    case Kind::restore:
      return restore_ended(job, result, circumstances.now);
    default:
      break;
  }
  const bool commits = job.kind == Kind::apply || job.kind == Kind::commit;
  if (!result && !(commits && lacks_space(result))) {
    troubled({result.error()}, circumstances.may_heal);
    return false;
  }
  return follows_log() && (!commits || commit_ended(job, result, circumstances.now));
}

/// Handles the result of committing entries to the store. If the disk is full, the state machine
/// becomes Blocked and retries later, so no acknowledged write is lost.
bool MachineState::commit_ended(Job& job, const Result<void>& result, Instant now) {
  auto* const blocked = std::get_if<Blocked>(&condition_);
  if (result && blocked == nullptr) return true;
  std::vector<EntryPtr> executed;
  if (blocked != nullptr) executed = std::move(blocked->staged);
  std::ranges::move(job.entries, std::back_inserter(executed));
  PendingWork open = std::move(*pending_work());
  if (result) {
    job.entries = std::move(executed);
    condition_ = Serving{std::move(open)};
  } else {
    condition_ = Blocked{
        std::move(open), std::move(executed), {result.error(), commit_pause, now + commit_pause}};
  }
  return result.has_value();
}

bool MachineState::restore_ended(const Job& job, const Result<void>& result, Instant now) {
  auto* const lost = std::get_if<Healing>(&condition_);
  auto* const restoring = std::get_if<Restoring>(&condition_);
  const SnapshotInfo wanted = lost != nullptr ? lost->file.value_or(job.file) : restoring->file;
  const bool is_newest = wanted.meta.last == job.file.meta.last;
  if (result) {
    Tickets reads = restoring != nullptr ? std::move(restoring->reads) : Tickets{};
    if (is_newest) {
      condition_ = Serving{{{}, std::move(reads)}};
    } else {
      condition_ = Restoring{wanted, std::move(reads)};
    }
    return true;
  }
  if (lacks_space(result)) {
    std::optional<Shortage>& shortage = lost != nullptr ? lost->shortage : restoring->shortage;
    wait_longer(shortage, result.error(), now);
    if (!is_newest) end_pause(shortage);
    if (restoring != nullptr && !is_durable_) restoring->is_readable = false;
    return false;
  }
  // A failed restore normally fails the replica. The exception is a durable store that was reported
  // corrupt while the restore ran. Healing then quarantines the store and retries the restore.
  const bool has_remedy =
      is_durable_ && lost != nullptr && lost->step != Step::restore && is_damage(result.error());
  if (!has_remedy) condition_ = Failed{result.error()};
  return false;
}

void MachineState::step_ended(Healing& lost, const Job& job, const Result<void>& result,
                              Instant now) {
  if (lacks_space(result)) {
    wait_longer(lost.shortage, result.error(), now);
  } else if (lost.is_final) {
    condition_ = Failed{Error(lost.why)};
  } else if (!result) {
    condition_ = Failed{result.error()};
  } else {
    lost.shortage.reset();
    lost.step = job.kind == Kind::mark   ? Step::keep
                : job.kind == Kind::keep ? Step::quarantine
                                         : Step::restore;
  }
}

// --- the next job ---

const Job* MachineState::begin_job(const Circumstances& circumstances) {
  if (job_) return nullptr;
  if (PendingWork* const open = pending_work()) {
    job_ = choose(*open, circumstances);
  } else if (auto* restoring = std::get_if<Restoring>(&condition_)) {
    job_ = choose(*restoring, circumstances.now);
  } else if (const Healing* const lost = healing()) {
    job_ = choose(*lost, circumstances.now);
  }
  if (!job_) return nullptr;
  has_just_applied_ = job_->kind == Kind::apply || job_->kind == Kind::commit;
  return &*job_;
}

std::optional<Job> MachineState::choose(PendingWork& open, const Circumstances& circumstances) {
  const auto* const blocked = std::get_if<Blocked>(&condition_);
  const bool applies = !open.entries.empty() && circumstances.may_apply;
  const bool commits = blocked != nullptr && circumstances.now >= blocked->shortage.until;
  if (has_just_applied_ || !(applies || commits)) {
    if (blocked == nullptr && std::exchange(open.capture, false)) return Job{Kind::capture};
    if (const auto upto = std::exchange(open.flush, std::nullopt)) {
      return Job{Kind::flush, {}, {}, *upto};
    }
    if (!open.reads.empty()) return Job{Kind::read, {}, std::exchange(open.reads, {})};
  }
  if (applies) return Job{Kind::apply, take_run(open.entries, circumstances.may_block)};
  return commits ? std::optional(Job{Kind::commit}) : std::nullopt;
}

/// Chooses the next job while a snapshot is to be restored. The restore has priority. Pending reads
/// are handled only during the backoff after a failed restore.
std::optional<Job> MachineState::choose(Restoring& restoring, Instant now) {
  if (!is_paused(restoring.shortage, now)) return Job{Kind::restore, {}, {}, {}, restoring.file};
  if (restoring.reads.empty()) return std::nullopt;
  return Job{restoring.is_readable ? Kind::read : Kind::refuse_reads,
             {},
             std::exchange(restoring.reads, {})};
}

/// Chooses the next job in replacing an unusable state with a peer's snapshot. The old store is set
/// aside (quarantined) only after that snapshot has arrived.
std::optional<Job> MachineState::choose(const Healing& lost, Instant now) const {
  if (is_paused(lost.shortage, now)) return std::nullopt;
  if (lost.step == Step::mark) return Job{Kind::mark};
  if (lost.step == Step::keep) return Job{Kind::keep};
  if (!lost.file) return std::nullopt;
  if (lost.step == Step::quarantine && is_durable_) return Job{Kind::quarantine};
  return Job{Kind::restore, {}, {}, {}, *lost.file, lost.is_marked};
}

// --- queries ---

PendingWork* MachineState::pending_work() {
  if (auto* serving = std::get_if<Serving>(&condition_)) return &serving->pending_work;
  auto* const blocked = std::get_if<Blocked>(&condition_);
  return blocked != nullptr ? &blocked->pending_work : nullptr;
}

const PendingWork* MachineState::pending_work() const {
  if (const auto* serving = std::get_if<Serving>(&condition_)) return &serving->pending_work;
  const auto* const blocked = std::get_if<Blocked>(&condition_);
  return blocked != nullptr ? &blocked->pending_work : nullptr;
}

bool MachineState::needs_snapshot() const {
  const Healing* const lost = healing();
  return lost != nullptr && lost->step >= Step::quarantine && !lost->file;
}

const Shortage* MachineState::shortage() const {
  if (const auto* blocked = std::get_if<Blocked>(&condition_)) return &blocked->shortage;
  if (const auto* restoring = std::get_if<Restoring>(&condition_)) {
    return restoring->shortage ? &*restoring->shortage : nullptr;
  }
  const Healing* const lost = healing();
  return lost != nullptr && lost->shortage ? &*lost->shortage : nullptr;
}

bool MachineState::is_idle() const {
  const auto* const serving = std::get_if<Serving>(&condition_);
  if (job_ || serving == nullptr) return false;
  const PendingWork& open = serving->pending_work;
  return open.entries.empty() && open.reads.empty() && !open.capture && !open.flush;
}

}  // namespace raft::replica::lifecycle
