#include "replica/snapshots/disk_share.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "replica/lifecycle/machine_state.hpp"

namespace raft::replica {

void DiskShare::update(std::uint64_t log_bytes, bool is_writing, Instant now) {
  constexpr Duration shown_after = std::chrono::seconds(1);
  log_.set(driver_.budgets().logs, log_bytes);
  if (is_writing && write_.bytes() > 0) written_at_ = now;
  if (now - written_at_ >= shown_after) write_.release();
  const bool is_short = is_disk_short();
  if (std::exchange(was_short_, is_short) != is_short || (!is_short && !log_target())) pause_ = {};
}

std::optional<std::uint64_t> DiskShare::log_target() const {
  if (log_.bytes() == 0) return std::nullopt;
  const Budget& logs = driver_.budgets().logs;
  const storage::Space space = storage_.space();
  std::uint64_t room = 0;
  if (space.is_short()) {
    // Keep the log if even deleting the logs of all groups would not end the disk shortage. The log
    // is still useful: a follower with no space for a snapshot can catch up from it. The factor 2
    // allows for storage overhead, which logs.bytes() does not count.
    const std::uint64_t missing = space.needed - space.free;
    if (2 * logs.bytes() < missing) return std::nullopt;
    room = logs.bytes() - std::min(logs.bytes(), missing);
  } else {
    const std::uint64_t spare = space.free - space.needed;
    if (logs.bytes() <= spare) return std::nullopt;
    room = logs.bytes() + spare;
  }
  const std::uint64_t share = room / 2 / logs.claims();
  return log_.bytes() > share ? std::optional(share / 2) : std::nullopt;
}

/// Reserves disk space for a snapshot or flush that runs ahead of schedule, usually so that the log
/// can be compacted. Returns the number of bytes reserved, or nothing if the write must wait.
///
/// The caller expects to write more than `least` bytes and up to `most`. Normally `most` bytes are
/// reserved. If they do not fit and no other group has a reservation, the available space is
/// reserved instead, provided that it exceeds `least`.
///
/// The reservations of all groups together must not make disk space run low. If space is already
/// low, they may use half of the free space, leaving the rest for the log.
std::optional<std::uint64_t> DiskShare::begin_write(std::uint64_t least, std::uint64_t most,
                                                    Instant now) {
  if (write_.bytes() > 0 || now < written_at_ + pause_) return std::nullopt;
  Budget& writes = driver_.budgets().early_writes;
  const storage::Space space = storage_.space();
  const std::uint64_t room = space.is_short() ? space.free / 2 : space.free - space.needed;
  const std::uint64_t bytes = writes.bytes() == 0 ? std::min(most, room) : most;
  if (bytes <= least || writes.bytes() + bytes > room) return std::nullopt;
  write_.set(writes, bytes);
  written_at_ = now;
  pause_ = lifecycle::longer(pause_);
  return bytes;
}

void DiskShare::wrote(std::uint64_t bytes) {
  write_.set(driver_.budgets().early_writes, std::min(bytes, write_.bytes()));
}

void DiskShare::release() {
  log_.release();
  write_.release();
}

}  // namespace raft::replica
