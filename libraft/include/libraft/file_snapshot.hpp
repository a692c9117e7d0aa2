// Snapshots of a state machine whose state is a file or a folder. Both directions hold one slice of
// the data in memory at a time. The holes of a sparse file are sent and restored as zeros, so it
// takes its full size in a snapshot and on the disk that restores it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <libraft/error.hpp>
#include <libraft/state_machine.hpp>

namespace raft {

/// What becomes of the files when their reader is destroyed, also if it has failed.
enum class AfterReading : std::uint8_t { keep, remove };

/// For capture(): the bytes of a file that does not change any more, such as a database's backup.
/// Several readers may be alive at once, so each file to be removed needs a name of its own.
///
/// Errors are returned by read() and name the file: those of storage_error(), invalid_argument if
/// it is no regular file, and conflict if its size has changed.
std::unique_ptr<SnapshotReader> snapshot_of_file(std::string path, AfterReading after);

/// The same for a folder with all the files and folders in it, such as a checkpoint. Equal names
/// and contents give equal bytes; times, owners and permissions are left out. A symbolic link or a
/// special file in it is invalid_argument.
std::unique_ptr<SnapshotReader> snapshot_of_folder(std::string path, AfterReading after);

/// For a capture() that has failed, as on a full disk: read() returns the error. libraft tries
/// again later, whereas an exception from capture() stops the replica.
std::unique_ptr<SnapshotReader> failed_snapshot(Error error);

/// For restore(): writes a snapshot to `path` + ".part", and then moves that to `path` as
/// replace_path() does. Only this user may read the result. An error before the move leaves `path`
/// as it was, and removes the partial copy. Errors: the reader's, and those of storage_error().
///
/// If `path` is a symbolic link, it stays: the copy is written beside its target and replaces that.
Result<void> restore_file(SnapshotReader& snapshot, const std::string& path);

/// The same for a snapshot_of_folder(). Further errors: corrupt, newer_format.
Result<void> restore_folder(SnapshotReader& snapshot, const std::string& path);

/// Moves a file or folder to `to`, and removes what was there. A power cut leaves at `to` either
/// all of the old or all of the new, and after the return the new; it may leave the other one at
/// `from`. Both must be on one file system, which must support RENAME_EXCHANGE to replace a folder.
/// Symbolic links are followed and kept. A mount point cannot be replaced: use a folder in it.
/// Errors: those of storage_error().
Result<void> replace_path(const std::string& from, const std::string& to);

}  // namespace raft
