// A group's share of its node's disk: how long its log may be, and what it may write to shorten it.
#pragma once

#include <cstdint>
#include <optional>

#include "replica/ports.hpp"

namespace raft::replica {

/// The logs of a node may take half of their room, which is what they take now plus what can still
/// be written before clients are refused. Beyond that, each has an equal share of that half.
class DiskShare {
 public:
  DiskShare(const Storage& storage, Driver& driver) : storage_(storage), driver_(driver) {}

  /// To be called now and then. `is_writing`: the write of the last begin_write() goes on.
  void update(std::uint64_t log_bytes, bool is_writing, Instant now);
  /// Present if this log exceeds its share: the bytes to which it is to be shortened.
  std::optional<std::uint64_t> log_target() const;
  bool is_disk_short() const { return storage_.space().is_short(); }

  /// Asks to write a snapshot or a flush of `least` to `most` bytes before it is due. Returns how
  /// many it may have. Absent: not now.
  std::optional<std::uint64_t> begin_write(std::uint64_t least, std::uint64_t most, Instant now);
  /// The write has ended with so many bytes.
  void wrote(std::uint64_t bytes);

  /// Whether update() and a shorter log can wait.
  bool is_idle() const { return write_.bytes() == 0 && !log_target(); }
  /// The group will neither write nor shorten its log until the next update().
  void release();

 private:
  const Storage& storage_;
  Driver& driver_;

  Budget::Claim log_;
  Budget::Claim write_;  ///< Lasts until Storage::space() shows the write.
  Instant written_at_{};
  Duration pause_{};  ///< The pause after a write. It grows while writes do not help.
  bool was_short_ = false;
};

}  // namespace raft::replica
