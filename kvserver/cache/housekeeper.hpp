// What a node does for the cache without a client: it proposes which keys were read here and, as
// the leader, the entries that let keys expire and put its limit in force; it frees the disk
// space and the memory of deleted keys; and it notices when the node is cut off.
#pragma once

#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <cstdint>
#include <optional>

#include "kvserver/cache/cache.hpp"

namespace kv {

/// Says when most of the data on a disk is dead, from the size of the live data once a second.
class DeadSpace {
 public:
  /// `stored`: what the files hold at the start.
  explicit DeadSpace(std::uint64_t stored) : peak_(stored) {}

  /// The data has had this size at some time since the last look.
  void note_peak(std::uint64_t bytes) { peak_ = std::max(peak_, bytes); }
  /// True: rewrite the files now. On a disk that `is_short`, any dead space is worth it.
  bool look(std::uint64_t bytes, bool is_short = false);

 private:
  std::uint64_t peak_;  // The largest size since the files were last rewritten.
  std::uint64_t last_ = 0;
  unsigned looks_dead_ = 0;  // How many looks in a row have found most of the data dead.
  bool was_short_ = false;
};

/// Keeps the memory of the process near the size of a store in memory. Freed records leave gaps in
/// the heap, which larger values do not fit and which the allocator does not return by itself.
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

  /// The memory of the process, without mapped files, beyond the size of the data. 0 if unknown.
  std::uint64_t measure() const;
  /// Works for less than a millisecond, on the thread that applies.
  Next step();

 private:
  bool has_data_shrunk();
  Next repack();

  Store& store_;
  const std::uint64_t allowance_;
  const std::uint64_t margin_;  // A smaller change is not worth any work.
  // The least that was spare since the last trim. Absent: that trim is the last thing that
  // happened.
  std::optional<std::uint64_t> lowest_ = 0;
  std::optional<Bytes> cursor_;  // Where the present pass of repacking continues.
  std::uint64_t moved_ = 0;      // The bytes that were repacked since the last trim.
  std::uint64_t settled_ = 0;    // The spare memory when it last changed by the margin.
  unsigned passes_ = 0;          // The passes that have begun since that change.
  std::uint64_t data_peak_ = 0;  // The largest size since has_data_shrunk() last returned true.
};

/// Used on the backend's executor only, which runs no handler after this is destroyed.
class Housekeeper {
 public:
  /// The cache outlives it. `stored_bytes`: the size of the store's and the snapshots' files.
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
