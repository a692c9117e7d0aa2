// Captures this node's state machine, and writes the snapshot's file.
#include <utility>

#include "replica/snapshots/snapshots.hpp"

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

  bool exceeds(std::uint64_t bytes) const { return writer && writer->bytes_written() > bytes; }

  /// The finished file; absent: there is more to write. Pauses once the file exceeds `bytes_max`.
  Result<std::optional<SnapshotInfo>> write_some(storage::SnapshotFiles& files,
                                                 std::size_t slice_bytes, std::uint64_t bytes_max,
                                                 bool is_paced) {
    if (!writer) {
      auto begun = files.begin(capture->meta, capture->records);
      if (!begun) return begun.error();
      writer = *std::move(begun);
    }
    writer->set_paced(is_paced);
    for (int slices = 0; slices < slices_at_once && !exceeds(bytes_max); ++slices) {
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

// The machine is captured between two applies, which is quick. The file is written beside later
// ones. During a restore no capture comes: peers and callers that wait get the restored snapshot.
void Snapshots::start(std::uint64_t bytes_max) {
  if (!is_taking()) started_at_ = context_.clock.peek();
  bytes_max_ = bytes_max;
  if (!writing_) context_.machine.handle(lifecycle::CaptureAsked{});
}

void Snapshots::captured(Capture capture, Duration took) {
  operations_ = 0;
  capture_took_ = took;
  captured_for_ = applied_for_;
  const EntryId last = capture.meta.last;
  if (last.index.value == 0) {
    bytes_max_.reset();
    sender_.have_none();
    return tell_callers(Error{Errc::conflict, "nothing is applied yet"}, Index{});
  }
  if (newest_ && newest_->meta.last == last) return snapshot_is_there(*newest_);
  captured_at_ = last.index;
  writing_ = std::make_shared<OwnSnapshot>(
      OwnSnapshot{std::make_unique<Capture>(std::move(capture)), nullptr});
  write_on();
}

void Snapshots::abandon() {
  stop_writing();
  newest_.reset();
  sender_.forget();
  sender_.have_none();
  compaction_.share().release();
  if (context_.has_failed()) receiver_.cancel();
}

void Snapshots::stop_writing() {
  bytes_max_.reset();
  // To remove the file may take long.
  if (writing_)
    context_.files_queue.run([own = std::exchange(writing_, nullptr)] { *own = {}; }, [] {});
}

void Snapshots::write_on() {
  if (writing_->writer)
    retries_.wrote(context_.ports.storage.time_to_write(writing_->writer->bytes_written()),
                   started_at_, context_.clock.peek());
  const std::uint64_t bytes_max = bytes_max_.value_or(storage::plenty_bytes);
  if (writing_->exceeds(bytes_max)) {
    RAFT_LOG(context_.ports.log, info,
             "gave up a snapshot that was to free space: it has more than " +
                 std::to_string(bytes_max) + " bytes");
    given_up_ = {writing_->capture->meta.last.index, writing_->writer->bytes_written()};
    return stop_writing();
  }
  // The log has given up its reserve, and this file may be taking that space. At a quota that the
  // disk does not show, nothing else would stop it, and the log could never write again. A
  // durable machine's file gives the space back after its transfer.
  if (!context_.machine.is_durable() && context_.ports.storage.waits_for_space() &&
      writing_->exceeds(newest_bytes())) {
    stop_writing();
    return no_snapshot({Errc::storage_full, "the log waits for the space that it would take"});
  }
  auto written = std::make_shared<Result<std::optional<SnapshotInfo>>>(Errc::stopped);
  context_.files_queue.run(
      [this, own = writing_, written, bytes_max, is_paced = context_.stop_preparations == 0] {
        *written = own->write_some(
            context_.ports.files, core_.options().tuning.snapshot_chunk_bytes, bytes_max, is_paced);
        if (!*written || **written) *own = {};
      },
      [this, own = writing_, written] {
        if (own != writing_) return;
        if (*written && !**written) return write_on();
        writing_.reset();
        if (!*written) return no_snapshot(written->error());
        const SnapshotInfo& file = ***written;
        ++context_.counters.snapshots_taken;
        last_took_ = context_.clock.peek() - started_at_;
        applied_for_ -= std::exchange(captured_for_, {});
        compaction_.share().wrote(file.bytes);
        retries_.wrote(context_.ports.storage.time_to_write(file.bytes), started_at_,
                       context_.clock.peek());
        RAFT_LOG(context_.ports.log, info,
                 "snapshot at " + to_string(file.meta.last) + ", " + std::to_string(file.bytes) +
                     " bytes");
        snapshot_is_there(file);
      });
}

/// take_if_due() starts another snapshot for callers that asked when more was applied.
void Snapshots::snapshot_is_there(const SnapshotInfo& file) {
  pause_ = {};
  failure_.reset();
  tell_callers({}, file.meta.last.index);
  file_is_there(file);
  remove_old_files();
}

/// A failed snapshot is not final: the log stays longer until one succeeds. The pause grows, since
/// each attempt may fill the disk before it fails.
void Snapshots::no_snapshot(const Error& error) {
  bytes_max_.reset();
  failure_ = error;
  pause_ = lifecycle::longer(pause_);
  no_start_before_ = context_.clock.peek() + pause_;
  RAFT_LOG(context_.ports.log, error, "cannot write a snapshot: " + error.detail);
  tell_callers(error, core_.applied_index());
  sender_.have_none();
}

// A durable machine tries again only for a peer, so without one no success could end the warning.
std::optional<Error> Snapshots::failure() const {
  if (failure_ && context_.machine.is_durable() && stuck_peers().empty()) return std::nullopt;
  return failure_;
}

std::optional<Index> Snapshots::index_being_written() const {
  return writing_ ? std::optional(captured_at_) : std::nullopt;
}

}  // namespace raft::replica
