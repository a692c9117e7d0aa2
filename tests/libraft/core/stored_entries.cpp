#include "tests/libraft/core/stored_entries.hpp"

namespace raft::test {

void StoredEntries::write(const PersistWork& work, Done) {
  if (work.base) entries_.clear();
  if (work.entries.empty()) return;
  entries_.erase(entries_.lower_bound(work.entries.front()->index), entries_.end());
  for (const EntryPtr& entry : work.entries) entries_[entry->index] = entry;
}

void StoredEntries::compact(const SnapshotMeta& base, Done) {
  entries_.erase(entries_.begin(), entries_.upper_bound(base.last.index));
}

Result<std::vector<EntryPtr>> StoredEntries::read(Index first, Index last,
                                                  std::size_t bytes_max) const {
  std::vector<EntryPtr> found;
  std::size_t bytes = 0;
  for (auto at = entries_.find(first); at != entries_.end() && at->first <= last; ++at) {
    bytes += size_of(*at->second);
    if (bytes > bytes_max && !found.empty()) break;
    found.push_back(at->second);
  }
  return found;
}

EntryPtr StoredEntries::at(Index index) const {
  const auto found = entries_.find(index);
  return found == entries_.end() ? nullptr : found->second;
}

RecoveredLog StoredEntries::recover(const sim::DiskView& disk) const {
  RecoveredLog log;
  log.hard_state = disk.hard_state();
  log.base = disk.base();
  log.last = disk.last().index;
  log.last_time = log.base.time;
  for (const auto& [index, entry] : entries_) {
    if (index > log.last) break;
    if (log.term_runs.empty() || log.term_runs.back().term != entry->term) {
      log.term_runs.push_back({index, entry->term});
    }
    if (const MembershipPtr* set = entry->membership()) log.memberships.push_back({index, *set});
    log.last_time = entry->time;
  }
  return log;
}

}  // namespace raft::test
