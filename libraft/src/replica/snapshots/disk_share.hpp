// Limits a group's disk use: the size of its log, and of the snapshots and flushes that are written
// early to compact the log.
#pragma once

#include <cstdint>
#include <optional>

#include "replica/ports.hpp"

namespace raft::replica {

/// Divides disk space among the logs of a node's groups. Together, the logs may fill half of the
/// space available to them. If they exceed this budget, each log is limited to an equal share.
///
/// Example: two logs total 6 GB, and 2 GB more can be written before the disk runs low. So 8 GB are
/// available, the budget is 4 GB, and each share is 2 GB.
class DiskShare {
 public:
  DiskShare(const Storage& storage, Driver& driver) : storage_(storage), driver_(driver) {}

  /// Records the log's current size. Call it periodically, with `is_writing` set while a snapshot
  /// or flush runs. One second after the write ends, it releases the space reserved by
  /// begin_write().
  void update(std::uint64_t log_bytes, bool is_writing, Instant now);
  /// Returns the size to which this group's log should be compacted, if the log exceeds its share
  /// of the node's disk space.
  std::optional<std::uint64_t> log_target() const;
  bool is_disk_short() const { return storage_.space().is_short(); }

  /// Reserves between `least` and `most` bytes for a snapshot or flush that runs ahead of schedule
  /// to free log space. Returns the reserved size, or nothing if the write must wait.
  std::optional<std::uint64_t> begin_write(std::uint64_t least, std::uint64_t most, Instant now);
  /// Shrinks the disk space reservation to the number of bytes actually written.
  void wrote(std::uint64_t bytes);

  /// Whether no space is reserved and the log is within its share.
  bool is_idle() const { return write_.bytes() == 0 && !log_target(); }
  /// Stops counting this group's log in the node's disk use until the next update(), and drops any
  /// reservation made by begin_write().
  void release();

 private:
  const Storage& storage_;
  Driver& driver_;

  Budget::Claim log_;
  /// The disk space reserved for a snapshot or flush. It is held for one more second after the
  /// write ends, to give Storage::space() time to reflect the written bytes.
  Budget::Claim write_;
  Instant written_at_{};
  /// The pause between early snapshots or flushes. It grows while they free too little space.
  Duration pause_{};
  bool was_short_ = false;
};

}  // namespace raft::replica
