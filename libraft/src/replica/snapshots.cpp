// Taking, installing and deleting snapshots, and compacting the log.
#include <algorithm>
#include <utility>

#include "replica/backup.hpp"
#include "replica/replica.hpp"

namespace raft::replica {
namespace {

constexpr Duration first_pause = std::chrono::seconds(1);
constexpr Duration longest_pause = std::chrono::minutes(1);

/// Slices written by one job. Between two jobs other groups get the worker, and a node that stops
/// need not wait for the whole file.
constexpr int slices_at_once = 16;

/// How long the log must be for a snapshot, in halves of the limits of GroupOptions::retention: at
/// this node's turn, for a new round of turns, and without any turn.
constexpr std::uint64_t due_at_turn = 1;
constexpr std::uint64_t due = 2;
constexpr std::uint64_t overdue = 4;

}  // namespace

/// A snapshot of this node's machine while its file is written.
struct Replica::OwnSnapshot {
  std::shared_ptr<Capture> capture;
  std::unique_ptr<storage::SnapshotFiles::Writer> writer;

  /// The finished file; absent: there is more to write.
  Result<std::optional<SnapshotInfo>> write_some(storage::SnapshotFiles& files,
                                                 std::size_t slice_bytes) {
    if (!writer) {
      auto begun = files.begin(capture->meta, capture->records);
      if (!begun) return begun.error();
      writer = *std::move(begun);
    }
    for (int slices = 0; slices < slices_at_once; ++slices) {
      const Result<Bytes> slice = capture->read(slice_bytes);
      if (!slice) return slice.error();
      if (slice->empty()) {
        Result<SnapshotInfo> finished = writer->finish();
        if (!finished) return finished.error();
        return std::optional(*std::move(finished));
      }
      if (const auto written = writer->append(*slice); !written) return written.error();
    }
    return std::optional<SnapshotInfo>{};
  }
};

// --- taking ---

Ticket Replica::take_snapshot(Done done) {
  Caller caller{TakeSnapshot{}, std::move(done)};
  caller.event = {Awaited::snapshot, reached_.value};
  if (machine_->is_durable()) caller.event = {Awaited::durability, reached_.value};
  const Ticket ticket = start(std::move(caller));
  if (callers_.find(ticket) == nullptr) return ticket;
  if (machine_->is_durable()) {
    tell_durable_callers();
  } else {
    start_snapshot();
  }
  return ticket;
}

// The machine is captured between two applies, which is quick. The file is written beside later
// ones.
void Replica::start_snapshot() {
  if (taking_snapshot_ || failure_ || healer_) return;
  taking_snapshot_ = true;
  auto capture = std::make_shared<Result<Capture>>(Errc::stopped);
  machine_queue_.run([this, capture] { *capture = machine_->capture(); },
                     [this, capture] {
                       if (!*capture) return no_capture(capture->error());
                       write_snapshot(std::make_shared<Capture>(*std::move(*capture)));
                     });
}

void Replica::no_capture(const Error& error) {
  if (failure_) return;
  if (error.code != Errc::storage_full) state_is_bad(error);
  if (!failure_) no_snapshot(error);  // The next attempt may find space.
}

void Replica::write_snapshot(std::shared_ptr<Capture> capture) {
  if (failure_) return;
  if (healer_) return end_taking({}, Index{});
  const EntryId last = capture->meta.last;
  if (last.index.value == 0) {
    sender_.have_none();
    return end_taking(Error{Errc::conflict, "nothing is applied yet"}, Index{});
  }
  if (newest_snapshot_ && newest_snapshot_->meta.last == last) {
    return snapshot_is_there(*newest_snapshot_);
  }
  snapshot_begun_ = now();
  write_on(std::make_shared<OwnSnapshot>(OwnSnapshot{std::move(capture), nullptr}));
}

void Replica::write_on(std::shared_ptr<OwnSnapshot> own) {
  auto written = std::make_shared<Result<std::optional<SnapshotInfo>>>(Errc::stopped);
  files_queue_.run(
      [this, own, written] {
        *written = own->write_some(ports_.files, options_.limits.snapshot_chunk_bytes);
        if (*written && !**written) return;
        own->writer.reset();
        own->capture.reset();
      },
      [this, own, written] {
        // A failed or damaged replica offers no snapshots. To remove the file may take long.
        if (healer_) end_taking({}, Index{});
        if (failure_ || healer_) return files_queue_.run([own] { *own = {}; }, [] {});
        if (!*written) return no_snapshot(written->error());
        if (!**written) return write_on(own);
        snapshot_written(***written);
      });
}

void Replica::snapshot_written(const SnapshotInfo& written) {
  ++counters_.snapshots_taken;
  snapshot_took_ = now() - snapshot_begun_;
  RAFT_LOG(ports_.log, info,
           "snapshot at " + to_string(written.meta.last) + ", " + std::to_string(written.bytes) +
               " bytes");
  snapshot_is_there(written);
}

void Replica::snapshot_is_there(const SnapshotInfo& file) {
  snapshot_pause_ = {};
  end_taking({}, file.meta.last.index);
  file_is_there(file);
  remove_old_files();
}

/// A failed snapshot is not final: the log stays longer until one succeeds. The pause grows, since
/// each attempt may fill the disk before it fails.
void Replica::no_snapshot(const Error& error) {
  snapshot_pause_ = std::clamp(2 * snapshot_pause_, first_pause, longest_pause);
  no_snapshot_before_ = now() + snapshot_pause_;
  RAFT_LOG(ports_.log, error, "cannot write a snapshot: " + error.detail);
  end_taking(error, reached_);
  sender_.have_none();
}

/// Answers the callers that asked when no more than `upto` was applied. maintain_log() starts
/// another snapshot for later ones.
void Replica::end_taking(const Result<void>& result, Index upto) {
  taking_snapshot_ = false;
  while (const auto ticket = callers_.waiting_up_to({Awaited::snapshot, upto.value})) {
    answer(*ticket, result ? Result<Applied>(Applied{}) : result.error());
  }
  wake();
}

/// Registers a finished file. One of this node may be older than a snapshot installed meanwhile.
void Replica::file_is_there(const SnapshotInfo& file) {
  if (newest_snapshot_ && newest_snapshot_->meta.last.index > file.meta.last.index) return;
  newest_snapshot_ = file;
  // A waiting peer may need a newer snapshot than this one.
  if (!sender_.have(file)) start_snapshot();
}

std::unique_ptr<SnapshotReader> Replica::back_up() {
  return std::make_unique<Backup>(machine_->capture());
}

// --- installing ---

void Replica::snapshot_ended(const core::SnapshotWanted& wanted, const Result<void>& result) {
  if (failure_) return;
  if (wanted.term == Term{}) {
    if (healer_) healer_->transfer_ended(wanted.snapshot, result, now());
    return;
  }
  if (result) {
    received_[wanted.snapshot.meta.last.index] = wanted.snapshot;
  } else {
    RAFT_LOG(ports_.log, warning,
             "declined the snapshot at " + to_string(wanted.snapshot.meta.last) + " of node " +
                 to_string(wanted.from) + ": " + result.error().detail);
  }
  core_.snapshot_received(wanted, result.has_value(), now());
}

// The log on disk already begins behind the snapshot: after a crash, recovery repeats this restore.
void Replica::restore(const SnapshotMeta& meta) {
  // A newer snapshot may have been received since; it is installed next.
  const SnapshotInfo file = received_.at(meta.last.index);
  received_.erase(received_.begin(), received_.upper_bound(meta.last.index));
  replace_state(file);
}

void Replica::replace_state(const SnapshotInfo& file) {
  while (const auto ticket = callers_.waiting_up_to({Awaited::entry, file.meta.last.index.value})) {
    lost(*ticket, "a snapshot took the place of the entry");
  }
  comparisons_.abandon();
  try_again_ = {};  // The snapshot covers the entries that wait.
  to_apply_.clear();
  restore_from(file);
}

// Always on a worker: to read a large state takes long, even if applying is quick.
void Replica::restore_from(const SnapshotInfo& file) {
  auto result = std::make_shared<Result<void>>();
  machine_queue_.run_on_worker(
      [this, result, file] {
        auto contents = ports_.files.open(file);
        if (!contents) {
          *result = contents.error();
          return;
        }
        *result = machine_->restore(contents->meta(), contents->head_records(), *contents);
      },
      [this, result, file] {
        if (failure_) return;
        if (*result) return restored(file);
        if (result->code() != Errc::storage_full) return fail(result->error());
        restore_pause_ = std::clamp(2 * restore_pause_, first_pause, longest_pause);
        machine_is_full(result->error(), restore_pause_, [this, file] { restore_from(file); });
      });
}

void Replica::restored(const SnapshotInfo& file) {
  const SnapshotMeta& meta = file.meta;
  ++counters_.snapshots_installed;
  RAFT_LOG(ports_.log, info, "installed the snapshot at " + to_string(meta.last));
  // The snapshot covers what the machine could not commit.
  machine_shortage_.reset();
  restore_pause_ = {};
  try_again_ = {};
  unwritten_.clear();
  healed();
  file_is_there(file);
  applied_membership_ = meta.membership;
  tell_if_simple_again();
  drop_overtaken(meta.last);
  core_.applied(meta.last.index);
  machine_reached(meta.last.index);
  remove_old_files();
  wake();
}

// --- replacing corrupt files: the machine has all that they held ---

/// A transfer has failed. If this node's file is the cause, every further one would fail too, and
/// so might this node's next start.
void Replica::verify_newest_snapshot() {
  if (!newest_snapshot_ || now() < no_verifying_before_) return;
  no_verifying_before_ = now() + longest_pause;
  auto result = std::make_shared<Result<void>>();
  files_queue_.run(
      [this, result, file = *newest_snapshot_] { *result = ports_.files.verify(file); },
      [this, result, last = newest_snapshot_->meta.last] {
        if (failure_ || *result || result->code() == Errc::storage_full) return;
        if (!newest_snapshot_ || newest_snapshot_->meta.last != last) return;
        RAFT_LOG(ports_.log, error, "writing a new snapshot in place of " + result->error().detail);
        newest_snapshot_.reset();
        sender_.forget();
        start_snapshot();
      });
}

void Replica::no_entries_to_send(NodeId peer, const Error& error) {
  if (unreadable_ > core_.log().base().last.index) return;
  const bool is_corrupt = error.code == Errc::corrupt;
  if (is_corrupt) {
    unreadable_ = reached_;
    core_.record_time(now());  // Without an entry after the base, a start reads erased records.
  }
  RAFT_LOG(ports_.log, error,
           "cannot read old entries for node " + to_string(peer) + ": " + error.detail +
               (is_corrupt ? "; a snapshot will replace them" : ""));
}

/// `kept`: what the machine has after a restart. Once the log is compacted, peers get a snapshot.
void Replica::drop_unreadable_entries(Index kept) {
  if (kept >= unreadable_) {
    if (!compacting_) compact_log(unreadable_);
  } else if (machine_->is_durable()) {
    request_durable(unreadable_);
  } else if (now() >= no_snapshot_before_) {
    start_snapshot();
  }
}

// --- deleting ---

void Replica::maintain_log() {
  if (core_.is_leader()) {
    give_snapshot_turns();
  } else {
    snapshot_turns_.clear();
  }
  Index kept;  // After a restart the machine needs only the log behind it.
  if (machine_->is_durable()) {
    tell_durable_callers();
    request_durable_if_due();
    kept = machine_->durable_index();
    if (sender_.is_idle() && !taking_snapshot_) remove_old_files();
  } else {
    const bool is_asked_for =
        callers_.waiting_up_to({Awaited::snapshot, reached_.value}).has_value();
    if (is_asked_for || is_snapshot_due(overdue)) start_snapshot();
    if (newest_snapshot_) kept = newest_snapshot_->meta.last.index;
  }
  if (unreadable_ > core_.log().base().last.index) drop_unreadable_entries(kept);
  if (kept > shortened_for_ && !compacting_) shorten_log(kept);
}

/// The leader lets one node after the other write its snapshot. All logs reach their limit at the
/// same entry: if all nodes wrote at once, those that share a disk could not sync in time, and no
/// majority would be quick.
void Replica::give_snapshot_turns() {
  const Instant now = this->now();
  if (now < next_snapshot_turn_) return;
  if (snapshot_turns_.empty()) {
    const bool is_due =
        machine_->is_durable() ? is_log_long(snapshot_round_, due) : is_snapshot_due(due);
    if (!is_due) return;
    snapshot_round_ = reached_;
    for (const auto& [id, peer] : core_.leader_state()->peers) snapshot_turns_.push_back(id);
    snapshot_turns_.push_back(self_.id);
  }
  const NodeId next = snapshot_turns_.front();
  snapshot_turns_.pop_front();
  next_snapshot_turn_ = now + time_to_write_snapshot();
  if (next == self_.id) return take_snapshot_turn();
  ports_.transport.send(group(), ServiceMessage{self_.id, next, SnapshotTurn{}});
}

/// As long as the last snapshot of this node took, and at least as long as the limit on the growth
/// of files makes it take.
Duration Replica::time_to_write_snapshot() const {
  const std::uint64_t bytes =
      newest_snapshot_ ? newest_snapshot_->bytes : sizes_.bytes_since(Index{});
  return std::max(snapshot_took_, storage::time_to_grow(bytes));
}

void Replica::take_snapshot_turn() {
  if (!machine_->is_durable() && is_snapshot_due(due_at_turn)) start_snapshot();
}

/// Whether the log applied behind `since` exceeds so many halves of the limits.
bool Replica::is_log_long(Index since, std::uint64_t halves) const {
  if (reached_ <= since) return false;
  const std::uint64_t bytes = std::max<std::uint64_t>(
      options_.retention.snapshot_log_bytes, newest_snapshot_ ? newest_snapshot_->bytes : 0);
  return 2 * sizes_.bytes_since(since) > halves * bytes ||
         2 * distance(since, reached_) > halves * options_.retention.snapshot_log_entries;
}

bool Replica::is_snapshot_due(std::uint64_t halves) const {
  const Index last = newest_snapshot_ ? newest_snapshot_->meta.last.index : Index{};
  return !taking_snapshot_ && ports_.driver.now() >= no_snapshot_before_ &&
         is_log_long(last, halves);
}

void Replica::request_durable_if_due() {
  const Index from = std::max(machine_->durable_index(), durable_requested_);
  if (sizes_.bytes_since(from) <= options_.retention.snapshot_log_bytes &&
      distance(from, reached_) <= options_.retention.snapshot_log_entries) {
    return;
  }
  request_durable(reached_);
}

// Between the machine's other calls: while a database writes, even the request may wait.
void Replica::request_durable(Index upto) {
  if (std::exchange(requesting_durable_, true)) return;
  durable_requested_ = upto;
  machine_queue_.run([this, upto] { machine_->request_durable(upto); },
                     [this] { requesting_durable_ = false; });
}

/// Completes calls of take_snapshot() on a durable machine, once what was applied at the call is on
/// disk. Requests the flush again, since one may have failed.
void Replica::tell_durable_callers() {
  const Event durable{Awaited::durability, machine_->durable_index().value};
  while (const auto ticket = callers_.waiting_up_to(durable)) answer(*ticket, Applied{});
  const auto next = callers_.waiting_up_to({Awaited::durability, reached_.value});
  if (next) request_durable(Index{callers_.at(*next).event.number});
}

/// Compacts the log up to `upto`, except for a tail, so that followers slightly behind need no
/// snapshot. Once per snapshot or flush: erasing a range costs about the same however long it is.
void Replica::shorten_log(Index upto) {
  const core::Log& log = core_.log();
  const std::uint64_t trailing = options_.retention.trailing_entries;
  Index base{upto.value > trailing ? upto.value - trailing : 0};
  base =
      std::min(upto, std::max(base, sizes_.reaching_back(options_.retention.snapshot_log_bytes)));
  const Index limit = core_.compaction_limit();
  if (limit < base) {
    // While a large snapshot travels, as much may be written: it must not be in vain.
    const std::uint64_t hold_bytes_max = std::max<std::uint64_t>(
        options_.retention.log_hold_bytes_max, newest_snapshot_ ? newest_snapshot_->bytes : 0);
    if (sizes_.bytes_since(limit) > hold_bytes_max || shortage()) {
      for (NodeId holder : core_.compaction_holders()) {
        RAFT_LOG(ports_.log, warning,
                 "node " + to_string(holder) +
                     " catches up too slowly behind its snapshot: the log grew too long for it");
        sender_.stop(holder);
        core_.snapshot_failed(holder, now());
      }
    }
    base = limit;  // The rest is erased once these peers have caught up.
  } else {
    shortened_for_ = upto;
  }
  if (base > log.base().last.index) compact_log(base);
}

void Replica::compact_log(Index base) {
  const core::Log& log = core_.log();
  compacting_ = true;
  const SnapshotMeta meta{{*log.term_at(base), base}, log.last_time(), log.membership_at(base)};
  ports_.storage.compact(meta, [this, meta](const Storage::Written& written) {
    compacting_ = false;
    if (failure_) return;
    if (!written.result) return fail(written.result.error());
    core_.compacted(meta);
    sizes_.forget(meta.last.index);
    wake();
  });
}

// A volatile machine keeps the newest file and those being sent. A durable one keeps files only for
// transfers and for a restore that may have to be repeated.
void Replica::remove_old_files() {
  if (!newest_snapshot_) return;
  Index keep = newest_snapshot_->meta.last.index;
  if (const auto needed = sender_.oldest_needed()) keep = std::min(keep, *needed);
  if (machine_->is_durable()) {
    const Index base = core_.log().base().last.index;
    if (machine_->durable_index() >= base && sender_.is_idle()) {
      // Snapshots that are being received are newer and stay.
      keep = newest_snapshot_->meta.last.index.next();
      newest_snapshot_.reset();
      sender_.forget();
    } else {
      keep = std::min(keep, base);
    }
  }
  auto result = std::make_shared<Result<void>>();
  files_queue_.run([this, keep, result] { *result = ports_.files.remove_below(keep); },
                   [this, result] {
                     if (!*result) {
                       RAFT_LOG(ports_.log, warning,
                                "cannot remove old snapshots: " + result->error().detail);
                     }
                   });
}

}  // namespace raft::replica
