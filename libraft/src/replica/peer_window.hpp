// The window of snapshot bytes that may be in flight from one peer, for all groups together.
#pragma once

#include <algorithm>
#include <cstdint>

#include <libraft/types.hpp>

namespace raft::replica {

/// Adapts the window size to chunk latency, as TCP Vegas does. The latency is the time from
/// requesting a chunk to having written it. Over one round trip, the window:
/// - doubles if the latency is at most 1.5 times the lowest seen;
/// - halves if it is over 3 times the lowest, a sign that chunks queue on the link or at a disk.
class PeerWindow {
 public:
  /// The minimum and maximum window size for one transfer.
  struct Range {
    std::uint64_t bytes_min;
    std::uint64_t bytes_max;
  };

  /// Returns the limit on snapshot bytes in flight from this peer, for all transfers together. A
  /// transfer with less than Range::bytes_min in flight may request more despite this limit.
  std::uint64_t bytes() const { return bytes_; }

  void written(std::uint64_t chunk_bytes, Duration took, const Range& range) {
    quickest_ = std::min(quickest_, took);
    if (2 * took <= 3 * quickest_) {
      bytes_ = std::min(std::max(bytes_, range.bytes_min) + chunk_bytes, range.bytes_max);
    } else if (took > 3 * quickest_) {
      // Shrink gradually, so that this node keeps requesting chunks. After a sudden halving, it
      // could request nothing until half of the bytes in flight had arrived. The sender aborts a
      // transfer whose requests stop.
      bytes_ -= std::min(bytes_, chunk_bytes / 2);
    }
  }

  /// Resets the window to zero when a transfer stalls. The peer may still answer the outstanding
  /// requests, so resending a whole window of them could double the data in flight.
  void stalled() { bytes_ = 0; }

 private:
  std::uint64_t bytes_ = 0;
  Duration quickest_ = Duration::max();
};

}  // namespace raft::replica
