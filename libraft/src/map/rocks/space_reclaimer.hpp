// Frees the space of erased keys while a map's disk is short. No write may follow the erasures on
// such a disk, so RocksDB itself would never flush or merge them.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "map/rocks/map_database.hpp"

namespace raft::storage {

/// Runs as a chore of the maps' pool. So it needs no thread, and only one map compacts at a time.
class SpaceReclaimer {
 public:
  explicit SpaceReclaimer(MapDatabase& database);
  ~SpaceReclaimer();
  SpaceReclaimer(const SpaceReclaimer&) = delete;
  SpaceReclaimer& operator=(const SpaceReclaimer&) = delete;

 private:
  using Clock = std::chrono::steady_clock;

  /// Returns whether its compaction is running.
  bool look();
  bool is_at_quota(const MapDatabase::Usage& usage);
  bool is_due(const MapDatabase::Usage& usage) const;

  MapDatabase& database_;

  int compactions_ = 0;                     // In the present shortage.
  std::optional<Clock::time_point> begun_;  // Set while one of them is running.
  Clock::time_point ended_;
  Clock::duration took_{};

  std::uint64_t written_bytes_ = 0;  // At the previous look.
  // The last probe for a quota.
  std::uint64_t probed_bytes_ = 0;
  std::uint64_t probed_erased_ = 0;
  bool was_refused_ = false;
};

}  // namespace raft::storage
