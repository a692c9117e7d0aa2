// The window of snapshot bytes that may be in flight from one peer, for all groups together.
#pragma once

#include <algorithm>
#include <cstdint>

#include <libraft/types.hpp>

namespace raft::replica {

/// Adapts the window size to chunk latency, as TCP Vegas does. The latency is the time from
/// requesting a chunk to having written it. While it is at most 1.5 times the lowest latency seen,
/// the window doubles in each round trip. Above 3 times the lowest, chunks are queueing on the link
/// or at a disk, and the window halves.
class PeerWindow {
 public:
  /// The minimum and maximum window size for one transfer.
  struct Range {
    std::uint64_t bytes_min;
    std::uint64_t bytes_max;
  };

  /// Returns the window size. A transfer may always have Range::bytes_min bytes in flight, even if
  /// the window is smaller.
  std::uint64_t bytes() const { return bytes_; }

  void written(std::uint64_t chunk_bytes, Duration took, const Range& range) {
    quickest_ = std::min(quickest_, took);
    if (2 * took <= 3 * quickest_) {
      bytes_ = std::min(std::max(bytes_, range.bytes_min) + chunk_bytes, range.bytes_max);
    } else if (took > 3 * quickest_) {
      // Shrink gradually, by half a chunk per chunk received. Halving the window at once would
      // pause this node's chunk requests, and the sender aborts a transfer whose requests stop.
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
