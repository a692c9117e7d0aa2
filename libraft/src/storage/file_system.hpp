// The file operations that snapshots and the identity need: POSIX in production, simulated with
// power cuts in tests.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft::storage {

/// Files grow at most at this rate and are written back as they grow. If the kernel wrote them all
/// at once, the syncs of the log would wait, here and on every node that shares the disk.
inline constexpr std::uint64_t growth_per_second = std::uint64_t{256} << 20;
/// How long it takes to write so much into a file, at least.
constexpr Duration time_to_grow(std::uint64_t bytes) {
  return std::chrono::microseconds(bytes * 1'000'000 / growth_per_second);
}
/// When a writer may go on that was `due` to begin with `bytes` and has written them by `now`. The
/// time that they took counts. A late writer may catch up, but by a few MiB only.
template <class Time>
constexpr Time next_due(Time due, std::uint64_t bytes, Time now) {
  return std::max(due + time_to_grow(bytes), now - time_to_grow(std::uint64_t{4} << 20));
}

/// The files of one folder. Names are relative to it and never contain a slash. Written
/// bytes survive a power cut once the writer was synced, and new, changed or removed names once the
/// folder was synced. Any number of threads, as long as no two change the same file.
///
/// Errors of all: storage_full (never from a sync; the write can be repeated once there is
/// space) and storage_failed; the detail names the file.
class FileSystem {
 public:
  /// A file being written from front to back. One thread at a time.
  class Writer {
   public:
    virtual ~Writer() = default;
    /// Appends all bytes. After an error an unknown part of them was written. Waits if the file
    /// would grow too fast.
    virtual Result<void> append(BytesView bytes) = 0;
    /// Whether append() keeps to `growth_per_second`, as it does at first, or goes as fast as the
    /// disk writes back.
    virtual void set_paced(bool /*is_paced*/) {}
    virtual Result<void> sync() = 0;
  };

  virtual ~FileSystem() = default;

  /// An empty file of this name; an existing one is replaced.
  virtual Result<std::unique_ptr<Writer>> create(const std::string& name) = 0;
  /// Appends to an existing file.
  virtual Result<std::unique_ptr<Writer>> reopen(const std::string& name) = 0;
  /// Up to `max` bytes at `offset`; fewer only at the end. corrupt: no such file.
  virtual Result<Bytes> read(const std::string& name, std::uint64_t offset,
                             std::size_t max) const = 0;
  /// Replaces `to` in one step.
  virtual Result<void> rename(const std::string& from, const std::string& to) = 0;
  virtual Result<void> remove(const std::string& name) = 0;  ///< No error if it is not there.
  virtual Result<void> sync_folder() = 0;
  virtual Result<std::vector<std::string>> list() const = 0;  ///< Ascending; no folders.
  virtual Result<std::uint64_t> size(const std::string& name) const = 0;  ///< As read().
  /// Bytes that may still be written. Unknown counts as plenty.
  virtual std::uint64_t free_bytes() const = 0;
  /// Whether so many more bytes would exceed a quota, which free_bytes() may not show.
  virtual bool exceeds_quota(std::uint64_t /*bytes*/) const { return false; }

  /// The full path, for messages.
  virtual std::string path_of(const std::string& name) const = 0;
};

}  // namespace raft::storage
