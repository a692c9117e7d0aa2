#include "replica/erasure.hpp"

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "storage/log_store.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::replica {
namespace {

// SnapshotFiles::quarantine() appends the ending.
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

}  // namespace

// The log goes first: a compacted log without its snapshot could not start again.
Result<void> erase_group(GroupId group, storage::KvEngine& engine, storage::FileSystem& snapshots,
                         IdentityKeeper& keeper) {
  storage::KvBatch batch;
  Result<void> done = storage::LogStore(engine, group).stage_erasure(batch);
  if (done && !batch.empty()) done = engine.write(batch, true);
  if (done) done = remove_snapshots_if(snapshots, [group](GroupId of) { return of == group; });
  if (!done || !keeper.identity()->joining.contains(group)) return done;
  return keeper.change_identity([group](storage::Identity& own) { own.joining.erase(group); });
}

// A group that is joining again may be receiving its first snapshot.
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
  return std::vector(all.begin(), all.end());
}

}  // namespace raft::replica
