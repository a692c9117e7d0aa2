// The sizes and times of replication that are the same in every program. The simulator and the
// tests vary them, so that short runs reach each limit.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

#include <libraft/types.hpp>

namespace raft::core {

struct Tuning {
  /// Of the entries in one message. At most what one frame holds.
  std::size_t append_bytes_max = std::size_t{1} << 20;
  std::size_t inflight_bytes_max = std::size_t{8} << 20;  ///< Per peer; at most 32 MiB.
  std::size_t inflight_appends_max = 256;                 ///< Messages, per peer.
  /// While a batch of entries is being written, new ones gather up to so much and are then written
  /// together. 0: each is written at once.
  std::size_t gathered_bytes_max = std::size_t{256} << 10;
  std::size_t apply_bytes_max = std::size_t{8} << 20;  ///< Handed out but not yet applied.
  std::size_t pending_reads_max = 65536;               ///< Waiting callers; beyond: `busy`.
  /// A snapshot is written, sent and received in pieces of this size; at most 1 MiB.
  std::size_t snapshot_chunk_bytes = std::size_t{256} << 10;
  /// Snapshot bytes that a follower has asked for and not yet written: at least one chunk, at most
  /// 1 GiB. Absent: a transfer's window grows up to 16 MiB, as far as the link and the disk keep
  /// up.
  std::optional<std::size_t> snapshot_window_bytes{};
  /// A follower that receives a snapshot asks again when no byte has come within this time.
  Duration snapshot_retry = std::chrono::seconds(1);
  /// A follower ends a transfer without progress for this long; the leader after twice that. At
  /// most a day.
  Duration snapshot_patience = std::chrono::seconds(30);
  /// A stop takes a snapshot only if that saves the next start so much more time than it takes.
  Duration start_saving_min = std::chrono::milliseconds(100);
};

}  // namespace raft::core
