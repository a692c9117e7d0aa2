// Keeps track of the snapshot files on disk, verifies the newest, and removes old ones.
#include <algorithm>

#include "replica/snapshots/snapshots.hpp"

namespace raft::replica {

SnapshotInfo Snapshots::take_received(Index last) {
  // A newer snapshot may have been received since; it is installed next.
  SnapshotInfo file = received_.at(last);
  applied_for_ = captured_for_ = {};
  received_.erase(received_.begin(), received_.upper_bound(last));
  return file;
}

void Snapshots::declined(const SnapshotInfo& file, const Error& why) {
  if (why.code == Errc::storage_full) context_.unfit_snapshot = UnfitSnapshot{file, why};
}

/// The shortage also ends if a smaller file fits, or if another leader has sent the entries.
void Snapshots::look_for_room(Instant now) {
  const SnapshotInfo& file = context_.unfit_snapshot->file;
  if (receiver_.bytes_received() > 0 || core_.commit() >= file.meta.last.index) {
    return context_.unfit_snapshot.reset();
  }
  if (now < look_for_room_at_) return;
  look_for_room_at_ = never;
  auto fits = std::make_shared<bool>();
  context_.files_queue.run([this, fits, file] { *fits = context_.ports.files.has_room_for(file); },
                           [this, fits] {
                             look_for_room_at_ = context_.clock.peek() + std::chrono::seconds(1);
                             if (*fits) context_.unfit_snapshot.reset();
                           });
}

void Snapshots::file_is_there(const SnapshotInfo& file) {
  if (!writing_) bytes_max_.reset();
  if (newest_ && newest_->meta.last.index > file.meta.last.index) return;
  newest_ = file;
  // A waiting peer may need a newer snapshot than this one.
  if (!sender_.have(file)) start();
}

// If this node's file is the cause, every further transfer would fail too, and so might this node's
// next start. The extra checks read no more than the transfers do.
void Snapshots::transfer_failed() {
  if (!newest_) return;
  const bool was_read_whole = sender_.bytes_read() - read_when_verified_ >= newest_->bytes;
  if (was_read_whole) no_verifying_before_ = {};
  verify_newest();
}

void Snapshots::verify_newest() {
  const Instant now = context_.clock.peek();
  if (!newest_ || now < no_verifying_before_) return;
  read_when_verified_ = sender_.bytes_read();
  no_verifying_before_ = now + verify_pause;
  auto result = std::make_shared<Result<void>>();
  context_.files_queue.run(
      [this, result, file = *newest_] { *result = context_.ports.files.verify(file); },
      [this, result, last = newest_->meta.last] {
        if (*result || result->code() == Errc::storage_full) return;
        if (!newest_ || newest_->meta.last != last) return;
        RAFT_LOG(context_.ports.log, error,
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
  if (context_.machine.is_durable()) {
    const Index base = core_.log().base().last.index;
    if (context_.machine.durable_index() >= base && sender_.is_idle()) {
      // Snapshots that are being received are newer and stay.
      keep = newest_->meta.last.index.next();
      newest_.reset();
      sender_.forget();
    } else {
      keep = std::min(keep, base);
    }
  }
  auto result = std::make_shared<Result<void>>();
  context_.files_queue.run(
      [this, keep, result] { *result = context_.ports.files.remove_below(keep); },
      [this, result] {
        if (!*result) {
          RAFT_LOG(context_.ports.log, warning,
                   "cannot remove old snapshots: " + result->error().detail);
        }
      });
}

}  // namespace raft::replica
