// The entries on the disk of a node under test.
#pragma once

#include <map>
#include <vector>

#include "replica/ports.hpp"
#include "sim/checkers/disk_view.hpp"

namespace raft::test {

/// What confirmed batches have left of the log. A sim::DiskView of the same batches stands beside
/// it: it knows everything else that is on the disk, and checks it.
class StoredEntries final : public replica::Storage {
 public:
  void write(const PersistWork& work, Done = {}) override;
  void compact(const SnapshotMeta& base, Done = {}) override;
  /// About `bytes_max` bytes but at least one entry; none if `first` is gone.
  Result<std::vector<EntryPtr>> read(Index first, Index last, std::size_t bytes_max) const override;
  std::optional<Error> shortage() const override { return std::nullopt; }

  /// Null if it is not here.
  EntryPtr at(Index index) const;
  /// What a start reads from that disk.
  RecoveredLog recover(const sim::DiskView& disk) const;

 private:
  std::map<Index, EntryPtr> entries_;
};

}  // namespace raft::test
