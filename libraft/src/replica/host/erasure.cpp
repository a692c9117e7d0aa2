#include "replica/host/erasure.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "storage/keys.hpp"
#include "storage/log_store.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::replica {
namespace {

// Returns the group to which a snapshot file or marker file belongs. That includes snapshots that
// SnapshotFiles::quarantine() has renamed to NAME.damaged.
std::optional<GroupId> owner_of_file(std::string name) {
  constexpr std::string_view ending = ".damaged";
  if (name.ends_with(ending)) name.resize(name.size() - ending.size());
  const auto snapshot = storage::parse_snapshot_name(name);
  return snapshot ? snapshot->group : storage::group_of_mark(name);
}

template <class Predicate>
Result<void> remove_snapshots_if(storage::FileSystem& snapshots, Predicate is_erased) {
  const Result<std::vector<std::string>> names = snapshots.list();
  if (!names) return names.error();
  bool has_removed = false;
  for (const std::string& name : *names) {
    const std::optional<GroupId> owner = owner_of_file(name);
    if (!owner || !is_erased(*owner)) continue;
    if (const Result<void> removed = snapshots.remove(name); !removed) return removed.error();
    has_removed = true;
  }
  return has_removed ? snapshots.sync_folder() : Result<void>();
}

/// Scans the group's erased key range, and returns the error if it is still corrupt. The group's
/// next start would hit the same error.
std::optional<Error> damage_left(GroupId group, const storage::KvEngine& engine) {
  const Result<void> scanned =
      engine.scan({storage::base_key(group), storage::key_behind(group, Index{~std::uint64_t{0}})},
                  [](BytesView, BytesView) { return false; });
  if (scanned || (scanned.code() != Errc::corrupt && scanned.code() != Errc::data_missing)) {
    return std::nullopt;
  }
  return scanned.error();
}

// Erases the group's log. The engine drops a corrupt table file only after a read has hit the
// corruption. Records that log compaction has deleted can still be in such a file. If the
// corruption is in those records, erasing takes two attempts:
// 1. The first attempt does not read the deleted records, so the file stays.
// 2. damage_left() scans their key range too, and hits the corruption.
// 3. The second attempt can now drop the file.
Result<void> erase_log(GroupId group, const storage::KvBatch& batch, storage::KvEngine& engine) {
  if (batch.empty()) return {};
  std::optional<Error> left;
  for (int attempt = 0; attempt < 2; ++attempt) {
    if (auto written = engine.write(batch, true); !written) {
      if (written.code() != Errc::corrupt) return written;
      left = written.error();  // A compaction hit the corruption, and stopped the engine.
      break;
    }
    left = damage_left(group, engine);
    if (!left) return {};
  }
  return Error{Errc::corrupt,
               left->detail +
                   "; the erasure cannot remove this damage: unless the disk is full, it is in a "
                   "file that all groups share, and the node must be replaced"};
}

// The log is erased before the snapshots. Otherwise a crash could leave a compacted log without its
// snapshot, and the group could not start again.
Result<void> erase_all(GroupId group, const storage::KvBatch& tombstone, storage::KvEngine& engine,
                       storage::FileSystem& snapshots, IdentityKeeper& keeper) {
  Result<void> done = erase_log(group, tombstone, engine);
  if (done) done = remove_snapshots_if(snapshots, [group](GroupId of) { return of == group; });
  if (!done || !keeper.identity()->joining.contains(group)) return done;
  return keeper.change_identity([group](storage::Identity& own) { own.joining.erase(group); });
}

}  // namespace

Result<void> erase_group(GroupId group, storage::KvEngine& engine, storage::FileSystem& snapshots,
                         IdentityKeeper& keeper) {
  storage::KvBatch batch;
  const Result<void> staged = storage::LogStore(engine, group).stage_erasure(batch);
  return staged ? erase_all(group, batch, engine, snapshots, keeper) : staged;
}

Result<void> delete_group(GroupId group, storage::KvEngine& engine, storage::FileSystem& snapshots,
                          IdentityKeeper& keeper) {
  storage::KvBatch batch;
  const Result<void> staged = storage::LogStore(engine, group).stage_deletion(batch);
  return staged ? erase_all(group, batch, engine, snapshots, keeper) : staged;
}

// Removes the leftover snapshot files of erased groups. Skips a group that this node is joining
// again, because that group may be receiving its first snapshot.
Result<void> finish_erasures(const storage::KvEngine& engine, storage::FileSystem& snapshots,
                             const storage::Identity& identity) {
  return remove_snapshots_if(snapshots, [&](GroupId group) {
    return !identity.joining.contains(group) && storage::is_erased(engine, group);
  });
}

Result<std::vector<GroupId>> stored_groups(const storage::KvEngine& engine,
                                           const storage::Identity& identity) {
  const Result<std::vector<GroupId>> logged = storage::find_groups(engine);
  if (!logged) return logged.error();
  std::set<GroupId> all(logged->begin(), logged->end());
  for (const auto& [group, seeds] : identity.joining) all.insert(group);
  std::erase_if(all, [&engine](GroupId group) { return storage::is_deleted(engine, group); });
  return std::vector(all.begin(), all.end());
}

Result<bool> is_stored(GroupId group, const storage::KvEngine& engine,
                       const storage::Identity& identity) {
  if (storage::is_deleted(engine, group)) return false;
  return identity.joining.contains(group) ? true : storage::has_log(engine, group);
}

}  // namespace raft::replica
