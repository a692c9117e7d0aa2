// A group's share of its node's disk: how long its log may be, and what it may write to shorten it.
#pragma once

#include <cstdint>
#include <optional>

#include "replica/ports.hpp"

namespace raft::replica {

/// The room for a node's logs is their present size plus the bytes that can be written before the
/// disk is short of space. Once the logs exceed half of that room, each log is limited to an equal
/// share of that half.
class DiskShare {
 public:
  DiskShare(const Storage& storage, Driver& driver) : storage_(storage), driver_(driver) {}

  /// Must be called periodically. `is_writing` says that the write which begin_write() last allowed
  /// is still running.
  void update(std::uint64_t log_bytes, bool is_writing, Instant now);
  /// Returns the size to which this log should be compacted, if it exceeds its share.
  std::optional<std::uint64_t> log_target() const;
  bool is_disk_short() const { return storage_.space().is_short(); }

  /// Reserves space for an early snapshot or flush of `least` to `most` bytes. Returns the reserved
  /// size, or nothing if the write must wait.
  std::optional<std::uint64_t> begin_write(std::uint64_t least, std::uint64_t most, Instant now);
  /// Shrinks the reservation to the size that the finished write has.
  void wrote(std::uint64_t bytes);

  /// Whether no space is reserved and the log is within its share.
  bool is_idle() const { return write_.bytes() == 0 && !log_target(); }
  /// Takes this group out of the node's budgets until the next update().
  void release();

 private:
  const Storage& storage_;
  Driver& driver_;

  Budget::Claim log_;
  Budget::Claim write_;  ///< The reservation. It lasts until Storage::space() shows the write.
  Instant written_at_{};
  Duration pause_{};  ///< The pause after a write. It grows while writes do not help.
  bool was_short_ = false;
};

}  // namespace raft::replica
