// One thread per node writes for all groups: what is queued, in one batch with one sync.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "storage/disk_space.hpp"
#include "storage/kv_engine.hpp"
#include "util/unique_function.hpp"

namespace raft::storage {

/// The result of a write.
struct Written {
  Result<void> result;
  Duration took{0};      ///< From the first try on, waiting for space included.
  std::size_t jobs = 0;  ///< How many were written together.
};

/// Most users should leave this alone; small disks need smaller numbers.
struct StorageThreadOptions {
  /// Below this many free bytes there is a shortage(), so that clients are refused before writes
  /// fail.
  std::uint64_t low_bytes = low_space_bytes;
  /// The size of the file `reserve`, which is deleted when a write finds no space. 0: no reserve.
  std::uint64_t reserve_bytes = std::uint64_t{64} << 20;
  /// A write takes no further batch once it has more bytes than this: the engine copies them all.
  std::size_t write_bytes = std::size_t{4} << 20;
  /// How long a write that found no space waits before the next try.
  Duration retry_after = std::chrono::milliseconds(250);
  /// The folders of stores. `low_bytes` holds for them too, and on another disk each has a reserve.
  std::vector<std::string> store_folders{};
};

class StorageThread {
 public:
  using Done = util::UniqueFunction<void(const Written&)>;

  /// `folder`: where the engine writes. Its free space is checked, and the reserve is in it.
  StorageThread(KvEngine& engine, std::string folder, StorageThreadOptions options = {});
  /// Writes the queue, then joins.
  ~StorageThread();
  /// From now on a batch that finds no space fails with storage_full, and so do all behind it. Any
  /// thread.
  void wait_no_more();

  /// Queues a batch, from any thread. `done` runs on the storage thread, in the order of the
  /// submissions. On storage_full the queue pauses: the same batch is tried again once there is
  /// space, and `done` comes then. Any other error is final: this batch and all later ones get it.
  /// An empty batch without `sync` writes nothing, but `done` keeps its place in the order.
  void submit(KvBatch batch, bool sync, Done done);

  /// A write of a store has found no space, so the reserves are given up within a second. Any
  /// thread; cheap.
  void store_is_full();

  /// Why writes wait, or which disk is short of space. Absent: no shortage. Any thread; cheap while
  /// it is absent.
  std::optional<Error> shortage() const;
  /// Of the log's disk, as of about a second ago. At a quota, the space is short until twice the
  /// reserve fits. Any thread.
  Space space() const;
  /// The same, but of the fullest disk of the log and the stores.
  std::uint64_t least_free_bytes() const;
  /// A write has found no space, and later ones wait behind it. Any thread; cheap.
  bool waits_for_space() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace raft::storage
