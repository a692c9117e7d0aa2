#include "replica/snapshots/snapshots.hpp"

#include <algorithm>
#include <utility>

#include "core/random.hpp"

namespace raft::replica {
namespace {

/// Slices written by one job. Between two jobs other groups get the worker, and a node that stops
/// need not wait for the whole file.
constexpr int slices_at_once = 16;

}  // namespace

/// A snapshot of this node's machine while its file is written.
struct Snapshots::OwnSnapshot {
  std::unique_ptr<Capture> capture;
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

Snapshots::Snapshots(const core::Core& core, const Retention& retention, const Ports& ports,
                     lifecycle::MachineRunner& machine, SerialQueue& files_queue,
                     SnapshotSender& sender, Taken taken)
    : core_(core),
      retention_(retention),
      ports_(ports),
      machine_(machine),
      files_queue_(files_queue),
      sender_(sender),
      taken_(std::move(taken)) {}

// --- taking ---

// The machine is captured between two applies, which is quick. The file is written beside later
// ones. During a restore no capture comes: peers and callers that wait get the restored snapshot.
void Snapshots::start() {
  if (!writing_) machine_.handle(lifecycle::CaptureAsked{});
}

void Snapshots::captured(Capture capture) {
  const EntryId last = capture.meta.last;
  if (last.index.value == 0) {
    sender_.have_none();
    return taken_(Error{Errc::conflict, "nothing is applied yet"}, Index{});
  }
  if (newest_ && newest_->meta.last == last) return snapshot_is_there(*newest_);
  writing_ = std::make_shared<OwnSnapshot>(
      OwnSnapshot{std::make_unique<Capture>(std::move(capture)), nullptr});
  write_on();
}

void Snapshots::abandon() {
  // To remove the file may take long.
  if (writing_) files_queue_.run([own = std::exchange(writing_, nullptr)] { *own = {}; }, [] {});
  newest_.reset();
  sender_.forget();
  sender_.have_none();
}

void Snapshots::write_on() {
  auto written = std::make_shared<Result<std::optional<SnapshotInfo>>>(Errc::stopped);
  files_queue_.run(
      [this, own = writing_, written] {
        *written = own->write_some(ports_.files, core_.options().limits.snapshot_chunk_bytes);
        if (!*written || **written) *own = {};
      },
      [this, own = writing_, written] {
        if (own != writing_) return;
        if (*written && !**written) return write_on();
        writing_.reset();
        if (!*written) return no_snapshot(written->error());
        const SnapshotInfo& file = ***written;
        ++count_;
        RAFT_LOG(ports_.log, info,
                 "snapshot at " + to_string(file.meta.last) + ", " + std::to_string(file.bytes) +
                     " bytes");
        snapshot_is_there(file);
      });
}

/// maintain() starts another snapshot for callers that asked when more was applied.
void Snapshots::snapshot_is_there(const SnapshotInfo& file) {
  pause_ = {};
  taken_({}, file.meta.last.index);
  file_is_there(file);
  remove_old_files();
}

/// A failed snapshot is not final: the log stays longer until one succeeds. The pause grows, since
/// each attempt may fill the disk before it fails.
void Snapshots::no_snapshot(const Error& error) {
  pause_ = lifecycle::longer(pause_);
  no_start_before_ = ports_.driver.now() + pause_;
  RAFT_LOG(ports_.log, error, "cannot write a snapshot: " + error.detail);
  taken_(error, core_.applied_index());
  sender_.have_none();
}

// --- when ---

Index Snapshots::maintain(const LogSizes& sizes, bool is_asked_for) {
  if (machine_.is_durable()) {
    if (sender_.is_idle() && !writing_) remove_old_files();
    return machine_.durable_index();
  }
  if (is_asked_for || (may_start() && is_due(sizes))) start();
  return newest_ ? newest_->meta.last.index : Index{};
}

/// All logs reach their limit at the same entry. If all nodes wrote then, no majority would be
/// quick. So each one draws a limit of its own for each snapshot, up to half as high again.
bool Snapshots::is_due(const LogSizes& sizes) const {
  const Index last = newest_ ? newest_->meta.last.index : Index{};
  if (core_.applied_index() <= last) return false;
  const double share =
      1 +
      static_cast<double>(core::Random(core_.options().seed ^ last.value).between(0, 512)) / 1024;
  const auto exceeds = [&](std::uint64_t amount, std::uint64_t limit) {
    return static_cast<double>(amount) > share * static_cast<double>(limit);
  };
  return exceeds(sizes.bytes_since(last),
                 std::max<std::uint64_t>(retention_.snapshot_log_bytes, newest_bytes())) ||
         exceeds(distance(last, core_.applied_index()), retention_.snapshot_log_entries);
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
  const Instant now = ports_.driver.now();
  if (!newest_ || now < no_verifying_before_) return;
  no_verifying_before_ = now + lifecycle::longest_pause;
  auto result = std::make_shared<Result<void>>();
  files_queue_.run([this, result, file = *newest_] { *result = ports_.files.verify(file); },
                   [this, result, last = newest_->meta.last] {
                     if (*result || result->code() == Errc::storage_full) return;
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
