// The window of snapshot bytes that may be in flight from one peer, for all groups together.
#pragma once

#include <algorithm>
#include <cstdint>

#include <libraft/types.hpp>

namespace raft::replica {

/// Judges by the time from the request of a chunk until it is written, as TCP Vegas does. While
/// chunks take about as long as the quickest one, the window doubles in each round trip. Once they
/// queue, on the link or at a disk, it halves. In between it has 1.5 to 3 round trips of bytes.
class PeerWindow {
 public:
  /// The limits of the transfer that a chunk belongs to.
  struct Range {
    std::uint64_t bytes_min;
    std::uint64_t bytes_max;
  };

  /// Each transfer may use its `bytes_min` also if this is less.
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

  /// Requests are about to be repeated. The peer may still answer the earlier ones as well.
  void stalled() { bytes_ = 0; }

 private:
  std::uint64_t bytes_ = 0;
  Duration quickest_ = Duration::max();
};

}  // namespace raft::replica
