// The cache's background tasks. Every node:
// - tells the eviction policy, through the Raft log, which keys clients have read;
// - frees the disk space and memory of deleted keys;
// - detects when it is cut off from the cluster.
// The leader also proposes the log entries that expire keys and set the data size limit.
#pragma once

#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "kvserver/cache/cache.hpp"

namespace kv {

/// Detects that the store's files are mostly garbage, by sampling the live data size every second.
class DeadSpace {
 public:
  /// `stored` is the size of the files at startup.
  explicit DeadSpace(std::uint64_t stored) : peak_(stored) {}

  /// Records a data size observed between two calls of look(), so that a brief peak is not missed.
  void note_peak(std::uint64_t bytes) { peak_ = std::max(peak_, bytes); }
  /// Records that a rewrite is running. A rewrite takes disk space itself, so look() acts on a
  /// shortage only if it outlasts the rewrite.
  void note_rewrite() { since_rewrite_ = raft::Duration{0}; }
  /// Records that the disk is not short, so that the next shortage is a new one. This counts during
  /// a rewrite too, because clients may fill the space that its first steps have freed.
  void note_space() { has_rewritten_for_shortage_ = false; }
  /// Returns true if the store's files should be rewritten now. `bytes` is the live data size.
  /// `is_short` means that disk space is low, which justifies a rewrite even if most of the data is
  /// live. `sync_time` is how long the log's writes take, which delays news about the disk space.
  bool look(std::uint64_t bytes, bool is_short = false, raft::Duration sync_time = {});

 private:
  std::uint64_t peak_;  // The peak data size since the files were last rewritten.
  std::uint64_t last_ = 0;
  unsigned looks_dead_ = 0;  // How many consecutive look() calls found a rewrite worthwhile.
  std::optional<raft::Duration> since_rewrite_;  // Since a rewrite was last known to be running.
  bool has_rewritten_for_shortage_ = false;
};

/// Keeps the process's memory close to the data size of an in-memory store by reducing heap
/// fragmentation. Freed records leave gaps that larger values cannot reuse and that the allocator
/// does not return to the OS.
class SpareMemory {
 public:
  enum class Next : std::uint8_t {
    rest,   ///< Nothing is to be done now.
    go_on,  ///< A pass of Store::repack() is under way.
    trim,   ///< Call trim_heap() before the next step. Never with jemalloc.
  };

  /// Records are repacked only if the process's memory exceeds the data size by more than
  /// `allowance` bytes.
  explicit SpareMemory(Store& store, std::uint64_t allowance = std::uint64_t{160} << 20)
      : store_(store), allowance_(allowance) {}

  /// Returns the spare memory: resident memory minus mapped files and the data size. 0 if unknown.
  std::uint64_t measure() const;
  /// Runs one step of heap defragmentation, which takes less than a millisecond. Call it on the
  /// thread that applies log entries.
  Next step();

 private:
  Next step_with_jemalloc();
  Next step_with_glibc();
  std::uint64_t margin() const;
  void note_spare(std::uint64_t bytes);
  void begin_pass_unless_futile();
  bool has_data_shrunk();
  Next repack();

  Store& store_;
  const std::uint64_t allowance_;
  // The lowest result of measure() since the heap was last trimmed. Unset right after trimming.
  std::optional<std::uint64_t> lowest_ = 0;
  std::optional<Bytes> cursor_;  // Where the current Store::repack() pass resumes.
  std::uint64_t moved_ = 0;      // The bytes that were repacked since the last trim.
  // The baseline for detecting a change in spare memory. A measurement that differs from it by
  // margin() or more becomes the new baseline, and `passes_` is reset.
  std::uint64_t settled_ = 0;
  // The number of repacking passes started since `settled_` last changed.
  unsigned passes_ = 0;
  std::uint64_t data_peak_ = 0;  // The peak data size since has_data_shrunk() last returned true.
};

/// Runs the cache's background tasks. Use it only on the backend's executor, and stop that executor
/// before destroying this object.
class Housekeeper {
 public:
  /// `cache` must outlive this object. `stored_bytes` is the total size of the store and snapshot
  /// files. `warn` takes a line for the log.
  Housekeeper(Cache& cache, std::uint64_t stored_bytes,
              std::function<void(const std::string&)> warn = {});

  void start();
  void stop() { has_stopped_ = true; }

 private:
  boost::asio::awaitable<void> tick();
  boost::asio::awaitable<void> propose_marks();
  boost::asio::awaitable<void> reclaim_space();
  boost::asio::awaitable<void> watch_space();
  boost::asio::awaitable<void> reclaim_memory();
  boost::asio::awaitable<void> watch_contact();
  void warn_of_excess(const State& state) const;
  bool is_short() const;
  bool needs_space(std::uint64_t live_bytes) const;
  boost::asio::awaitable<void> rest(raft::Duration pause);

  Cache& cache_;
  Backend& backend_;
  DeadSpace dead_space_;
  const std::function<void(const std::string&)> warn_;
  bool has_stopped_ = false;
};

}  // namespace kv
