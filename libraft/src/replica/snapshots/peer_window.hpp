// The window of snapshot bytes that may be in flight from one peer, for all groups together.
#pragma once

#include <algorithm>
#include <cstdint>

#include <libraft/types.hpp>

namespace raft::replica {

/// Adapts the window to the latency from a chunk's request until it is written, as TCP Vegas does.
/// While the latency is at most 1.5 times the lowest one seen, the window doubles in each round
/// trip. Above 3 times the lowest, chunks are queueing on the link or at a disk, and the window
/// halves.
class PeerWindow {
 public:
  /// The limits of the transfer that a chunk belongs to.
  struct Range {
    std::uint64_t bytes_min;
    std::uint64_t bytes_max;
  };

  /// The size of the window. A transfer may always use its `bytes_min`, even if that is larger.
  std::uint64_t bytes() const { return bytes_; }

  void written(std::uint64_t chunk_bytes, Duration took, const Range& range) {
    quickest_ = std::min(quickest_, took);
    if (2 * took <= 3 * quickest_) {
      bytes_ = std::min(std::max(bytes_, range.bytes_min) + chunk_bytes, range.bytes_max);
    } else if (took > 3 * quickest_) {
      // The window shrinks only by half a chunk, because the sender gives the transfer up if the
      // requests stop.
      bytes_ -= std::min(bytes_, chunk_bytes / 2);
    }
  }

  /// Closes the window before requests are repeated, since the peer may still answer the old ones.
  void stalled() { bytes_ = 0; }

 private:
  std::uint64_t bytes_ = 0;
  Duration quickest_ = Duration::max();
};

}  // namespace raft::replica
