// Simulates a full disk for the files of one folder.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace raft::sandbox {

/// Simulates a nearly full disk. While this object exists, the files under `folder` can grow by
/// `room` bytes in total. A write that needs more is cut short, and the next one fails with ENOSPC.
/// Removing a file frees no space.
class Shortage {
 public:
  Shortage(std::string folder, std::uint64_t room);
  ~Shortage();
  Shortage(const Shortage&) = delete;
  Shortage& operator=(const Shortage&) = delete;

  /// Returns how many of `bytes` can be written at `offset` (by default the file position), and
  /// deducts the file's growth from the free space. Called by system_calls.cpp.
  static std::uint64_t allow(int descriptor, std::optional<std::uint64_t> offset,
                             std::uint64_t bytes);

 private:
  const std::string folder_;
  std::uint64_t room_;  ///< Guarded by a mutex that all Shortage objects share.
};

}  // namespace raft::sandbox
