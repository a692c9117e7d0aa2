// Frees the space of erased keys while a map's disk is short. No write may follow the erasures on
// such a disk, so RocksDB itself would never flush or merge them.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <thread>

#include "util/mutex.hpp"

namespace raft::storage {

class MapDatabase;

/// Has a thread only while the disk is short. Its calls are for the map's writer.
class SpaceReclaimer {
 public:
  /// An earlier process may have erased keys, so this already compacts if the disk is short.
  explicit SpaceReclaimer(MapDatabase& database);
  ~SpaceReclaimer();
  SpaceReclaimer(const SpaceReclaimer&) = delete;
  SpaceReclaimer& operator=(const SpaceReclaimer&) = delete;

  /// Follows each commit, also one that has failed.
  void committed(std::uint64_t erased_keys);

 private:
  using Clock = std::chrono::steady_clock;

  void run();
  /// False: the map closes.
  bool pause(Clock::duration duration) RAFT_EXCLUDES(mutex_);

  MapDatabase& database_;
  std::atomic<std::uint64_t> erased_{1};  // Since the last compaction began.
  std::atomic<bool> is_running_{false};
  util::Mutex mutex_;
  util::Condition closing_;
  bool is_closing_ RAFT_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace raft::storage
