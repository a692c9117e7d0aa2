// Decides when the store's files are rewritten to free disk space.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include <libraft/types.hpp>

namespace kv {

/// The time between two calls of DeadSpace::look().
inline constexpr raft::Duration space_interval = std::chrono::seconds(1);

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

}  // namespace kv
