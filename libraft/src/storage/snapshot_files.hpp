// Snapshot files: written under a temporary name, checksummed, synced, renamed, directory synced.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include <libraft/error.hpp>
#include <libraft/state_machine.hpp>
#include "protocol/message.hpp"
#include "storage/file_system.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::storage {

/// Whether both have the same length, checksum and last entry.
bool is_same_file(const SnapshotInfo& a, const SnapshotInfo& b);

/// The files of one group. A file is libraft's head (SnapshotMeta and meta records), the machine's
/// bytes, and a trailing checksum; `SnapshotInfo` counts and sums all of it. Methods may block and
/// run on worker threads; one thread at a time, except read_at() and the reading of Contents.
class SnapshotFiles {
 public:
  class Writer;
  class Contents;

  SnapshotFiles(FileSystem& files, GroupId group) : files_(files), group_(group) {}

  /// The machine keeps its state on this disk. A restore then writes a received snapshot once more,
  /// and own files are for other nodes only: neither may take the log's space.
  void set_state_on_disk() { is_state_on_disk_ = true; }

  /// States are compared, so receive() sets StateMark::copy first.
  void set_marks_copies() { marks_copies_ = true; }

  Result<std::set<StateMark>> marks() const;
  /// Durable when it returns. May run beside the other methods.
  Result<void> set_mark(StateMark mark, bool is_set);
  std::string path_of(StateMark mark) const { return files_.path_of(mark_name(group_, mark)); }

  /// Whether a snapshot of this last entry is part of the log's history.
  using Predicate = std::function<bool(EntryId)>;

  /// The newest complete snapshot that belongs to the log, not verified yet. A file
  /// that was received but not yet installed when the node stopped does not belong. Newest is the
  /// highest index, whatever the term. The log begins behind `base`, so that with one above 0 a
  /// snapshot must reach it. Absent: there is none. Errors: data_missing names the index that none
  /// reaches.
  Result<std::optional<EntryId>> newest(const Predicate& belongs, Index base) const;

  /// Verifies the newest() and makes its name durable, then removes all others, and temporary files
  /// that can no longer be completed: a receive above it is kept for receive(). Errors: as
  /// newest(); corrupt and newer_format name the file; then nothing was removed.
  Result<std::optional<SnapshotInfo>> recover(const Predicate& belongs, Index base = {},
                                              const util::ProgressLog& progress = {});

  /// Begins a snapshot of the own machine: the head first, then append(), then finish(). With
  /// the state on disk, the file leaves low_space_bytes free, or half of that on a short disk.
  Result<std::unique_ptr<Writer>> begin(const SnapshotMeta& meta, BytesView head_records);

  /// Writes a whole snapshot. `read` returns the machine's next bytes, and none at the end.
  Result<SnapshotMeta> write(const SnapshotMeta& meta, BytesView head_records,
                             const std::function<Result<Bytes>(std::size_t max)>& read);

  /// Gives the finished file of `meta.last` another meta, by a copy that takes its place. Errors
  /// also: storage_full if the copy would take the log's space; stopped once `owner` has expired.
  Result<SnapshotMeta> rewrite(const SnapshotMeta& meta, const std::weak_ptr<const void>& owner);

  /// Receives another node's file byte for byte, or resumes that at Writer::bytes_written(), which
  /// is the whole file if it is already complete. Partly received other files are removed.
  /// storage_full: the rest, or its restore, would leave less than low_space_bytes for the log;
  /// what was received is removed.
  Result<std::unique_ptr<Writer>> receive(const SnapshotInfo& info);
  /// Whether the disk has the space that receive() needs for all of the file.
  bool has_room_for(const SnapshotInfo& info) const;

  /// Bytes of the finished file for a peer. Empty past the end. corrupt: it does not exist any
  /// more.
  Result<Bytes> read_at(const SnapshotInfo& info, std::uint64_t offset, std::size_t max) const;

  /// Reads a finished file again, all of it. Errors name the file.
  Result<void> verify(const SnapshotInfo& info) const;

  /// A reader over the machine's bytes.
  Result<Contents> open(const SnapshotInfo& info, const util::ProgressLog& progress = {}) const;

  /// Removes every finished or partly received snapshot below `keep`.
  Result<void> remove_below(Index keep);

  /// Sets the finished snapshots up to `upto` aside as NAME.damaged. With `replaces`, those that
  /// were set aside before are removed.
  Result<void> quarantine(Index upto, bool replaces = true);

 private:
  Result<void> remove_receives_except(const std::string& kept);
  bool is_finished(const std::string& name, const SnapshotInfo& info) const;

  FileSystem& files_;
  const GroupId group_;
  bool is_state_on_disk_ = false;
  bool marks_copies_ = false;
};

/// A snapshot being written from this node's machine or received from the leader. Without a
/// successful finish() the destructor removes the machine's file. A partly received one is kept,
/// unless the disk was full.
class SnapshotFiles::Writer {
 public:
  /// The file and its final name. `announced`: it comes from another node.
  struct Target {
    std::string temporary;
    std::string name;
    SnapshotMeta meta;
    std::optional<SnapshotInfo> announced;
    std::uint64_t spared_bytes;  ///< With less free space, the write ends with storage_full.
  };

  /// Continues behind the `bytes` in the temporary file. Without a `file`, the finished one exists
  /// and was verified. Only SnapshotFiles makes writers.
  Writer(FileSystem& files, std::unique_ptr<FileSystem::Writer> file, Target target,
         std::uint64_t bytes);
  ~Writer();
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  /// The next bytes. Errors: storage_full and storage_failed end this writer; corrupt: more than
  /// was announced.
  Result<void> append(BytesView bytes);
  /// See FileSystem::Writer::set_paced().
  void set_paced(bool is_paced) {
    if (file_) file_->set_paced(is_paced);
  }

  /// Completes the file, verifies and syncs it, and gives it its final name. Errors: as append();
  /// corrupt: the received file is not the announced one, and was removed.
  Result<SnapshotInfo> finish();

  /// The size of the file so far, head included: the offset at which a transfer continues.
  std::uint64_t bytes_written() const { return bytes_; }

 private:
  Result<SnapshotInfo> complete();
  Result<SnapshotInfo> verify_received();
  Result<void> write(BytesView bytes);
  Result<void> give_up(Error error);

  FileSystem& files_;
  std::unique_ptr<FileSystem::Writer> file_;
  const Target target_;

  std::uint64_t bytes_;
  std::uint32_t crc_ = 0;  ///< Of a machine's file; a received one is summed at its end.
  bool failed_ = false;    ///< An append was written in part, so none may follow.
  bool finished_ = false;
};

/// The machine's part of a finished file, read from front to back by one thread at a time, also
/// while other files change.
class SnapshotFiles::Contents final : public SnapshotReader {
 public:
  Contents(const FileSystem& files, std::string name, SnapshotHead head,
           util::ProgressLog progress = {});

  const SnapshotMeta& meta() const { return head_.meta; }
  /// As begin() got them.
  BytesView head_records() const { return head_.records; }
  /// The machine's bytes that were not yet read.
  std::uint64_t remaining() const { return head_.machine_end - offset_; }

  /// The last bytes come only if the checksum of the whole file is right; else `corrupt`.
  Result<Bytes> read(std::size_t max) override;

 private:
  Result<void> add_to_sum(BytesView bytes);

  const FileSystem* files_;
  std::string name_;
  SnapshotHead head_;
  util::ProgressLog progress_;
  std::uint64_t offset_;
  std::uint32_t crc_ = 0;  ///< Of all before `offset_`, once the reading has begun.
};

}  // namespace raft::storage
