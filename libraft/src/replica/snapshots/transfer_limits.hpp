// Chunk sizes and time limits of snapshot transfers.
#pragma once

#include <algorithm>
#include <cstdint>

#include <libraft/options.hpp>
#include "protocol/limits.hpp"
#include "replica/peer_window.hpp"
#include "replica/tuned_options.hpp"

namespace raft::replica {

/// The largest chunk that a leader sends, whatever the request asks for.
inline constexpr std::uint32_t chunk_bytes_max = std::uint32_t{1} << 20;

/// What all groups together may have asked of one peer and not written yet. The answers wait in the
/// peer's send queue, and the connection closes if that overflows.
inline constexpr std::uint64_t peer_window_bytes = send_queue_bytes_max / 2;

/// What a transfer asks for at a time while others fill that window. So it never waits for another
/// group, and its sender keeps the file.
inline constexpr std::uint32_t trickle_bytes = std::uint32_t{8} << 10;

struct TransferLimits {
  std::uint32_t chunk_bytes;
  PeerWindow::Range window;  ///< What a transfer may have asked for and not written yet.
  Duration retry;
  Duration patience;  ///< The receiver's; the sender has twice as much.
};

inline TransferLimits transfer_limits(const TunedOptions& options) {
  const core::Tuning& tuning = options.tuning;
  TransferLimits transfer;
  transfer.chunk_bytes = static_cast<std::uint32_t>(
      std::clamp<std::size_t>(tuning.snapshot_chunk_bytes, 1, chunk_bytes_max));
  constexpr std::size_t grown_window_bytes = std::size_t{16} << 20;
  const std::uint64_t window = std::max<std::uint64_t>(
      tuning.snapshot_window_bytes.value_or(grown_window_bytes), transfer.chunk_bytes);
  const std::uint64_t first = std::min(4 * transfer.chunk_bytes, chunk_bytes_max);
  transfer.window = {tuning.snapshot_window_bytes ? window : first, window};
  transfer.retry = options.tuning.snapshot_retry;
  transfer.patience = options.tuning.snapshot_patience;
  return transfer;
}

}  // namespace raft::replica
