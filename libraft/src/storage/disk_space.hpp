// The free space of a disk, and a reserve for the time when it is full.
#pragma once

#include <cstdint>
#include <string>

namespace raft::storage {

/// With less free space than this, clients are refused and snapshots are not written, so that the
/// log can use the rest.
inline constexpr std::uint64_t low_space_bytes = std::uint64_t{256} << 20;

/// With less free space than this, RocksDB's files are deleted at once.
inline constexpr std::uint64_t ample_space_bytes = std::uint64_t{2} << 30;

/// The free space of a disk that does not tell it.
inline constexpr std::uint64_t plenty_bytes = ~std::uint64_t{0};

/// The space on a disk, in bytes.
struct Space {
  std::uint64_t free = plenty_bytes;
  std::uint64_t needed = low_space_bytes;  ///< With less free, clients are refused.

  bool is_short() const { return free < needed; }
};

/// Bytes that may still be written to the file system of a folder. Most quotas do not show in it.
std::uint64_t free_bytes(const std::string& folder);

/// Whether both folders exist, on different file systems.
bool are_on_different_disks(const std::string& folder, const std::string& other);

/// Whether the disk refuses to allocate so many bytes in a folder, as it does at any quota. They
/// are released at once.
bool refuses_to_allocate(const std::string& folder, std::uint64_t bytes);

/// The disk space for one folder. A reserve file in it is deleted when a write finds no space: that
/// is enough for the database to complete its work and free space by compaction. One thread at a
/// time. Failures are no errors: then there is no reserve.
class DiskSpace {
 public:
  /// `reserve_bytes` 0: no reserve.
  DiskSpace(std::string folder, std::uint64_t reserve_bytes);

  const std::string& folder() const { return folder_; }
  std::uint64_t free_bytes() const { return storage::free_bytes(folder_); }

  /// Creates the reserve unless it exists or less than twice its size is free.
  void restore_reserve();
  /// Whether the last restore_reserve() found no space although free_bytes() showed enough. A quota
  /// that is merely small does not count before a write has reached it.
  bool is_at_quota() const { return is_at_quota_ && was_full_; }
  /// Deletes the reserve, since a write has found no space. False: there was none.
  bool give_up_reserve();
  /// The same for a reserve of an earlier process, complete or not, before a DiskSpace exists.
  static bool give_up_reserve_of(const std::string& folder);

 private:
  const std::string folder_;
  const std::string path_;
  const std::uint64_t reserve_bytes_;
  bool held_ = false;
  bool possible_ = true;  ///< The file system can reserve space.
  bool is_at_quota_ = false;
  bool was_full_ = false;
};

}  // namespace raft::storage
