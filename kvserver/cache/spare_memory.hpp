// Decides when the heap of an in-memory store is repacked and trimmed.
#pragma once

#include <cstdint>
#include <optional>

#include "kvserver/store/store.hpp"

namespace kv {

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

}  // namespace kv
