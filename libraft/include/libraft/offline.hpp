// What can be done with a node's data directory, or with a backup, while no node runs on it. All
// functions block.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <libraft/abi.hpp>
#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

namespace raft {

/// Who keeps the state of the groups' machines: libraft has snapshots of volatile ones only.
enum class MachineKind : std::uint8_t { is_volatile, is_durable };

/// A snapshot or a backup, whose checksum is right.
struct SnapshotFile {
  std::string path{};
  EntryId last{};  ///< The last entry that it covers.
  std::uint64_t bytes = 0;
  ClusterVersion version{};  ///< In force at `last`.
};

/// What a data directory holds of one group.
struct GroupFiles {
  Term term{};
  NodeId vote{};   ///< 0: none in this term.
  Index commit{};  ///< What is known to be committed; more may be.
  Index first{};   ///< Of the entries in the log; above `last` if there is none.
  Index last{};
  /// As they were set, the newest last. Those before the log's beginning are forgotten but for one.
  std::vector<LoggedMembership> memberships{};
  std::vector<SnapshotFile> snapshots{};
  Term last_term{};  ///< Of the entry at `last`; see recover().
  /// Why another survivor with the same log is the better choice for recover(); empty: none is.
  std::string doubt{};
};

struct LIBRAFT_STD_ABI Inspection {
  std::optional<NodeIdentity> identity{};  ///< Without an address. Absent: lost or damaged.
  std::map<GroupId, GroupFiles> groups{};
  /// What is wrong, a sentence each. None: a node starts from this directory without the help of
  /// others, as far as libraft's own files go.
  std::vector<std::string> findings{};
  bool needs_conversion = false;  ///< The log is of release aa8bf2e; the next start converts it.
};

/// Reads and verifies everything, and goes on behind what is damaged. Changes nothing on disk.
/// Errors: busy, naming the process that uses the directory; data_missing: there is none.
Result<Inspection> inspect(const std::string& directory, MachineKind machine);
/// For people: several lines, each with a newline.
std::string to_string(const Inspection&);

/// Founds a new cluster of this one node, with all that its directory holds: the last resort when a
/// majority of the old cluster is lost for good. The node begins with the next start, and others
/// join it with empty directories; members of the old cluster are refused.
///
/// Entries that the node has but does not know to be committed are kept: some may have been
/// acknowledged to clients. What was acknowledged and has not reached this node is lost. So
/// choose the survivor with the highest GroupFiles::last_term, and of those the highest `last`. Of
/// equal ones, take one without a GroupFiles::doubt. The choice settles a split. A group whose
/// state is out of service, or from which another was recovered, does not start afterwards and is
/// to be erased; if all groups are so, the call fails.
///
/// The lost nodes may have given out indexes after the survivor's last one. So the next start of
/// each group applies the whole log, writes a snapshot, and skips indexes as Founding::backup does.
/// The disk needs room for that snapshot.
///
/// One write decides: after a crash the node belongs to the old cluster or to the new one, and the
/// call may be repeated. A lost identity is made anew from the log, which must name `node`. Errors:
/// as inspect(); id_taken: the directory belongs to another node; conflict: no membership names it,
/// or it needs conversion; what inspect() finds wrong beside the identity; newer_format,
/// storage_full, storage_failed.
Result<ClusterId> recover(const std::string& directory, NodeId node, MachineKind machine);

/// A cluster that begins with a backup, or after recover(), skips at least so many indexes. It
/// continues at the time of day in microseconds, rounded up to a multiple of this number. So two
/// clusters that begin on one state must begin 1.05 s apart.
inline constexpr std::uint64_t skipped_indexes_min = std::uint64_t{1} << 20;

/// Verifies a file with the bytes of Group::async_backup(). Errors: data_missing: there is none;
/// corrupt: it is no backup, or not all of one; newer_format, storage_failed.
Result<SnapshotFile> verify_backup(const std::string& path);

}  // namespace raft
