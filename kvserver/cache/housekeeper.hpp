// The cache's background tasks. Each node reports in the log which keys were read on it, frees the
// disk space and memory of deleted keys, and notices when it is cut off. The leader also proposes
// the entries that expire keys and set the data limit.
#pragma once

#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <cstdint>
#include <optional>

#include "kvserver/cache/cache.hpp"

namespace kv {

/// Detects that the store's files are mostly garbage, by sampling the live data size every second.
class DeadSpace {
 public:
  /// `stored` is the size of the files at startup.
  explicit DeadSpace(std::uint64_t stored) : peak_(stored) {}

  /// Records a size that the data has reached since the last call of look().
  void note_peak(std::uint64_t bytes) { peak_ = std::max(peak_, bytes); }
  /// Takes the live data size, and returns true if the files should be rewritten now. If the disk
  /// `is_short` of space, that is worthwhile even when most of the data is live.
  bool look(std::uint64_t bytes, bool is_short = false);

 private:
  std::uint64_t peak_;  // The largest size since the files were last rewritten.
  std::uint64_t last_ = 0;
  unsigned looks_dead_ = 0;  // Consecutive calls of look() that found a rewrite worthwhile.
  bool was_short_ = false;
};

/// Keeps the process's memory close to the data size of an in-memory store. Freed records leave
/// gaps in the heap, which are too small for larger values and which the allocator does not
/// release.
class SpareMemory {
 public:
  enum class Next : std::uint8_t {
    rest,   ///< Nothing is to be done now.
    go_on,  ///< A pass of Store::repack() is under way.
    trim,   ///< Call trim_heap() before the next step.
  };

  /// Nothing is repacked while the process takes at most `allowance` bytes more than the data.
  explicit SpareMemory(Store& store, std::uint64_t allowance = std::uint64_t{160} << 20)
      : store_(store), allowance_(allowance), margin_(allowance / 5) {}

  /// Returns the spare memory: resident memory minus mapped files and the data size. 0 if unknown.
  std::uint64_t measure() const;
  /// Does less than a millisecond of work. Call it on the thread that applies entries.
  Next step();

 private:
  bool has_data_shrunk();
  Next repack();

  Store& store_;
  const std::uint64_t allowance_;
  const std::uint64_t margin_;  // Smaller changes of the spare memory are ignored.
  // The lowest spare memory since the last trim. Absent right after a trim.
  std::optional<std::uint64_t> lowest_ = 0;
  std::optional<Bytes> cursor_;  // Where the present pass of repacking continues.
  std::uint64_t moved_ = 0;      // The bytes that were repacked since the last trim.
  std::uint64_t settled_ = 0;    // The spare memory when it last changed by the margin.
  unsigned passes_ = 0;          // The repacking passes begun since `settled_` changed.
  std::uint64_t data_peak_ = 0;  // The largest size since has_data_shrunk() last returned true.
};

/// Used on the backend's executor only. That executor must run no handler after this is destroyed.
class Housekeeper {
 public:
  /// `cache` must outlive this. `stored_bytes` is the size of the store's and the snapshots' files.
  Housekeeper(Cache& cache, std::uint64_t stored_bytes);

  void start();
  void stop() { has_stopped_ = true; }

 private:
  boost::asio::awaitable<void> tick();
  boost::asio::awaitable<void> propose_marks();
  boost::asio::awaitable<void> reclaim_space();
  boost::asio::awaitable<void> reclaim_memory();
  boost::asio::awaitable<void> watch_contact();
  bool needs_space(std::uint64_t live_bytes) const;
  boost::asio::awaitable<void> rest(raft::Duration pause);

  Cache& cache_;
  Backend& backend_;
  DeadSpace dead_space_;
  bool has_stopped_ = false;
};

}  // namespace kv
