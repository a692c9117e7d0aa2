// Whether a body or a reply moves fast enough.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace kv {

/// Each period of grace needs its own minimum of bytes. Earlier ones do not count: a body but for
/// its last bytes, sent at once, would earn a quarter of an hour of silence.
class Pace {
 public:
  using Clock = std::chrono::steady_clock;

  Pace(std::uint64_t bytes_per_second_min, Clock::duration grace) : grace_(grace) {
    const auto milliseconds = static_cast<std::uint64_t>(grace / std::chrono::milliseconds(1));
    demanded_ = std::max<std::uint64_t>(bytes_per_second_min * milliseconds / 1000, 1);
  }

  /// `moved`: all bytes so far, here and in is_slow().
  void begin(Clock::time_point now, std::uint64_t moved) {
    since_ = now;
    moved_before_ = moved;
  }

  /// Begins the next period if enough has moved. That may take so many `periods`.
  bool is_slow(Clock::time_point now, std::uint64_t moved, int periods = 1) {
    if (moved - moved_before_ >= demanded_) begin(now, moved);
    return now - since_ > periods * grace_;
  }

 private:
  Clock::duration grace_;
  std::uint64_t demanded_;
  Clock::time_point since_;
  std::uint64_t moved_before_ = 0;
};

}  // namespace kv
