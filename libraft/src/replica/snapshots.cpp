#include "replica/snapshots.hpp"

#include <algorithm>
#include <utility>

namespace raft::replica {
namespace {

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
struct Snapshots::OwnSnapshot {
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

Snapshots::Snapshots(const Part& part, SerialQueue& files_queue, SnapshotSender& sender,
                     std::optional<SnapshotInfo> newest)
    : Part(part), files_queue_(files_queue), sender_(sender), newest_(std::move(newest)) {
  if (newest_) static_cast<void>(sender_.have(*newest_));
}

// --- taking ---

// The machine is captured between two applies, which is quick. The file is written beside later
// ones.
void Snapshots::start() {
  // Until a restore ends, the machine's state is older than the log's beginning and of no use.
  // Peers and callers that wait get the restored snapshot.
  if (is_taking_ || owner_.failure() || core_.is_restoring()) return;
  is_taking_ = true;
  auto capture = std::make_shared<Result<Capture>>(Errc::stopped);
  machine_queue_.run([this, capture] { *capture = machine_.capture(); },
                     [this, capture] {
                       if (!*capture) return no_capture(capture->error());
                       write_snapshot(std::make_shared<Capture>(*std::move(*capture)));
                     });
}

void Snapshots::no_capture(const Error& error) {
  if (owner_.failure()) return;
  if (error.code != Errc::storage_full) owner_.state_is_bad(error);
  if (!owner_.failure()) no_snapshot(error);  // The next attempt may find space.
}

void Snapshots::write_snapshot(std::shared_ptr<Capture> capture) {
  if (owner_.failure()) return;
  if (owner_.is_healing()) return end_taking({}, Index{});
  const EntryId last = capture->meta.last;
  if (last.index.value == 0) {
    sender_.have_none();
    return end_taking(Error{Errc::conflict, "nothing is applied yet"}, Index{});
  }
  if (newest_ && newest_->meta.last == last) {
    return snapshot_is_there(*newest_);
  }
  begun_ = owner_.now();
  write_on(std::make_shared<OwnSnapshot>(OwnSnapshot{std::move(capture), nullptr}));
}

void Snapshots::write_on(std::shared_ptr<OwnSnapshot> own) {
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
        if (owner_.is_healing()) end_taking({}, Index{});
        if (owner_.failure() || owner_.is_healing())
          return files_queue_.run([own] { *own = {}; }, [] {});
        if (!*written) return no_snapshot(written->error());
        if (!**written) return write_on(own);
        snapshot_written(***written);
      });
}

void Snapshots::snapshot_written(const SnapshotInfo& written) {
  ++counters_.snapshots_taken;
  took_ = owner_.now() - begun_;
  RAFT_LOG(ports_.log, info,
           "snapshot at " + to_string(written.meta.last) + ", " + std::to_string(written.bytes) +
               " bytes");
  snapshot_is_there(written);
}

void Snapshots::snapshot_is_there(const SnapshotInfo& file) {
  pause_ = {};
  end_taking({}, file.meta.last.index);
  file_is_there(file);
  remove_old_files();
}

/// A failed snapshot is not final: the log stays longer until one succeeds. The pause grows, since
/// each attempt may fill the disk before it fails.
void Snapshots::no_snapshot(const Error& error) {
  pause_ = longer(pause_);
  no_start_before_ = owner_.now() + pause_;
  RAFT_LOG(ports_.log, error, "cannot write a snapshot: " + error.detail);
  end_taking(error, reached_);
  sender_.have_none();
}

/// maintain() starts another snapshot for callers that asked when more than `upto` was applied.
void Snapshots::end_taking(const Result<void>& result, Index upto) {
  is_taking_ = false;
  owner_.snapshot_taken(result, upto);
}

// --- when ---

Index Snapshots::maintain(bool is_asked_for) {
  if (machine_.is_durable()) {
    if (sender_.is_idle() && !is_taking_) remove_old_files();
    return machine_.durable_index();
  }
  if (is_asked_for || is_snapshot_due(overdue)) start();
  return newest_ ? newest_->meta.last.index : Index{};
}

/// The leader lets one node after the other write its snapshot. All logs reach their limit at the
/// same entry: if all nodes wrote at once, those that share a disk could not sync in time, and no
/// majority would be quick.
void Snapshots::give_turns() {
  if (!core_.is_leader()) return turns_.clear();
  const Instant now = owner_.now();
  if (now < next_turn_) return;
  if (turns_.empty()) {
    const bool is_due = machine_.is_durable() ? is_log_long(round_, due) : is_snapshot_due(due);
    if (!is_due) return;
    round_ = reached_;
    for (const auto& [id, peer] : core_.leader_state()->peers) turns_.push_back(id);
    turns_.push_back(core_.id());
  }
  const NodeId next = turns_.front();
  turns_.pop_front();
  next_turn_ = now + time_to_write_snapshot();
  if (next == core_.id()) return take_turn();
  ports_.transport.send(options_.group, ServiceMessage{core_.id(), next, SnapshotTurn{}});
}

/// As long as the last snapshot of this node took, and at least as long as the limit on the growth
/// of files makes it take.
Duration Snapshots::time_to_write_snapshot() const {
  const std::uint64_t bytes = newest_ ? newest_->bytes : sizes_.bytes_since(Index{});
  return std::max(took_, storage::time_to_grow(bytes));
}

void Snapshots::take_turn() {
  if (!machine_.is_durable() && is_snapshot_due(due_at_turn)) start();
}

/// Whether the log applied behind `since` exceeds so many halves of the limits.
bool Snapshots::is_log_long(Index since, std::uint64_t halves) const {
  if (reached_ <= since) return false;
  const std::uint64_t bytes =
      std::max<std::uint64_t>(options_.retention.snapshot_log_bytes, newest_bytes());
  return 2 * sizes_.bytes_since(since) > halves * bytes ||
         2 * distance(since, reached_) > halves * options_.retention.snapshot_log_entries;
}

bool Snapshots::is_snapshot_due(std::uint64_t halves) const {
  const Index last = newest_ ? newest_->meta.last.index : Index{};
  return !is_taking_ && may_start(ports_.driver.now()) && is_log_long(last, halves);
}

// --- the files ---

SnapshotInfo Snapshots::take_received(Index last) {
  // A newer snapshot may have been received since; it is installed next.
  SnapshotInfo file = received_.at(last);
  received_.erase(received_.begin(), received_.upper_bound(last));
  return file;
}

void Snapshots::file_is_there(const SnapshotInfo& file) {
  if (newest_ && newest_->meta.last.index > file.meta.last.index) return;
  newest_ = file;
  // A waiting peer may need a newer snapshot than this one.
  if (!sender_.have(file)) start();
}

/// A transfer has failed. If this node's file is the cause, every further one would fail too, and
/// so might this node's next start.
void Snapshots::verify_newest() {
  if (!newest_ || owner_.now() < no_verifying_before_) return;
  no_verifying_before_ = owner_.now() + longest_pause;
  auto result = std::make_shared<Result<void>>();
  files_queue_.run([this, result, file = *newest_] { *result = ports_.files.verify(file); },
                   [this, result, last = newest_->meta.last] {
                     if (owner_.failure() || *result || result->code() == Errc::storage_full)
                       return;
                     if (!newest_ || newest_->meta.last != last) return;
                     RAFT_LOG(ports_.log, error,
                              "writing a new snapshot in place of " + result->error().detail);
                     newest_.reset();
                     sender_.forget();
                     start();
                   });
}

// A volatile machine keeps the newest file and those being sent. A durable one keeps files only for
// transfers and for a restore that may have to be repeated.
void Snapshots::remove_old_files() {
  if (!newest_) return;
  Index keep = newest_->meta.last.index;
  if (const auto needed = sender_.oldest_needed()) keep = std::min(keep, *needed);
  if (machine_.is_durable()) {
    const Index base = core_.log().base().last.index;
    if (machine_.durable_index() >= base && sender_.is_idle()) {
      // Snapshots that are being received are newer and stay.
      keep = newest_->meta.last.index.next();
      newest_.reset();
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
