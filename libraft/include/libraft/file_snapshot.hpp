// Snapshots of a state machine whose state is a file or a folder. Reading and restoring hold only
// one slice of the data in memory at a time. The holes of a sparse file are sent and restored as
// zeros, so it takes its full size in a snapshot and on the disk that restores it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <libraft/error.hpp>
#include <libraft/state_machine.hpp>

namespace raft {

/// Whether a snapshot reader removes its files when it is destroyed, even after an error.
enum class AfterReading : std::uint8_t { keep, remove };

/// Returns a reader of a file, for use in capture(). The file, such as a database's backup, must
/// not change any more. Several readers may exist at once, so with AfterReading::remove each file
/// needs a unique name.
///
/// Errors are returned by read() and name the file: those of storage_error(), invalid_argument if
/// it is not a regular file, and conflict if its size has changed.
std::unique_ptr<SnapshotReader> snapshot_of_file(std::string path, AfterReading after);

/// Like snapshot_of_file(), for a whole folder tree such as a checkpoint. The snapshot's bytes
/// depend only on file names and contents; times, owners and permissions are left out. A symbolic
/// link or a special file in the folder causes invalid_argument.
std::unique_ptr<SnapshotReader> snapshot_of_folder(std::string path, AfterReading after);

/// Returns a reader whose read() fails with `error`. Return it from a capture() that has failed,
/// for example on a full disk. libraft then tries again later, whereas an exception from capture()
/// stops the replica.
std::unique_ptr<SnapshotReader> failed_snapshot(Error error);

/// Writes a snapshot to the file `path`, for use in restore(). It writes `path` + ".part" first,
/// and then moves that file as replace_path() does. Only the file's owner may read it. An error
/// before the move leaves `path` as it was, and removes the partial copy. Errors: the reader's, and
/// those of storage_error().
///
/// If `path` is a symbolic link, the link is kept. The copy is written beside the link's target,
/// and replaces the target.
Result<void> restore_file(SnapshotReader& snapshot, const std::string& path);

/// Like restore_file(), for a snapshot from snapshot_of_folder(). Further errors: corrupt,
/// newer_format.
Result<void> restore_folder(SnapshotReader& snapshot, const std::string& path);

/// Atomically replaces `to` with the file or folder `from`, and removes the old content. After a
/// power cut during the call, `to` has either all of the old content or all of the new, and the
/// other version may remain at `from`. Once the call has succeeded, the new content is durable.
///
/// Both paths must be on one file system, which must support RENAME_EXCHANGE to replace a folder.
/// Symbolic links are followed and kept. A mount point cannot be replaced: use a folder in it.
/// Errors: those of storage_error().
Result<void> replace_path(const std::string& from, const std::string& to);

}  // namespace raft
