// The format of snapshot files: a head and a trailer around the machine's bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <libraft/error.hpp>
#include "protocol/message.hpp"
#include "storage/file_system.hpp"
#include "util/progress_log.hpp"

namespace raft::storage {

/// A file's head and where the machine's bytes are.
struct SnapshotHead {
  SnapshotMeta meta;
  Bytes records;                    ///< libraft's own state, as begin() got it.
  std::uint64_t machine_begin = 0;  ///< Offsets in the file.
  std::uint64_t machine_end = 0;
};

Bytes encode_snapshot_head(const SnapshotMeta& meta, BytesView records);

/// The last bytes of a file; `crc`: CRC32C of all bytes before them.
Bytes encode_snapshot_trailer(std::uint32_t crc);

/// Errors, naming the file: corrupt, newer_format.
Result<SnapshotHead> read_snapshot_head(const FileSystem& files, const std::string& name);

/// Whether the file begins as every snapshot does. It may be damaged all the same.
Result<bool> begins_like_snapshot(const FileSystem& files, const std::string& name);

/// Reads the whole file and checks its trailer and its head. Errors as above.
Result<SnapshotInfo> verify_snapshot(const FileSystem& files, const std::string& name,
                                     const util::ProgressLog& progress = {});

/// The names of a group's files. Numbers have a fixed width, so that names sort by index.
std::string snapshot_name(GroupId group, EntryId last);
std::string begun_name(GroupId group, EntryId last);
std::string received_name(GroupId group, const SnapshotInfo& info);

/// What is known about a replica's state. Each is an empty file beside the snapshots.
enum class StateMark : std::uint8_t {
  copy,       ///< It came from a peer, and no comparison has confirmed it.
  split,      ///< Replicas differ, and it is open which is right.
  differs,    ///< It is wrong.
  retired,    ///< Another group was founded on it.
  replaced,   ///< It has made way for a snapshot, in the present split or while it differs.
  recovered,  ///< A new cluster continues it, and has yet to skip the indexes of the lost nodes.
};
inline constexpr StateMark state_marks[] = {StateMark::copy,     StateMark::split,
                                            StateMark::differs,  StateMark::retired,
                                            StateMark::replaced, StateMark::recovered};
std::string mark_name(GroupId group, StateMark mark);
/// Absent: not the name of a mark.
std::optional<GroupId> group_of_mark(const std::string& name);

/// The parts of a snapshot file's name.
struct SnapshotName {
  enum class Kind : std::uint8_t { complete, begun, received };

  Kind kind = Kind::complete;
  GroupId group;
  EntryId last;
};

/// Absent: not a snapshot file.
std::optional<SnapshotName> parse_snapshot_name(const std::string& name);
/// Absent: not a snapshot file of this group.
std::optional<SnapshotName> parse_snapshot_name(const std::string& name, GroupId group);

}  // namespace raft::storage
