// Chunk sizes and time limits of snapshot transfers.
#pragma once

#include <algorithm>
#include <cstdint>

#include <libraft/options.hpp>

namespace raft::replica {

/// The largest chunk that a leader sends, whatever the request asks for.
inline constexpr std::uint32_t chunk_bytes_max = std::uint32_t{1} << 20;

struct TransferLimits {
  std::uint32_t chunk_bytes;
  std::uint64_t window_bytes;
  Duration retry;
  Duration patience;  ///< The receiver's; the sender has twice as much.
};

inline TransferLimits transfer_limits(const GroupOptions& options) {
  const Limits& limits = options.limits;
  TransferLimits transfer;
  transfer.chunk_bytes = static_cast<std::uint32_t>(
      std::clamp<std::size_t>(limits.snapshot_chunk_bytes, 1, chunk_bytes_max));
  transfer.window_bytes =
      std::max<std::uint64_t>(limits.snapshot_window_bytes, transfer.chunk_bytes);
  transfer.retry = options.timing.snapshot_retry;
  transfer.patience = options.timing.snapshot_patience;
  return transfer;
}

}  // namespace raft::replica
